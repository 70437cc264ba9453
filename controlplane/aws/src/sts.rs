//! Assumes IAM roles.

use serde_json::{Value, json};

use crate::api::STS;
use crate::credentials::parse_time;
use crate::{Client, Credentials, Error, Expiring};

/// Proof of identity for a role's trust policy to check.
#[derive(Debug, Clone)]
pub enum Proof {
    /// The call is signed with this client's credentials, and carries this external ID.
    ExternalId(String),
    /// The call is unsigned, and carries this OpenID Connect token.
    WebIdentity(String),
}

impl Client {
    /// Assumes a role for one hour, the maximum for a caller that is a role itself.
    ///
    /// # Errors
    /// Fails if AWS is unreachable, or if the role does not trust the caller.
    pub async fn assume_role(
        &self,
        role: &str,
        session: &str,
        proof: Proof,
    ) -> Result<Expiring<Credentials>, Error> {
        let (client, operation, field, value) = match proof {
            Proof::ExternalId(id) => (self.clone(), "AssumeRole", "ExternalId", id),
            Proof::WebIdentity(token) => (
                self.anonymous(),
                "AssumeRoleWithWebIdentity",
                "WebIdentityToken",
                token,
            ),
        };
        let input = json!({"RoleArn": role, "RoleSessionName": session, field: value});
        credentials(&client.call(STS, operation, &input).await?)
    }
}

fn credentials(response: &Value) -> Result<Expiring<Credentials>, Error> {
    let field = |name: &str| {
        let value = response["credentials"][name].as_str().map(str::to_owned);
        value.ok_or_else(|| Error::invalid("the response contains no credentials"))
    };
    let token = Some(field("sessionToken")?);
    Ok(Expiring {
        value: Credentials::new(field("accessKeyId")?, field("secretAccessKey")?, token)?,
        expires_at: parse_time(&field("expiration")?)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_that_cannot_go_into_a_header_is_an_error() {
        for (token, is_valid) in [("a+b/c=", true), ("a\nb", false)] {
            let response = json!({"credentials": {
                "accessKeyId": "key",
                "secretAccessKey": "secret",
                "sessionToken": token,
                "expiration": "2027-01-08T12:00:00Z",
            }});
            assert_eq!(credentials(&response).is_ok(), is_valid, "{token:?}");
        }
    }
}
