//! Prometheus endpoints on the AWS API port: `/metrics` for scraping, and `/api/v1/` for queries.
//!
//! Clients send an access key and its secret with basic authentication. The key's policies must allow
//! `cloudwatch:GetMetricData`.

mod answer;

use http::request::Parts;
use http::{Response, StatusCode};
use roadstead_wire::Fault;
use roadstead_wire::protocol::Protocol;
use serde_json::json;
use tracing::info;

use super::response::{json_response, text_response};
use crate::access::permission::Origin;
use crate::api::Api;
use crate::api::table::{Check, fields};
use crate::front::credentials;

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
        let read = api.services.metrics.read(move |store| {
            let parameters = answer::Parameters::read(uri.query().unwrap_or_default(), &body);
            match uri.path().strip_prefix(API) {
                Some(path) => Ok((JSON, answer::api(store, path, &parameters)?)),
                None => Ok((TEXT, answer::scrape(store, &parameters)?)),
            }
        });
        read.await
    };
    let outcome: Result<_, Fault> = answered.await;
    match outcome {
        Ok((content_type, text)) => text_response(StatusCode::OK, content_type, text),
        Err(fault) => {
            let error = json!({"status": "error", "errorType": fault.code, "error": fault.message});
            json_response(fault.status, &error)
        }
    }
}

async fn admit(api: &Api, from: Origin, head: &Parts) -> Result<(), Fault> {
    let unknown = || {
        let text = "give an access key as the user and its secret as the password; `ctl access-key create` makes one";
        Fault::new("unauthorized", text).with_status(StatusCode::UNAUTHORIZED)
    };
    let (id, given) = credentials::basic(head).ok_or_else(unknown)?;
    let state = api.read().await?;
    let caller = credentials::of_access_key(api, &state, &id, &given)
        .await?
        .ok_or_else(unknown)?;
    let check = Check::like("cloudwatch:GetMetricData", fields([]));
    let allowed = check.authorize(&state, &caller, from);
    allowed.map_err(|denial| denial.into_fault(Protocol::Query))
}
