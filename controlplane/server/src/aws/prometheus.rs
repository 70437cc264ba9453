//! Prometheus' protocols on the port of AWS's tools: `/metrics` to scrape, and `/api/v1/` to query.
//!
//! Clients give an access key and its secret by basic authentication. Its policies must allow `cloudwatch:GetMetricData`.

mod answer;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{Response, StatusCode};
use roadstead_core::id::AccessKeyId;
use roadstead_wire::Fault;
use roadstead_wire::json::Value;
use roadstead_wire::protocol::{Call, Protocol, Service};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tracing::info;

use super::permission::{self, Origin};
use crate::api::{Api, Principal};

const SCRAPE: &str = "/metrics";
const API: &str = "/api/v1/";
const JSON: &str = "application/json";
const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(super) fn is_wanted(head: &Parts) -> bool {
    head.uri.path() == SCRAPE || head.uri.path().starts_with(API)
}

pub(super) async fn respond(
    api: &Api,
    from: Origin,
    head: &Parts,
    body: Result<Vec<u8>, Fault>,
) -> Response<Vec<u8>> {
    let answered = async {
        let body = body?;
        let admitted = admit(api, from, head).await;
        admitted.inspect_err(|fault| info!(from = %from.address, outcome = fault.code, "refused by Prometheus' protocols"))?;
        let uri = head.uri.clone();
        let read = api.metrics.read(move |store| {
            let parameters = answer::Parameters::read(uri.query().unwrap_or_default(), &body);
            match uri.path().strip_prefix(API) {
                Some(path) => Ok((JSON, answer::api(store, path, &parameters)?)),
                None => Ok((TEXT, answer::scrape(store, &parameters)?)),
            }
        });
        read.await
    };
    let (status, (content_type, text)) = match answered.await {
        Ok(answer) => (StatusCode::OK, answer),
        Err(Fault {
            code,
            message,
            status,
        }) => {
            let error = json!({"status": "error", "errorType": code, "error": message});
            (status, (JSON, error.to_string()))
        }
    };
    let mut response = Response::new(text.into_bytes());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(
            WWW_AUTHENTICATE,
            HeaderValue::from_static("Basic realm=\"roadstead\""),
        );
    }
    response
}

async fn admit(api: &Api, from: Origin, head: &Parts) -> Result<(), Fault> {
    let unknown = || {
        let text = "give an access key as the user and its secret as the password; `ctl access-key create` makes one";
        Fault::new("unauthorized", text).with_status(StatusCode::UNAUTHORIZED)
    };
    let (id, given) = credentials(head).ok_or_else(unknown)?;
    let state = api.read().await?;
    let key = state
        .access_keys
        .get(&id)
        .filter(|key| !key.inactive)
        .ok_or_else(unknown)?;
    let secret = api.open_access_key(&id, key).await?;
    // How long it takes to compare digests tells nothing of the secret.
    if Sha256::digest(secret) != Sha256::digest(given) {
        return Err(unknown());
    }
    let call = Call {
        service: Service::CloudWatch,
        operation: "GetMetricData".to_owned(),
        input: Value::Members(Vec::new()),
    };
    permission::check(
        &state,
        &Principal::of_key(&state, key),
        Protocol::Query,
        &call,
        from,
    )
}

fn credentials(head: &Parts) -> Option<(AccessKeyId, String)> {
    let encoded = head
        .headers
        .get(AUTHORIZATION)?
        .as_bytes()
        .strip_prefix(b"Basic ")?;
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    let (id, secret) = text.split_once(':')?;
    Some((AccessKeyId::new(id), secret.to_owned()))
}
