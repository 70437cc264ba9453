//! A call from a console tab: its input, permission checks and responses.

use std::sync::Arc;

use roadstead_core::Rejection;
use roadstead_core::state::document::console_session::ConsoleSession;
use roadstead_wire::protocol::{Protocol, Service};
use roadstead_wire::{json, request};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::mpsc;

use super::monitor::Monitor;
use super::redact;
use crate::access::permission::Origin;
use crate::api::roadstead::console_session;
use crate::api::table::handler::console_problems;
use crate::api::table::{self, Check, Operation};
use crate::api::{Api, Dialect, RequestContext};
use crate::error::ApiError;
use crate::front::json_call::{JsonCall, Via};

/// The services that pages may call. IAM is left out, because no page creates a key.
const SERVICES: [Service; 7] = [
    Service::Ecs,
    Service::Ecr,
    Service::ElasticLoadBalancing,
    Service::ApplicationAutoScaling,
    Service::CloudWatch,
    Service::Logs,
    Service::Acm,
];

/// Pages may list, write and delete secrets, but never read a value.
const SECRET_ACTIONS: [&str; 7] = [
    "secretsmanager:ListSecrets",
    "secretsmanager:CreateSecret",
    "secretsmanager:PutSecretValue",
    "secretsmanager:DeleteSecret",
    "ssm:DescribeParameters",
    "ssm:PutParameter",
    "ssm:DeleteParameter",
];

/// Pages only show stacks. They cannot read a template, which may contain secrets.
const STACK_ACTIONS: [&str; 4] = [
    "cloudformation:ListStacks",
    "cloudformation:DescribeStacks",
    "cloudformation:DescribeStackResources",
    "cloudformation:DescribeStackEvents",
];

/// The result of a call.
pub(super) type Outcome = Result<(), ApiError>;

/// An authenticated browser tab.
pub(super) struct Tab {
    pub(super) monitor: Arc<Monitor>,
    pub(super) token: String,
    pub(super) session: ConsoleSession,
    pub(super) from: Origin,
    /// The address at which the tab reached this server.
    pub(super) address: String,
    pub(super) answers: mpsc::Sender<String>,
}

impl Tab {
    /// Returns the author to record for the tab's commands.
    pub(super) fn author(&self) -> String {
        format!("{} in the console", self.session.name)
    }

    /// Checks whether the session may call an operation, without calling it.
    pub(super) fn check(&self, operation: &Operation, input: json::Value) -> Outcome {
        let (state, caller) = (self.monitor.api.newest(), &self.session.principal);
        let check = Check::of(operation, input);
        let allowed = operation.authorize_in_console(&check, &state, caller, self.from);
        Ok(allowed.map_err(|denial| denial.into_fault(Protocol::Json))?)
    }

    /// Like `check`, for an action name such as `ecs:DescribeServices`.
    pub(super) fn require(&self, action: &str, input: &Value) -> Outcome {
        self.check(find(action)?, parse(&input.to_string())?)
    }

    /// Calls an operation of the table, and returns its response as JSON.
    pub(super) async fn call(
        &self,
        operation: &'static Operation,
        input: json::Value,
    ) -> Result<String, ApiError> {
        let api = &self.monitor.api;
        // Our own read operations work without a quorum, because operators use them during an outage.
        let (caller, seen) = if operation.service.is_none() && operation.only_reads() {
            (self.session.principal.clone(), None)
        } else {
            let seen = api.read().await?;
            (
                console_session::of_token(&seen, &self.token)?.principal,
                Some(seen),
            )
        };
        // A change gets the checks of the `ctl` command that its dialog shows: AWS's dialect deletes resources that are in use.
        // The service form reads a definition back, and must not lose its extensions.
        let is_aws = operation.service.is_some()
            && operation.only_reads()
            && operation.name != "DescribeTaskDefinition";
        let context = RequestContext {
            origin: Some(self.from),
            dialect: if is_aws {
                Dialect::Aws
            } else {
                Dialect::Native
            },
            address: self.address.clone(),
            ..RequestContext::native(Some(caller), self.author())
        };
        let call = JsonCall {
            operation,
            input,
            context,
            origin: self.from,
            via: Via::Console,
            seen,
        };
        Ok(redact::response(operation.name, call.run(api).await?))
    }

    pub(super) async fn say(&self, message: String) {
        // If the tab has closed, its calls are cancelled anyway.
        drop(self.answers.send(message).await);
    }
}

/// A call in progress.
pub(super) struct ConsoleCall {
    pub(super) tab: Arc<Tab>,
    pub(super) id: u64,
    pub(super) input: String,
}

impl ConsoleCall {
    pub(super) fn api(&self) -> &Api {
        &self.tab.monitor.api
    }

    /// Parses the input as `ctl` parses a file, reporting one error per line.
    pub(super) fn read<T: DeserializeOwned>(&self) -> Result<T, Rejection> {
        let read = request::read(&parse(&self.input)?);
        read.map_err(|problems| Rejection::invalid(console_problems(&problems)))
    }

    /// Sends one response. A streaming call sends many.
    pub(super) async fn answer(&self, data: impl Serialize) -> Outcome {
        self.answer_json(&to_json(&data)).await;
        Ok(())
    }

    pub(super) async fn answer_json(&self, data: &str) {
        self.tab
            .say(format!(r#"{{"id":{},"data":{data}}}"#, self.id))
            .await;
    }
}

pub(super) fn to_json(data: &impl Serialize) -> String {
    serde_json::to_string(data).expect("the keys of answers are texts")
}

pub(super) fn parse(input: &str) -> Result<json::Value, Rejection> {
    json::parse(input).map_err(Rejection::invalid)
}

/// Finds an operation that pages may call: one of AWS's by its action, or one of our own by its name.
pub(super) fn find(name: &str) -> Result<&'static Operation, Rejection> {
    let operation = table::find(name).or_else(|| table::find(&format!("roadstead:{name}")));
    let is_offered = |operation: &&Operation| {
        operation.json.is_some()
            && operation.name != "GetAuthorizationToken"
            && operation.service.is_none_or(|service| {
                SERVICES.contains(&service)
                    || SECRET_ACTIONS.contains(&name)
                    || STACK_ACTIONS.contains(&name)
            })
    };
    operation.filter(is_offered).ok_or_else(|| {
        Rejection::invalid(format!(
            "The console has no operation {name:.100}; load the page again."
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_can_write_secrets_but_not_read_them() {
        for action in SECRET_ACTIONS {
            assert!(find(action).is_ok(), "{action}");
        }
        for action in [
            "secretsmanager:GetSecretValue",
            "ssm:GetParameter",
            "ecr:GetAuthorizationToken",
            "GetRegistryLogin",
        ] {
            assert!(find(action).is_err(), "{action}");
        }
    }
}
