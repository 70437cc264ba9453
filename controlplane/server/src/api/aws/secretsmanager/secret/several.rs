//! Batch reads, version lists and random passwords. These operations have no gRPC clients, so their messages are
//! defined here.

use roadstead_core::Rejection;
use roadstead_proto::secretsmanager::GetSecretValueRequest;
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{found, value_in};
use crate::api::{Api, operations};
use crate::convert::{seconds, within};
use crate::error::ApiError;
use crate::id;

operations! {
    [aws(SecretsManager)] {
        BatchGetSecretValue: get_values, read_secret(Global(Operator)).on(&[on::secret]).also(needs::to_read_secrets);
        ListSecretVersionIds: list_versions, read(Global(Viewer)).on(&[on::secret]);
        GetRandomPassword: random_password, read(Global(Operator));
    }
}

const MAX_SECRETS: usize = 20;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct BatchGetSecretValueRequest {
    secret_id_list: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Failure {
    secret_id: String,
    error_code: String,
    message: String,
}

async fn get_values(api: &Api, request: BatchGetSecretValueRequest) -> Result<Value, ApiError> {
    within(request.secret_id_list.len(), MAX_SECRETS, "SecretIdList")?;
    if request.secret_id_list.is_empty() {
        return Err(Rejection::invalid("SecretIdList must name 1 to 20 secrets.").into());
    }
    // This is the state that the request was authorized against.
    let state = api.read().await?;
    let (mut secret_values, mut errors) = (Vec::new(), Vec::new());
    for secret_id in request.secret_id_list {
        let one = GetSecretValueRequest {
            secret_id: Some(secret_id.clone()),
            ..GetSecretValueRequest::default()
        };
        match value_in(api, &state, one).await {
            Ok(value) => secret_values.push(value),
            Err(refusal) => {
                let fault = Fault::from(refusal);
                if fault.status.is_server_error() {
                    return Err(fault.into());
                }
                errors.push(Failure {
                    secret_id,
                    error_code: fault.code,
                    message: fault.message,
                });
            }
        }
    }
    Ok(json!({"SecretValues": secret_values, "Errors": errors}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListSecretVersionIdsRequest {
    secret_id: Option<String>,
    include_deprecated: Option<bool>,
    /// Ignored: a secret has few versions, so results are not paginated.
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    version_id: String,
    version_stages: Vec<String>,
    created_date: f64,
}

async fn list_versions(api: &Api, request: ListSecretVersionIdsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let secret = found(&state, request.secret_id.as_deref())?;
    let versions = secret.versions.iter().map(|version| Version {
        version_id: version.id.clone(),
        version_stages: secret.stages_of(&version.id),
        created_date: seconds(version.created_at),
    });
    let all = request.include_deprecated.unwrap_or(false);
    Ok(json!({
        "ARN": state.arns().secret(&secret.name),
        "Name": secret.name.to_string(),
        "Versions": versions
            .filter(|version| all || !version.version_stages.is_empty())
            .collect::<Vec<_>>(),
    }))
}

const MAX_PASSWORD_LENGTH: usize = 4096;
const USUAL_PASSWORD: i32 = 32;
const PUNCTUATION: &str = r##"!"#$%&'()*+,-./:;<=>?@[\]^_`{|}~"##;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct GetRandomPasswordRequest {
    password_length: Option<i32>,
    exclude_characters: String,
    exclude_numbers: bool,
    exclude_punctuation: bool,
    exclude_uppercase: bool,
    exclude_lowercase: bool,
    include_space: bool,
    require_each_included_type: Option<bool>,
}

async fn random_password(_api: &Api, request: GetRandomPasswordRequest) -> Result<Value, ApiError> {
    Ok(json!({"RandomPassword": password(&request)?}))
}

fn password(request: &GetRandomPasswordRequest) -> Result<String, Rejection> {
    let length = usize::try_from(request.password_length.unwrap_or(USUAL_PASSWORD));
    let length = length
        .ok()
        .filter(|length| (1..=MAX_PASSWORD_LENGTH).contains(length));
    let length = length.ok_or_else(|| Rejection::invalid("PasswordLength must be 1 to 4096."))?;
    let kinds: [(bool, Vec<char>); 5] = [
        (!request.exclude_lowercase, ('a'..='z').collect()),
        (!request.exclude_uppercase, ('A'..='Z').collect()),
        (!request.exclude_numbers, ('0'..='9').collect()),
        (!request.exclude_punctuation, PUNCTUATION.chars().collect()),
        (request.include_space, vec![' ']),
    ];
    let excluded = &request.exclude_characters;
    let kinds = kinds.into_iter().filter(|(wanted, _)| *wanted);
    let kinds = kinds.map(|(_, mut letters)| {
        letters.retain(|character| !excluded.contains(*character));
        letters
    });
    let kinds: Vec<Vec<char>> = kinds.filter(|letters| !letters.is_empty()).collect();
    let each = request.require_each_included_type.unwrap_or(true);
    if kinds.is_empty() || (each && length < kinds.len()) {
        return Err(Rejection::invalid(
            "The password cannot be generated: it is too short to include every required character type, or all characters are excluded.",
        ));
    }
    let all: Vec<char> = kinds.concat();
    let mut password: Vec<char> = (0..length).map(|_| all[id::below(all.len())]).collect();
    if each {
        // Put one character of each class at a random position.
        let mut places: Vec<usize> = (0..length).collect();
        for letters in &kinds {
            let place = places.swap_remove(id::below(places.len()));
            password[place] = letters[id::below(letters.len())];
        }
    }
    Ok(password.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_has_each_kind_of_character_that_is_wanted_and_no_other() {
        let request = GetRandomPasswordRequest {
            password_length: Some(3),
            exclude_punctuation: true,
            exclude_characters: "0123456".to_owned(),
            ..GetRandomPasswordRequest::default()
        };
        for _ in 0..100 {
            let made = password(&request).unwrap();
            assert_eq!(made.len(), 3);
            assert!(
                made.contains(|character: char| character.is_ascii_lowercase()),
                "{made}"
            );
            assert!(
                made.contains(|character: char| character.is_ascii_uppercase()),
                "{made}"
            );
            assert!(made.contains(['7', '8', '9']), "{made}");
        }
        let short = GetRandomPasswordRequest {
            password_length: Some(3),
            ..GetRandomPasswordRequest::default()
        };
        assert!(password(&short).is_err());
    }
}
