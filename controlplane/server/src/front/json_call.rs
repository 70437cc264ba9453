//! Runs an operation for a front end that speaks JSON: checks the permissions, calls the handler and writes the audit event.

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_wire::Fault;
use roadstead_wire::json::Value;
use roadstead_wire::protocol::{Protocol, Service};
use tracing::{debug, info};

use crate::access::audit;
use crate::access::permission::Origin;
use crate::api::table::{Check, Operation};
use crate::api::{Api, RequestContext};
use crate::convert::tag;
use crate::{actions, id, trace};

/// The front end that received a call.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Via {
    Aws(Protocol),
    Console,
}

#[derive(Debug)]
pub(crate) struct JsonCall {
    pub(crate) operation: &'static Operation,
    pub(crate) input: Value,
    pub(crate) context: RequestContext,
    pub(crate) origin: Origin,
    pub(crate) via: Via,
    /// A state that was read after the request arrived. Without one, the newest local state decides, which needs no quorum.
    pub(crate) seen: Option<Arc<ClusterState>>,
}

impl JsonCall {
    /// Returns the response as JSON.
    pub(crate) async fn run(self, api: &Api) -> Result<String, Fault> {
        let id = trace::request_id().unwrap_or_else(|| id::request().into());
        let (name, is_console) = (self.operation.name, matches!(self.via, Via::Console));
        let mut response = trace::request(&id, name, Box::pin(self.check_and_call(api))).await;

        // AWS's protocols have a header for the ID.
        if let Err(fault) = &mut response
            && is_console
            && fault.status.is_server_error()
        {
            fault.message = format!("{} (request ID {id})", fault.message);
        }
        response
    }

    async fn check_and_call(self, api: &Api) -> Result<String, Fault> {
        let Self {
            operation,
            input,
            context,
            origin,
            via,
            seen,
        } = self;
        let state = seen
            .clone()
            .map_or_else(|| api.newest(), |seen| api.view(seen));
        let api = api.for_request(context, seen);
        let RequestContext { caller, peer, .. } = &api.context;
        let check = Check::of(operation, input);
        let audit = || {
            let mut resources = check.resources(&state, caller);
            resources.extend(check.subject_names());
            let call = check.to_audit(resources);
            api.services
                .audit
                .begin(peer.clone(), Some(origin.address), call)
        };
        let (allowed, protocol) = match via {
            Via::Aws(protocol) => (check.authorize(&state, caller, origin), protocol),
            Via::Console => (
                operation.authorize_in_console(&check, &state, caller, origin),
                Protocol::Json,
            ),
        };
        let (user, from) = (peer.as_str(), origin.address);
        let service = operation.service.map_or("roadstead", Service::name);
        let name = operation.name;
        if let Err(denial) = allowed {
            audit().end(audit::DENIED);
            let fault = denial.into_fault(protocol);
            info!(user, %from, service, operation = name, outcome = fault.code, "denied by policies");
            return Err(fault);
        }
        let entry = check.is_audited().then(audit);
        let changes = entry
            .as_ref()
            .map(audit::Entry::changes)
            .unwrap_or_default();
        let call = actions::trail::recording(changes, operation.call_json(&api, check.input()));
        let response = actions::by(peer.clone(), call).await;
        let response = response.map_err(|fault| with_service_error_code(operation.service, fault));
        let outcome = response
            .as_ref()
            .map_or_else(|fault| fault.code.as_str(), |_| audit::DONE);
        if let Some(entry) = entry {
            entry.end(outcome);
        }
        if check.is_write() {
            info!(user, %from, service, operation = name, outcome, "changed by AWS's protocols");
        } else {
            debug!(user, %from, service, operation = name, outcome, "asked by AWS's protocols");
        }
        response
    }
}

/// Maps an error code to the one that the AWS service uses.
fn with_service_error_code(service: Option<Service>, fault: Fault) -> Fault {
    let code = match (service, fault.code.as_str()) {
        (Some(Service::Acm), "CertificateNotFound") => "ResourceNotFoundException",
        (
            Some(Service::Acm | Service::Ssm | Service::ApplicationAutoScaling),
            "ValidationError",
        ) => "ValidationException",
        (Some(Service::Route53), "ValidationError" | "InvalidParameterException") => "InvalidInput",
        (
            Some(Service::Events | Service::Scheduler),
            "ValidationError" | "InvalidParameterException" | "ClientException",
        ) => "ValidationException",
        (Some(Service::Efs), "ValidationError" | "InvalidParameterException") => "BadRequest",
        (_, code) => match service.and_then(|service| tag::error_code(service, code)) {
            Some(code) => code,
            None => return fault,
        },
    };
    Fault {
        code: code.to_owned(),
        ..fault
    }
}
