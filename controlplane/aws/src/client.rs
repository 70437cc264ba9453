//! Calls AWS's JSON and query protocols.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use ::http::Request;
use bytes::Bytes;
use reqsign_aws_v4::{RequestSigner, SSOCredentialProvider};
use reqwest::{Url, redirect};
use serde_json::Value as Json;

use crate::api::{Api, Protocol};
use crate::chain::{self, Provider, Source};
use crate::{Cache, Credentials, Error, Settings, http, xml};

const NO_SOURCE: &str = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or `ec2_metadata` for an instance role";
const MAX_PAGES: usize = 1000;
const MAX_RETRIES: u32 = 5;
const MAX_NETWORK_RETRIES: u32 = 2;
const REPEATABLE: [&str; 4] = ["Assume", "Describe", "Get", "List"];

/// Clones share their connections and cached credentials. A client does no I/O until it is used, and the default one has no credentials.
#[derive(Debug, Clone, Default)]
pub struct Client {
    shared: Arc<Shared>,
    region: Option<String>,
    signer: Signer,
}

#[derive(Debug, Default)]
struct Shared {
    settings: Settings,
    instance_role: Cache<Credentials>,
    profile_credentials: Cache<Credentials>,
    sso: SSOCredentialProvider,
    instance_region: tokio::sync::OnceCell<String>,
    https: OnceLock<reqwest::Client>,
    loopback: OnceLock<reqwest::Client>,
}

#[derive(Debug, Clone, Default)]
enum Signer {
    #[default]
    Chain,
    Fixed(Arc<Credentials>),
    Anonymous,
}

impl Client {
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            shared: Arc::new(Shared {
                settings,
                ..Shared::default()
            }),
            ..Self::default()
        }
    }

    #[must_use]
    pub fn settings(&self) -> &Settings {
        &self.shared.settings
    }

    #[must_use]
    pub fn in_region(&self, region: &str) -> Self {
        Self {
            region: Some(region.to_owned()),
            ..self.clone()
        }
    }

    /// Returns a client for the region in an ARN. A plain name is in this client's region.
    #[must_use]
    pub fn for_resource(&self, reference: &str) -> Self {
        match reference.split(':').nth(3) {
            Some(region) if reference.starts_with("arn:") && !region.is_empty() => {
                self.in_region(region)
            }
            _ => self.clone(),
        }
    }

    #[must_use]
    pub fn with_credentials(&self, credentials: Credentials) -> Self {
        Self {
            signer: Signer::Fixed(Arc::new(credentials)),
            ..self.clone()
        }
    }

    pub(crate) fn anonymous(&self) -> Self {
        Self {
            signer: Signer::Anonymous,
            ..self.clone()
        }
    }

    /// Returns the first credentials in the chain: the environment, the profile, the instance role.
    ///
    /// # Errors
    /// Fails if there are none, or if a source is configured but unusable. It never falls back to another identity.
    pub async fn credentials(&self) -> Result<Credentials, Error> {
        if let Signer::Fixed(credentials) = &self.signer {
            return Ok(Credentials::clone(credentials));
        }
        let provider = match chain::select(self.settings())? {
            Some(Source::Keys(credentials)) => return Ok(credentials),
            Some(Source::Provider(provider)) => provider,
            None => return Err(Error::NoCredentials(NO_SOURCE.to_owned())),
        };
        let cache = match provider {
            Provider::Instance(_) => &self.shared.instance_role,
            Provider::Role | Provider::Sso | Provider::Process(_) => {
                &self.shared.profile_credentials
            }
        };
        let fetch = async {
            let mut settings = self.settings().clone();
            if matches!(provider, Provider::Role) {
                settings = settings.with("AWS_REGION", &self.region().await?);
            }
            provider.fetch(settings, &self.shared.sso).await
        };
        Ok(cache.get(SystemTime::now(), Box::pin(fetch)).await?.value)
    }

    /// Returns whether a source of credentials is configured, without contacting it.
    ///
    /// # Errors
    /// Fails if the keys or the profile cannot be used.
    pub fn has_credentials(&self) -> Result<bool, Error> {
        Ok(chain::select(self.settings())?.is_some())
    }

    /// Returns the configured region, or else the instance's.
    ///
    /// # Errors
    /// Fails if there is neither.
    pub async fn region(&self) -> Result<String, Error> {
        if let Some(region) = self.region.clone().or(self.settings().region()?) {
            return Ok(region);
        }
        let metadata = self
            .settings()
            .metadata
            .ok_or_else(|| Error::invalid("no AWS region is set; set AWS_REGION"))?;
        let fetch = || async { Ok(metadata.identity().await?.region) };
        self.shared
            .instance_region
            .get_or_try_init(fetch)
            .await
            .cloned()
    }

    /// Calls an operation, and retries after throttling, server errors and network errors.
    ///
    /// The input of a query API is a flat object of strings, such as `{"InstanceIds.member.1": "i-1"}`. In its output, names are in
    /// camelCase, scalars are strings, and an empty list is `""`.
    ///
    /// # Errors
    /// Fails if AWS is unreachable or rejects the call.
    pub async fn call(&self, api: Api, operation: &str, input: &Json) -> Result<Json, Error> {
        let mut retries = 0;
        loop {
            match Box::pin(self.send(api, operation, input)).await {
                Err(error @ Error::Rejected { .. })
                    if error.is_transient() && retries < MAX_RETRIES => {}
                // The request may have arrived, so it must be safe to repeat.
                Err(Error::Unreachable(_))
                    if retries < MAX_NETWORK_RETRIES
                        && REPEATABLE.iter().any(|verb| operation.starts_with(verb)) => {}
                result => return result,
            }
            tokio::time::sleep(Duration::from_millis(
                rand::random_range(250..500_u64) << retries,
            ))
            .await;
            retries += 1;
        }
    }

    /// Returns the list `field` from all pages.
    ///
    /// # Errors
    /// Fails if a call fails, or if the pages do not end.
    pub async fn list(
        &self,
        api: Api,
        operation: &str,
        mut input: Json,
        field: &str,
    ) -> Result<Vec<Json>, Error> {
        let (request_token, response_token) = match (api.name, api.protocol) {
            ("ecs", _) => ("nextToken", "nextToken"),
            ("elasticloadbalancing", _) => ("Marker", "nextMarker"),
            (_, Protocol::Query(_)) => ("NextToken", "nextToken"),
            (_, Protocol::Json(_)) => ("NextToken", "NextToken"),
        };
        let (mut all, mut tokens) = (Vec::new(), BTreeSet::new());
        while tokens.len() < MAX_PAGES {
            let page = self.call(api, operation, &input).await?;
            all.extend(page[field].as_array().into_iter().flatten().cloned());
            let Some(token) = page[response_token]
                .as_str()
                .filter(|token| !token.is_empty())
            else {
                return Ok(all);
            };
            if !tokens.insert(token.to_owned()) {
                return Err(Error::Invalid(format!(
                    "{operation} returned the same page twice"
                )));
            }
            input[request_token] = token.into();
        }
        Err(Error::Invalid(format!(
            "{operation} returned more than {MAX_PAGES} pages"
        )))
    }

    async fn send(&self, api: Api, operation: &str, input: &Json) -> Result<Json, Error> {
        let region = self.region().await?;
        let url = self.settings().url(api, &region)?;
        let mut request = encode(&url, api, operation, input)?;
        if !matches!(self.signer, Signer::Anonymous) {
            let signer = RequestSigner::new(api.name, &region);
            request = self.credentials().await?.sign(request, signer).await?;
        }

        let response = http::send(self.http(&url)?, request).await?;
        let status = response.status();
        let parsed = parse(response.body());
        let name = format!("{}:{operation}", api.name);
        if !status.is_success() {
            return Err(rejection(
                name,
                status.as_u16(),
                &parsed.unwrap_or_default(),
            ));
        }
        let response = parsed.map_err(|error| Error::Invalid(format!("{name} failed: {error}")))?;
        let result = response
            .get(xml::camel_case(&format!("{operation}Result")))
            .cloned();
        Ok(result.unwrap_or(response))
    }

    fn http(&self, url: &Url) -> Result<&reqwest::Client, Error> {
        let cell = if http::is_loopback(url) {
            &self.shared.loopback
        } else {
            &self.shared.https
        };
        if let Some(client) = cell.get() {
            return Ok(client);
        }
        let client = self
            .settings()
            .http_client(url)?
            .redirect(redirect::Policy::none())
            .build()?;
        Ok(cell.get_or_init(|| client))
    }
}

