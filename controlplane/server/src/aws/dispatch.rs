//! From a whole request to its answer: who has signed it, whether they may, and the operation that carries it out.

use std::net::SocketAddr;
use std::sync::Arc;

use http::request::Parts;
use http::{HeaderMap, Response};
use roadstead_core::ClusterState;
use roadstead_wire::protocol::{self, Call, Protocol, Service};
use roadstead_wire::{Answer, Fault};
use tracing::{debug, info};

use super::permission::{self, Origin};
use super::{caller, compression};
use crate::api::{self, Api, Called, Operations as _, Principal};
use crate::{audit, id};

/// How much of an access key a log repeats: AWS's have 20 characters.
const LONGEST_KEY: usize = 32;

/// Answers a request, whatever becomes of it.
pub(crate) async fn respond(
    api: &Api,
    from: Origin,
    head: Parts,
    body: Vec<u8>,
) -> Response<Vec<u8>> {
    respond_to(api, from, &head, Ok(body)).await
}

/// The same for a request whose body may not have come.
pub(super) async fn respond_to(
    api: &Api,
    from: Origin,
    head: &Parts,
    body: Result<Vec<u8>, Fault>,
) -> Response<Vec<u8>> {
    let request_id = id::request();
    let protocol = protocol::of(head);
    let (mut call, mut is_logged) = (None, false);
    let outcome = async {
        let body = body?;
        // Nothing is read of a request before it is known who has signed it.
        let caller = caller::identify(api, protocol, head, &body).await?;
        let body = compression::unpacked(head, &caller, body)?;
        let asked = call.insert(protocol::read(head, &body)?);
        let (principal, seen) = caller.for_call(asked, protocol)?;
        let who = principal.arn(&api.newest());
        let outcome = async {
            // What was taken away a moment ago is gone on every server.
            let seen = match seen {
                Some(seen) => seen,
                None => api.read().await?,
            };
            let address = address(&head.headers, from);
            let done = permitted(
                api,
                seen,
                (principal, &who),
                (from, address),
                protocol,
                asked,
            );
            crate::actions::by(who.clone(), done).await
        };
        let outcome = outcome.await;
        log(asked, &who, from.address, outcome.as_ref().err());
        is_logged = true;
        outcome
    };
    let outcome = outcome.await;
    if let (false, Err(fault)) = (is_logged, &outcome) {
        log_stranger(head, from.address, fault);
    }
    let operation = call
        .as_ref()
        .map(|call| (call.service, call.operation.as_str()));
    let answer = Answer {
        protocol,
        operation,
        outcome,
        request_id: &request_id,
    };
    answer.write()
}

/// Carries out a call if the policies of its caller allow it in the state that was `seen`, and audits it as that of `who`.
pub(super) async fn permitted(
    api: &Api,
    seen: Arc<ClusterState>,
    (principal, who): (Principal, &str),
    (from, address): (Origin, String),
    protocol: Protocol,
    call: &Call,
) -> Called {
    let entry = || {
        let resources = permission::resources(&seen, &principal, call);
        api.audit.begin(
            who.to_owned(),
            Some(from.address),
            permission::action(call),
            resources,
        )
    };
    permission::check(&seen, &principal, protocol, call, from)
        .inspect_err(|_| entry().end(audit::DENIED))?;
    let entry = (!audit::only_reads(&call.operation)).then(entry);
    let done = carry_out(&api.of_caller(principal, address, seen), protocol, call).await;
    let done = done.map_err(|fault| in_words_of(call.service, fault));
    if let Some(entry) = entry {
        entry.end(
            done.as_ref()
                .map_or_else(|fault| fault.code.as_str(), |_| audit::DONE),
        );
    }
    done
}

/// Returns where the client finds this server again, for a WebSocket.
pub(super) fn address(headers: &HeaderMap, from: Origin) -> String {
    let host = headers.get(http::header::HOST);
    let host = host.and_then(|host| host.to_str().ok());
    let scheme = if from.secure { "wss" } else { "ws" };
    format!("{scheme}://{}", host.unwrap_or_default())
}

