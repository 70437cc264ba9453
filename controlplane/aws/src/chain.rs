//! Selects the source of credentials, and fetches temporary credentials from it.
//!
//! The library's default chain is not used for the selection: it skips a source that fails, and it knows the addresses of the metadata
//! services of EC2 and ECS.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use ::http::{Request, Response};
use bytes::Bytes;
use reqsign_aws_v4::{
    DefaultCredentialProvider, IMDSv2CredentialProvider, ProcessCredentialProvider,
    SSOCredentialProvider,
};
use reqsign_command_execute_tokio::TokioCommandExecute;
use reqsign_core::time::Timestamp;
use reqsign_core::{CommandExecute, CommandOutput, Context, HttpSend, ProvideCredentialDyn as _};
use reqwest::redirect;

use crate::api::STS;
use crate::{Credentials, Error, Expiring, Metadata, Settings, http, profile};

const KEY_VARIABLES: [&str; 3] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
];
/// Leaves time to unlock a password manager.
const PROCESS_TIMEOUT: Duration = Duration::from_mins(2);
/// For keys from a `credential_process` that reports no expiry time.
const DEFAULT_LIFETIME: Duration = Duration::from_hours(1);

pub(crate) enum Source {
    Keys(Credentials),
    Provider(Provider),
}

/// A source of temporary credentials.
pub(crate) enum Provider {
    Role,
    Sso,
    Process(String),
    Instance(Metadata),
}

/// Returns the first source that is configured: the environment, the profile or the instance role.
pub(crate) fn select(settings: &Settings) -> Result<Option<Source>, Error> {
    if let [Some(access_key), secret_key, token] = KEY_VARIABLES.map(|name| settings.variable(name))
    {
        return keys(access_key, secret_key, token);
    }

    let profile = settings.profile()?;
    let name = profile.name();
    let get = |key: &str| profile::get(&profile, key);
    let has = |key: &str| get(key).is_some();
    if has("login_session") || (has("role_arn") && has("mfa_serial")) {
        return Err(Error::NoCredentials(format!(
            "profile {name} uses login_session or mfa_serial, which are not supported; to put its keys in the environment, run \
             `eval \"$(aws configure export-credentials --profile {name} --format env)\"`"
        )));
    }

    // This is the order of the AWS CLI.
    let provider = if has("role_arn") {
        Provider::Role
    } else if has("sso_session") || has("sso_start_url") {
        Provider::Sso
    } else if let [Some(access_key), secret_key, token] = KEY_VARIABLES.map(get) {
        return keys(access_key, secret_key, token);
    } else if let Some(command) = get("credential_process") {
        Provider::Process(command)
    } else if name != "default"
        && !["region", "output", "endpoint_url", "ca_bundle"]
            .into_iter()
            .any(has)
    {
        return Err(Error::NoCredentials(format!(
            "profile {name} does not exist, or has neither credentials nor a region"
        )));
    } else if let Some(metadata) = settings.metadata {
        Provider::Instance(metadata)
    } else {
        return Ok(None);
    };
    Ok(Some(Source::Provider(provider)))
}

fn keys(
    access_key: String,
    secret_key: Option<String>,
    token: Option<String>,
) -> Result<Option<Source>, Error> {
    let credentials = Credentials::new(access_key, secret_key.unwrap_or_default(), token)?;
    Ok(Some(Source::Keys(credentials)))
}

impl Provider {
    /// Fetches new credentials. `sso` holds the SSO tokens that earlier calls have refreshed.
    pub(crate) async fn fetch(
        &self,
        settings: Settings,
        sso: &SSOCredentialProvider,
    ) -> Result<Expiring<Credentials>, Error> {
        let failure = Arc::new(OnceLock::new());
        let context = settings
            .context()
            .with_command_execute(ProcessRunner)
            .with_http_send(Transport {
                settings: settings.clone(),
                failure: Arc::clone(&failure),
            });
        let result = self.provide(&context, settings.metadata, sso).await;

        let credential = result.map_err(|error| {
            let cause = failure.get().cloned();
            let is_transient = cause
                .as_ref()
                .map_or(error.is_retryable(), Error::is_transient);
            let cause = cause.unwrap_or_else(|| error.into());
            let message = format!("cannot use {}: {cause}", self.description());
            if is_transient {
                Error::Unreachable(message)
            } else {
                Error::NoCredentials(message)
            }
        })?;
        let expires_at = credential.expires_in.map(Timestamp::as_system_time);
        Ok(Expiring {
            value: Credentials::new(
                credential.access_key_id,
                credential.secret_access_key,
                credential.session_token,
            )?,
            expires_at: expires_at.unwrap_or_else(|| SystemTime::now() + DEFAULT_LIFETIME),
        })
    }

