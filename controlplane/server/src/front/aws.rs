//! AWS's own protocols, for Terraform, the AWS CLI and the SDKs: verifies the signature, parses the request and runs its operation.

#[cfg(test)]
mod compatibility;
mod compression;
mod empty_fields;

use std::net::SocketAddr;

use http::request::Parts;
use http::{HeaderMap, Response};
use roadstead_wire::json::Value;
use roadstead_wire::s3::Target;
use roadstead_wire::{Fault, WireResponse, protocol};
use tracing::info;

use super::credentials;
use super::json_call::{JsonCall, Via};
use crate::access::permission::Origin;
use crate::api::aws::staging;
use crate::api::{Api, Dialect, RequestContext, table};
use crate::id;

/// Maximum logged length of an access key ID. AWS's have 20 characters.
const MAX_KEY_LENGTH: usize = 32;

/// Handles a request, whose body may have failed to arrive. Errors are returned as responses.
pub(super) async fn respond(
    api: &Api,
    from: Origin,
    head: &Parts,
    body: Result<Vec<u8>, Fault>,
) -> Response<Vec<u8>> {
    let is_staging = |target: &Target| staging::accepts(&api.newest(), &target.bucket, &target.key);
    if let Some(rejection) = roadstead_wire::foreign::rejection(head, &is_staging) {
        return rejection;
    }
    let request_id = id::request();
    let protocol = protocol::of(head);
    let (mut call, mut is_logged) = (None, false);
    let outcome = async {
        let body = body?;
        // Authenticate the request before parsing it.
        let caller = credentials::identify(api, protocol, head, &body).await?;
        let api = &api.in_region(caller.region());
        let body = compression::unpacked(head, &caller, body)?;
        let aws_call = call.insert(protocol::read(head, &body)?);
        let operation = table::aws(aws_call.service, &aws_call.operation);
        let unsigned = operation.is_some_and(|operation| operation.spec.unsigned);
        let (caller, seen) = caller.for_call(aws_call.service, unsigned, protocol)?;
        let peer = caller.arn(&api.newest());
        is_logged = true;
        let Some(operation) = operation else {
            let (service, operation) = (aws_call.service.name(), &aws_call.operation);
            info!(user = peer, from = %from.address, service, operation, "unsupported operation");
            return Err(protocol::unknown(protocol, service, operation));
        };
        let context = RequestContext {
            is_terraform: is_terraform(&head.headers),
            dialect: Dialect::Aws,
            origin: Some(from),
            address: address(&head.headers, from),
            empty_fields: empty_fields::collect(&aws_call.input)?,
            ..RequestContext::native(Some(caller), peer)
        };
        let call = JsonCall {
            operation,
            input: std::mem::replace(&mut aws_call.input, Value::Members(Vec::new())),
            context,
            origin: from,
            via: Via::Aws(protocol),
            // Use up-to-date state, so that a revoked permission takes effect on every server immediately.
            seen: Some(match seen {
                Some(seen) => seen,
                None => api.read().await?,
            }),
        };
        let response = crate::trace::resume(Some(&request_id), call.run(api)).await?;
        Ok(empty_fields::restore(api, operation.name, &response).unwrap_or(response))
    };
    let outcome = outcome.await;
    if let (false, Err(fault)) = (is_logged, &outcome) {
        log_unauthenticated(head, from.address, fault);
    }
    let operation = call
        .as_ref()
        .map(|call| (call.service, call.operation.as_str()));
    let answer = WireResponse {
        protocol,
        operation,
        outcome,
        request_id: &request_id,
    };
    answer.write()
}

fn is_terraform(headers: &HeaderMap) -> bool {
    let agent = headers.get(http::header::USER_AGENT);
    agent
        .and_then(|agent| agent.to_str().ok())
        .is_some_and(|agent| agent.contains("terraform-provider-aws/"))
}

/// Returns the WebSocket URL at which the client can reach this server.
pub(super) fn address(headers: &HeaderMap, from: Origin) -> String {
    let host = headers.get(http::header::HOST);
    let host = host.and_then(|host| host.to_str().ok());
    let scheme = if from.secure { "wss" } else { "ws" };
    format!("{scheme}://{}", host.unwrap_or_default())
}

/// Logs a request rejected before its caller was identified, for example for an invalid or expired signature.
fn log_unauthenticated(head: &Parts, from: SocketAddr, fault: &Fault) {
    let header = head.headers.get(http::header::AUTHORIZATION);
    let header = header.and_then(|header| header.to_str().ok());
    let key = header.and_then(|header| header.split_once("Credential="));
    let key = key.map_or("", |(_, key)| key.split('/').next().unwrap_or_default());
    let access_key: String = key.chars().take(MAX_KEY_LENGTH).collect();
    let outcome = fault.code.as_str();
    info!(access_key, %from, outcome, "refused by AWS's protocols");
}
