//! Answers a registry's `WWW-Authenticate` challenge, usually with a token from its token service.

use http_auth::parser::ChallengeParser;
use oci_client::secrets::RegistryAuth;
use oci_client::token_cache::RegistryToken;
use reqwest::header::{HeaderMap, WWW_AUTHENTICATE};

use super::{RemoteRepository, RepositoryError, authorize, error, read_body};

/// Docker's user name for a password that is an OAuth 2 refresh token.
pub const IDENTITY_TOKEN: &str = "<token>";

struct TokenService {
    realm: String,
    service: Option<String>,
}

impl RemoteRepository {
    pub(super) async fn answer_challenge(
        &self,
        headers: &HeaderMap,
    ) -> Result<(), RepositoryError> {
        let authorization = match (&self.credentials, token_service(headers)) {
            (RegistryAuth::Bearer(_), _) => self.credentials.clone(),
            (_, Some(service)) => RegistryAuth::Bearer(self.request_token(service).await?),
            (_, None) if headers.contains_key(WWW_AUTHENTICATE) => self.credentials.clone(),
            (_, None) => return Ok(()),
        };
        *self.authorization.lock() = authorization;
        Ok(())
    }

    async fn request_token(
        &self,
        TokenService { realm, service }: TokenService,
    ) -> Result<String, RepositoryError> {
        let scope = format!("repository:{}:pull", self.name);
        let mut parameters = vec![("scope", scope.as_str())];
        parameters.extend(service.as_deref().map(|service| ("service", service)));
        let request = match &self.credentials {
            RegistryAuth::Basic(user, token) if user == IDENTITY_TOKEN => {
                parameters.extend([
                    ("grant_type", "refresh_token"),
                    ("client_id", "roadstead"),
                    ("refresh_token", token.as_str()),
                ]);
                self.client.post(realm).form(&parameters)
            }
            credentials => authorize(self.client.get(realm).query(&parameters), credentials),
        };
        let response = error::check("the token service", request.send().await?).await?;
        let token: RegistryToken =
            serde_json::from_slice(&read_body(response).await?).map_err(|_| {
                RepositoryError::InvalidResponse("the token service returned no token".to_owned())
            })?;
        Ok(token.token().to_owned())
    }
}

fn token_service(headers: &HeaderMap) -> Option<TokenService> {
    let bearer = headers
        .get_all(WWW_AUTHENTICATE)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| ChallengeParser::new(value).flatten())
        .find(|challenge| challenge.scheme.eq_ignore_ascii_case("bearer"))?;
    let parameter = |name: &str| {
        let found = bearer
            .params
            .iter()
            .find(|(key, _)| key.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.to_unescaped())
    };
    Some(TokenService {
        realm: parameter("realm")?,
        service: parameter("service"),
    })
}