    async fn provide(
        &self,
        context: &Context,
        metadata: Option<Metadata>,
        sso: &SSOCredentialProvider,
    ) -> reqsign_core::Result<reqsign_aws_v4::Credential> {
        let instance = |Metadata(address): Metadata| {
            IMDSv2CredentialProvider::new().with_endpoint(format!("http://{address}"))
        };
        let credential = match self {
            // Only the default provider follows `source_profile`. It tries no other source if the profile has a role.
            Self::Role => {
                let builder = DefaultCredentialProvider::builder();
                let mut builder = builder.sso(sso.clone()).no_ecs().no_imds();
                if let Some(metadata) = metadata {
                    builder = builder.imds(instance(metadata));
                }
                builder.build().provide_credential_dyn(context).await
            }
            Self::Sso => sso.provide_credential_dyn(context).await,
            Self::Process(command) => {
                let process = ProcessCredentialProvider::new().with_command(command);
                process.provide_credential_dyn(context).await
            }
            Self::Instance(metadata) => instance(*metadata).provide_credential_dyn(context).await,
        };
        credential?
            .ok_or_else(|| reqsign_core::Error::config_invalid("its settings are incomplete"))
    }

    fn description(&self) -> String {
        match self {
            Self::Role => "the profile's role_arn".to_owned(),
            Self::Sso => "the profile's SSO login".to_owned(),
            Self::Process(_) => "the profile's credential_process".to_owned(),
            Self::Instance(Metadata(address)) => {
                format!("the EC2 instance profile from {address}")
            }
        }
    }
}

/// Runs a `credential_process`. The library would drop its standard error, which explains a failure.
#[derive(Debug)]
struct ProcessRunner;

impl CommandExecute for ProcessRunner {
    async fn command_execute(
        &self,
        program: &str,
        args: &[&str],
    ) -> reqsign_core::Result<CommandOutput> {
        let executor = TokioCommandExecute.with_timeout(PROCESS_TIMEOUT);
        let output = executor.command_execute(program, args).await?;

        // Standard output may contain keys, so it is never shown. An error keeps only its first line.
        let stderr = String::from_utf8_lossy(&output.stderr);
        let reason = Vec::from_iter(stderr.split_whitespace()).join(" ");
        if output.success() || reason.is_empty() {
            return Ok(output);
        }
        let status = output.status;
        let message = format!("credential process failed with status {status}: {reason}");
        Err(reqsign_core::Error::unexpected(message))
    }
}

/// Sends the library's requests. Plain HTTP reaches only a loopback address or the configured metadata service.
#[derive(Debug)]
struct Transport {
    settings: Settings,
    /// The library drops the cause of a failed request.
    failure: Arc<OnceLock<Error>>,
}

impl Transport {
    async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, Error> {
        let uri = request.uri().clone();
        let authority = uri.authority().map(ToString::to_string).unwrap_or_default();
        if let Some(Metadata(address)) = self.settings.metadata
            && authority == address.to_string()
        {
            return http::send(&Metadata::client()?, request).await;
        }

        // The library ignores these endpoints. An SSO token opens many accounts, so it never follows `AWS_ENDPOINT_URL`.
        let endpoint = match authority.split('.').next() {
            Some("sts") => self.settings.endpoint(STS)?,
            Some("portal") => self.settings.variable("AWS_ENDPOINT_URL_SSO"),
            Some("oidc") => self.settings.variable("AWS_ENDPOINT_URL_SSO_OIDC"),
            _ => None,
        };
        let scheme = uri.scheme_str().unwrap_or_default();
        let endpoint = endpoint.unwrap_or_else(|| format!("{scheme}://{authority}"));
        let mut url = http::parse_endpoint(&endpoint)?;
        url.set_path(uri.path());
        url.set_query(uri.query());
        *request.uri_mut() = url.as_str().parse().map_err(Error::invalid)?;

        let client = self.settings.http_client(&url)?;
        let client = client.redirect(redirect::Policy::none()).build()?;
        http::send(&client, request).await
    }
}

impl HttpSend for Transport {
    async fn http_send(&self, request: Request<Bytes>) -> reqsign_core::Result<Response<Bytes>> {
        self.send(request).await.map_err(|error| {
            reqsign_core::Error::unexpected(self.failure.get_or_init(|| error).to_string())
        })
    }
}

#[cfg(test)]
mod tests;