/// Asks each part of a service in turn whether it has the operation, and names them all for the guide.
macro_rules! services {
    ($($service:ident: $($part:ident),+;)+) => {
        async fn carry_out(api: &Api, protocol: Protocol, call: &Call) -> Called {
            let Call { operation, input, .. } = call;
            match call.service {
                $(Service::$service => {
                    $(if let Some(called) = api::$part::call(api, operation, input).await {
                        return called;
                    })+
                })+
            }
            Err(protocol::unknown(protocol, call.service.name(), operation))
        }

        /// Every service with its operations and the forms of their requests.
        #[cfg(test)]
        pub(crate) fn served() -> Vec<(Service, Vec<(String, roadstead_wire::shape::Shape)>)> {
            vec![$((Service::$service, [$(api::$part::requests()),+].concat())),+]
        }
    };
}

services! {
    Ecs: Ecs, Tags, CapacityProviders, ServiceDeployments, TaskProtection, Execute,
        AccountSettings, Attributes, Chosen, Deletion, Daemons, DaemonDefinitions, DaemonDeployments;
    Iam: Iam, Roles, Users, Credentials, ManagedPolicies, IdentityProviders;
    Sts: Sts;
    Logs: Logs;
    SecretsManager: SecretsManager, SecretSettings, SeveralSecrets;
    Ssm: Ssm, ParameterTags;
    Acm: Acm, CertificateTags;
    ElasticLoadBalancing: Elb, Balancers;
    Ec2: Ec2;
    Ecr: Ecr;
    ApplicationAutoScaling: ApplicationAutoScaling;
    CloudWatch: CloudWatch, MetricData;
    CloudMap: CloudMap;
}

/// Services have each their own name for one thing.
fn in_words_of(service: Service, fault: Fault) -> Fault {
    let code = match (service, fault.code.as_str()) {
        (Service::Acm, "CertificateNotFound") => "ResourceNotFoundException",
        (Service::Acm | Service::Ssm | Service::ApplicationAutoScaling, "ValidationError") => {
            "ValidationException"
        }
        _ => return fault,
    };
    Fault {
        code: code.to_owned(),
        ..fault
    }
}

/// Says who changed what, from where, and what came of it.
pub(super) fn log(call: &Call, user: &str, from: SocketAddr, fault: Option<&Fault>) {
    let (service, operation) = (call.service.name(), &call.operation);
    let outcome = fault.map_or("done", |fault| fault.code.as_str());
    let is_denied = [
        "AccessDenied",
        "AccessDeniedException",
        "UnauthorizedOperation",
    ];
    let is_denied = is_denied.contains(&outcome);
    // Samples come all the time, and change no resource.
    let mut reads = ["Describe", "List", "Get", "PutMetricData"].iter();
    if is_denied {
        info!(user, %from, service, operation, outcome, "denied by policies");
    } else if reads.any(|reads| operation.starts_with(reads)) {
        debug!(user, %from, service, operation, outcome, "asked by AWS's protocols");
    } else {
        info!(user, %from, service, operation, outcome, "changed by AWS's protocols");
    }
}

/// Says that somebody was refused before it was known who it is: for a wrong signature, say, or one that is too old.
fn log_stranger(head: &Parts, from: SocketAddr, fault: &Fault) {
    let header = head.headers.get(http::header::AUTHORIZATION);
    let header = header.and_then(|header| header.to_str().ok());
    let key = header.and_then(|header| header.split_once("Credential="));
    let key = key.map_or("", |(_, key)| key.split('/').next().unwrap_or_default());
    let access_key: String = key.chars().take(LONGEST_KEY).collect();
    let outcome = fault.code.as_str();
    info!(access_key, %from, outcome, "refused by AWS's protocols");
}
