//! Copies secrets and parameters to the control plane. Values stay in memory, and existing values are never replaced.

use std::collections::BTreeSet;

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_aws::Client as Aws;
use roadstead_aws::api::{SECRETS, SSM};
use roadstead_base::connection::Connection;
use roadstead_client::proto::secretsmanager::{CreateSecretRequest, secrets_manager_rpc};
use roadstead_client::proto::ssm::{PutParameterRequest, ssm_rpc};
use serde_json::{Value as Json, json};

use super::convert::Project;
use super::{Report, created};

/// The parts of a secret's ARN. A JSON key, a version stage and a version ID can follow.
const ARN_PARTS: usize = 7;

/// Without a destination, only reports the secrets that the project needs.
pub(super) async fn import(
    aws: &Aws,
    destination: Option<&Connection>,
    project: &mut Project,
    report: &mut Report,
) {
    let mut ids = BTreeSet::new();
    for reference in references(project) {
        // A secret's ARN has a JSON key between its name and its version.
        let (name_parts, version_start) = match reference.split(':').nth(2) {
            Some("secretsmanager") => (ARN_PARTS, ARN_PARTS + 1),
            Some(_) => (ARN_PARTS - 1, ARN_PARTS - 1),
            None => (1, 1),
        };
        ids.insert(Vec::from_iter(reference.split(':').take(name_parts)).join(":"));
        if reference
            .split(':')
            .skip(version_start)
            .any(|version| !["", "AWSCURRENT"].contains(&version))
        {
            report.note(
                &format!("secret {reference}"),
                "only the current version can be copied; edit this reference",
            );
        }
    }
    for id in ids {
        let resource = format!("secret {id}");
        // Such as `rds!db-…`. A copy would stop working at the next rotation.
        if id.contains('!') {
            report.note(&resource, "AWS rotates it, so it is not copied; tasks read it from AWS with the setting aws-secrets");
            continue;
        }
        let Some(connection) = destination else {
            report.note(&resource, "not copied; create it, use --copy-secrets, or read it from AWS with the setting aws-secrets");
            continue;
        };
        eprintln!("copying {resource}");
        match Box::pin(copy(&aws.for_resource(&id), connection, &id, project)).await {
            Ok(true) => {}
            Ok(false) => report.note(
                &resource,
                "already exists in Roadstead, and was not changed",
            ),
            Err(error) => report.copy_failed(&resource, &error),
        }
    }
}

/// Returns every reference to a secret or a parameter.
fn references(project: &mut Project) -> impl Iterator<Item = &mut String> {
    project.containers().flat_map(|container| {
        let log_options = container
            .log_configuration
            .iter_mut()
            .flat_map(|log| &mut log.secret_options);
        let secrets = container.secrets.iter_mut().chain(log_options);
        let login = container
            .repository_credentials
            .as_mut()
            .and_then(|login| login.credentials_parameter.as_mut());
        secrets
            .filter_map(|secret| secret.value_from.as_mut())
            .chain(login)
    })
}

/// Removes AWS's random suffix from the references to a secret, if it is all lowercase. The server would take it for a word of the name.
fn drop_lowercase_suffix(project: &mut Project, arn: &str, name: &str) {
    let Some((plain, suffix)) = arn.rsplit_once('-') else {
        return;
    };
    if plain.ends_with(&format!(":secret:{name}"))
        && suffix.bytes().all(|byte| byte.is_ascii_lowercase())
    {
        for reference in references(project).filter(|reference| reference.starts_with(arn)) {
            reference.replace_range(..arn.len(), plain);
        }
    }
}

async fn copy(aws: &Aws, connection: &Connection, id: &str, project: &mut Project) -> Result<bool> {
    let owned = |value: &Json| value.as_str().map(str::to_owned);
    if !id.contains(":secretsmanager:") {
        match aws
            .call(
                SSM,
                "GetParameter",
                &json!({"Name": id, "WithDecryption": true}),
            )
            .await
        {
            Ok(response) => {
                let parameter = &response["Parameter"];
                let request = PutParameterRequest {
                    name: owned(&parameter["Name"]),
                    value: owned(&parameter["Value"]),
                    r#type: owned(&parameter["Type"]),
                    ..Default::default()
                };
                return created(connection.call(ssm_rpc::PutParameter, &request).await);
            }
            // A plain name can also refer to a secret.
            Err(error)
                if !id.starts_with("arn:") && error.to_string().contains("ParameterNotFound") => {}
            Err(error) => return Err(error.into()),
        }
    }
    let secret = aws
        .call(SECRETS, "GetSecretValue", &json!({"SecretId": id}))
        .await?;
    drop_lowercase_suffix(project, id, secret["Name"].as_str().unwrap_or_default());

    let request = CreateSecretRequest {
        name: owned(&secret["Name"]),
        secret_string: owned(&secret["SecretString"]),
        secret_binary: secret["SecretBinary"]
            .as_str()
            .map(|encoded| STANDARD.decode(encoded))
            .transpose()?,
        ..Default::default()
    };
    created(
        connection
            .call(secrets_manager_rpc::CreateSecret, &request)
            .await,
    )
}
