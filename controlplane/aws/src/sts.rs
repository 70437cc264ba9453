//! Assumes IAM roles.

use serde_json::json;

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
        let response = client.call(STS, operation, &input).await?;
        let field = |name: &str| {
            let value = response["credentials"][name].as_str().map(str::to_owned);
            value.ok_or_else(|| Error::invalid("the response contains no credentials"))
        };
        Ok(Expiring {
            value: Credentials {
                access_key: field("accessKeyId")?,
                secret_key: field("secretAccessKey")?,
                session_token: Some(field("sessionToken")?),
            },
            expires_at: parse_time(&field("expiration")?)?,
        })
    }
}
