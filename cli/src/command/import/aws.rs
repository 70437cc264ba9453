//! A minimal client for AWS's JSON and query protocols.

mod settings;
mod signature;
mod xml;

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail, ensure};
use reqwest::{Certificate, Client, ClientBuilder, Response, StatusCode, redirect};
use serde_json::Value as Json;

use super::{items, text};
pub(super) use settings::Settings;
pub(super) use signature::sha256;

pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 16 << 20;
const MAX_PAGES: usize = 1000;
const MAX_RETRIES: u32 = 5;

/// A service's signing name and protocol.
#[derive(Debug, Clone, Copy)]
pub(super) struct Api(&'static str, Protocol);

#[derive(Debug, Clone, Copy)]
enum Protocol {
    /// With the prefix of `X-Amz-Target`.
    Json(&'static str),
    /// With the API version.
    Query(&'static str),
}

pub(super) const ACM: Api = Api("acm", Protocol::Json("CertificateManager"));
pub(super) const CLOUDWATCH: Api = Api("monitoring", Protocol::Query("2010-08-01"));
pub(super) const EC2: Api = Api("ec2", Protocol::Query("2016-11-15"));
pub(super) const ECR: Api = Api(
    "ecr",
    Protocol::Json("AmazonEC2ContainerRegistry_V20150921"),
);
pub(super) const ECS: Api = Api("ecs", Protocol::Json("AmazonEC2ContainerServiceV20141113"));
pub(super) const ELB: Api = Api("elasticloadbalancing", Protocol::Query("2015-12-01"));
pub(super) const SCALING: Api = Api(
    "application-autoscaling",
    Protocol::Json("AnyScaleFrontendService"),
);
pub(super) const SECRETS: Api = Api("secretsmanager", Protocol::Json("secretsmanager"));
pub(super) const SSM: Api = Api("ssm", Protocol::Json("AmazonSSM"));
pub(super) const WAF: Api = Api("wafv2", Protocol::Json("AWSWAF_20190729"));

#[derive(Clone)]
pub(super) struct Aws {
    pub(super) settings: Settings,
    http: Client,
}

impl Aws {
    pub(super) fn new(settings: Settings) -> Result<Self> {
        let http = settings
            .client()?
            .redirect(redirect::Policy::none())
            .build()?;
        Ok(Self { settings, http })
    }

    /// Returns a client for the region in an ARN. A plain name is in the source region.
    pub(super) fn for_resource(&self, reference: &str) -> Self {
        let mut aws = self.clone();
        if let Some(region) = reference.split(':').nth(3) {
            region.clone_into(&mut aws.settings.region);
        }
        aws
    }

    /// Calls an operation, and retries if it is throttled. The input of a query API is a flat object of strings.
    pub(super) async fn call(&self, api: Api, operation: &str, input: &Json) -> Result<Json> {
        let context = || format!("{}:{operation} failed", api.0);
        let mut retries = 0;
        loop {
            let (status, body) = Box::pin(self.send(api, operation, input))
                .await
                .with_context(context)?;
            let parsed = parse(&body);
            if status.is_success() {
                let response = parsed.with_context(context)?;
                let result = response.get(result_element(operation)).cloned();
                return Ok(result.unwrap_or(response));
            }
            let message = error_message(&parsed.unwrap_or_default());
            let is_transient =
                matches!(status.as_u16(), 429 | 500 | 502..=504) || message.contains("Throttl");
            if !is_transient || retries == MAX_RETRIES {
                bail!("{} with status {}: {message}", context(), status.as_u16());
            }
            let jitter = SystemTime::now()
                .duration_since(UNIX_EPOCH)?
                .subsec_micros()
                % 250;
            tokio::time::sleep(Duration::from_millis(u64::from((250 + jitter) << retries))).await;
            retries += 1;
        }
    }

    /// Returns the list `field` from all pages.
    pub(super) async fn list(
        &self,
        api: Api,
        operation: &str,
        mut input: Json,
        field: &str,
    ) -> Result<Vec<Json>> {
        let (request_token, response_token) = match api {
            Api("ecs", _) => ("nextToken", "nextToken"),
            Api("elasticloadbalancing", _) => ("Marker", "nextMarker"),
            Api(_, Protocol::Query(_)) => ("NextToken", "nextToken"),
            Api(_, Protocol::Json(_)) => ("NextToken", "NextToken"),
        };
        let (mut all, mut tokens) = (Vec::new(), BTreeSet::new());
        loop {
            let page = self.call(api, operation, &input).await?;
            all.extend_from_slice(items(&page[field]));
            let token = text(&page[response_token]);
            if token.is_empty() {
                return Ok(all);
            }
            ensure!(
                tokens.insert(token.to_owned()),
                "{operation} returned the same page twice"
            );
            ensure!(
                tokens.len() < MAX_PAGES,
                "{operation} returned more than {MAX_PAGES} pages"
            );
            input[request_token] = token.into();
        }
    }

    async fn send(&self, api: Api, operation: &str, input: &Json) -> Result<(StatusCode, Vec<u8>)> {
        let Api(service, protocol) = api;
        let mut headers = signature::Headers::new();
        let (content_type, body) = match protocol {
            Protocol::Json(prefix) => {
                headers.insert("x-amz-target", format!("{prefix}.{operation}"));
                ("application/x-amz-json-1.1", input.to_string())
            }
            Protocol::Query(version) => {
                let mut form = format!("Action={operation}&Version={version}");
                for (name, value) in input.as_object().into_iter().flatten() {
                    form += &format!("&{name}={}", roadstead_wire::encoded(text(value)));
                }
                ("application/x-www-form-urlencoded", form)
            }
        };
        let url = self.settings.url(service)?;
        headers.insert("content-type", content_type.to_owned());
        headers.insert("host", url.authority().to_owned());
        signature::sign(
            &mut headers,
            &body,
            service,
            &self.settings,
            SystemTime::now(),
        );
        let mut request = self.http.post(url).body(body);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let response = request.send().await?;
        Ok((response.status(), read_body(response).await?))
    }
}

/// Returns a client builder with timeouts. `ca_bundle` replaces the system's certificate authorities.
pub(super) fn client(ca_bundle: Option<&str>) -> Result<ClientBuilder> {
    // An error means that the provider is already installed.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = Client::builder()
        .user_agent("roadstead")
        .http1_only()
        .connect_timeout(TIMEOUT)
        .timeout(TIMEOUT);
    let Some(pem) = ca_bundle else {
        return Ok(builder);
    };
    let roots =
        Certificate::from_pem_bundle(pem.as_bytes()).context("the CA bundle is not valid PEM")?;
    ensure!(!roots.is_empty(), "the CA bundle contains no certificates");
    Ok(builder.tls_certs_only(roots))
}

pub(super) async fn read_body(mut response: Response) -> Result<Vec<u8>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        ensure!(
            body.len() + chunk.len() <= MAX_RESPONSE_BYTES,
            "the response is larger than 16 MiB"
        );
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

/// Returns the name of the element that wraps the output of a query API.
fn result_element(operation: &str) -> String {
    super::camel_case(&format!("{operation}Result"))
}

fn parse(body: &[u8]) -> Result<Json> {
    let body = std::str::from_utf8(body)?.trim_start();
    let value: Json = if body.starts_with('<') {
        xml::parse(body)?
    } else {
        serde_json::from_str(body)?
    };
    ensure!(value.is_object(), "the response is not from an AWS API");
    Ok(value)
}

fn error_message(response: &Json) -> String {
    let nested = response
        .get("error")
        .or_else(|| response["errors"].get("error"));
    let error = nested.unwrap_or(response);
    let either =
        |first: &str, second: &str| text(error.get(first).unwrap_or(&error[second])).to_owned();
    // After its first line, a signature error quotes the request, including the session token.
    let message = either("message", "Message");
    format!(
        "{} {:.500}",
        either("__type", "code"),
        message.lines().next().unwrap_or_default()
    )
}
