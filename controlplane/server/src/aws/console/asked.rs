//! One call of a tab: its input, the rights of who asks, and the way back.

use std::sync::Arc;

use roadstead_core::Rejection;
use roadstead_wire::protocol::{Call, Protocol, Service};
use roadstead_wire::{json, request};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::mpsc;

use super::monitor::Monitor;
use crate::api::status::Refusal;
use crate::api::{Api, ConsoleSession};
use crate::aws::permission::{self, Origin};

/// What pages call. IAM and the stores of secrets are left out, since no page shows a secret or makes a key.
const SERVICES: [Service; 7] = [
    Service::Ecs,
    Service::Ecr,
    Service::ElasticLoadBalancing,
    Service::ApplicationAutoScaling,
    Service::CloudWatch,
    Service::Logs,
    Service::Acm,
];

/// How a call ends.
pub(super) type Outcome = Result<(), Refusal>;

/// A tab of a browser that has logged in.
pub(super) struct Tab {
    pub(super) monitor: Arc<Monitor>,
    pub(super) token: String,
    pub(super) session: ConsoleSession,
    pub(super) from: Origin,
    /// Where it has found this server.
    pub(super) address: String,
    pub(super) answers: mpsc::Sender<String>,
}

impl Tab {
    /// Names who gives its commands.
    pub(super) fn author(&self) -> String {
        format!("{} in the console", self.session.name)
    }

    /// Refuses unless the policies of the session allow a call of AWS's API.
    pub(super) fn check(&self, call: &Call) -> Outcome {
        let state = self.monitor.api.newest();
        Ok(permission::check(
            &state,
            &self.session.principal,
            Protocol::Json,
            call,
            self.from,
        )?)
    }

    /// Does the same for an action such as `ecs:DescribeServices`.
    pub(super) fn require(&self, action: &str, input: &Value) -> Outcome {
        self.check(&call(action, &input.to_string())?)
    }

    pub(super) async fn say(&self, message: String) {
        // The calls of a tab that has gone are cancelled.
        drop(self.answers.send(message).await);
    }
}

/// A call that is being answered.
pub(super) struct Asked {
    pub(super) tab: Arc<Tab>,
    pub(super) id: u64,
    pub(super) input: String,
}

impl Asked {
    pub(super) fn api(&self) -> &Api {
        &self.tab.monitor.api
    }

    /// Reads the input as `ctl` reads a file, and names each mistake on a line of its own.
    pub(super) fn read<T: DeserializeOwned>(&self) -> Result<T, Rejection> {
        request::read(&json::parse(&self.input).map_err(Rejection::invalid)?).map_err(|problems| {
            Rejection::invalid(
                problems
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join("\n"),
            )
        })
    }

    /// Sends one answer; a live call has many.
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

/// Reads a call of AWS's API, which is named as policies name it.
pub(super) fn call(action: &str, input: &str) -> Result<Call, Rejection> {
    let (prefix, operation) = action.split_once(':').unwrap_or_default();
    let service = SERVICES
        .into_iter()
        .find(|service| permission::prefix(*service) == prefix && operation.len() <= 100);
    Ok(Call {
        service: service.ok_or_else(|| {
            Rejection::invalid(format!(
                "The console has no operation {action:.100}; load the page again."
            ))
        })?,
        operation: operation.to_owned(),
        input: json::parse(input).map_err(Rejection::invalid)?,
    })
}