fn encode(url: &Url, api: Api, operation: &str, input: &Json) -> Result<Request<Bytes>, Error> {
    let mut request = Request::post(url.as_str());
    let (content_type, body) = match api.protocol {
        Protocol::Json(prefix) => {
            request = request.header("x-amz-target", format!("{prefix}.{operation}"));
            ("application/x-amz-json-1.1", input.to_string())
        }
        Protocol::Query(version) => {
            let mut form = form_urlencoded::Serializer::new(String::new());
            form.append_pair("Action", operation)
                .append_pair("Version", version);
            for (name, value) in input.as_object().into_iter().flatten() {
                form.append_pair(
                    name,
                    &value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned),
                );
            }
            ("application/x-www-form-urlencoded", form.finish())
        }
    };
    let request = request.header("content-type", content_type);
    request.body(Bytes::from(body)).map_err(Error::invalid)
}

fn parse(body: &[u8]) -> Result<Json, Error> {
    let body = std::str::from_utf8(body)
        .map_err(Error::invalid)?
        .trim_start();
    let value: Json = if body.starts_with('<') {
        xml::parse(body).map_err(Error::invalid)?
    } else {
        serde_json::from_str(body).map_err(Error::invalid)?
    };
    Some(value)
        .filter(Json::is_object)
        .ok_or_else(|| Error::invalid("the response is not from an AWS API"))
}

fn rejection(operation: String, status: u16, response: &Json) -> Error {
    let error = response
        .get("error")
        .or_else(|| response["errors"].get("error"))
        .unwrap_or(response);
    let either = |first: &str, second: &str| {
        error
            .get(first)
            .unwrap_or(&error[second])
            .as_str()
            .unwrap_or_default()
    };
    Error::Rejected {
        operation,
        status,
        code: format!(
            "{:.100}",
            either("__type", "code")
                .rsplit('#')
                .next()
                .unwrap_or_default()
        ),
        // After its first line, a signature error quotes the request, including the session token.
        message: format!(
            "{:.500}",
            either("message", "Message")
                .lines()
                .next()
                .unwrap_or_default()
        ),
    }
}
