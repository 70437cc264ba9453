//! The targets of rules and schedules: SNS topics, log groups and ECS tasks.

use roadstead_core::document::event_rule::Target;
use roadstead_core::document::monitoring::LogStream;
use roadstead_core::{Command, Rejection};
use roadstead_proto::ecs::RunTaskRequest;
use serde_json::{Value, json};

use crate::container_logs::stream::declared;
use crate::error::Refusal;
use crate::launch::scheduled;
use crate::notify::Notifier;
use crate::store::document;
use crate::{clock, id};

const STARTED_BY: &str = "events-rule/";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind<'a> {
    Topic,
    LogGroup(&'a str),
    Task,
}

pub(crate) fn kind(target: &Target) -> Result<Kind<'_>, Rejection> {
    match (
        &Vec::from_iter(target.arn.split(':'))[..],
        &target.ecs_parameters,
    ) {
        (["arn", _, "sns", _, _, _], None) => Ok(Kind::Topic),
        (["arn", _, "logs", _, _, "log-group", group, ..], None) => Ok(Kind::LogGroup(group)),
        (["arn", _, "ecs", _, _, resource], Some(Value::Object(_)))
            if resource.starts_with("cluster/") =>
        {
            Ok(Kind::Task)
        }
        _ => Err(Rejection::validation(format!(
            "The target {:.200} is not supported. Use an SNS topic, a log group, or an ECS cluster with EcsParameters.",
            target.arn
        ))),
    }
}

/// Returns the request that an ECS target makes for an event. Its input becomes the task's overrides.
pub(crate) fn run_task(
    target: &Target,
    event: &Value,
    rule: &str,
) -> Result<RunTaskRequest, Rejection> {
    let invalid = |reason: String| {
        Rejection::validation(format!(
            "The target's EcsParameters, or the task overrides in its input, are not valid: {reason}"
        ))
    };
    let parameters = target
        .ecs_parameters
        .iter()
        .filter_map(Value::as_object)
        .flatten();
    let mut request = Value::from_iter(parameters.map(|(name, value)| {
        let name = match name.as_str() {
            "TaskDefinitionArn" => "taskDefinition",
            "TaskCount" => "count",
            name => name,
        };
        (name, value.clone())
    }));
    request["cluster"] = target.arn.as_str().into();
    if target.input_path.is_some() {
        return Err(invalid(
            "use Input or InputTransformer instead of InputPath".to_owned(),
        ));
    }
    if target.input.is_some() || target.input_transformer.is_some() {
        request["overrides"] = serde_json::from_str(&target.input_for(event, rule))
            .map_err(|error| invalid(format!("its input must be JSON: {error}")))?;
    }
    let request = roadstead_wire::request::read(
        &roadstead_wire::json::parse(&request.to_string()).map_err(invalid)?,
    );
    request.map_err(|problems| {
        invalid(Vec::from_iter(problems.iter().map(ToString::to_string)).join("; "))
    })
}

impl Notifier {
    pub(super) async fn invoke(
        &self,
        rule: &str,
        target: &Target,
        event: &Value,
    ) -> Result<(), Refusal> {
        let id = id::derived(&format!("{rule} {} {}", target.id, event["id"]));
        match kind(target)? {
            Kind::Topic => {
                let source = self
                    .store
                    .newest()
                    .arns()
                    .of("events", &format!("rule/{rule}"));
                self.publish_from(
                    &source,
                    &target.arn,
                    &id,
                    &json!({"Message": target.input_for(event, rule)}),
                )
                .await
                .map(drop)
            }
            Kind::LogGroup(group) => {
                self.log_event(group, rule, &target.input_for(event, rule))
                    .await
            }
            // Rules could otherwise start tasks for each other's tasks without end.
            Kind::Task
                if event["detail"]["startedBy"]
                    .as_str()
                    .is_some_and(|starter| starter.starts_with(STARTED_BY)) =>
            {
                Ok(())
            }
            Kind::Task => self.start_task(rule, target, event, id).await,
        }
    }

    async fn log_event(&self, group: &str, rule: &str, message: &str) -> Result<(), Refusal> {
        let mut state = self.store.newest();
        if declared(&state, group, rule).is_none() && state.named_log_groups().contains_key(group) {
            state = document::change(&self.store, &LogStream::key(group, rule), |_, known| {
                Ok(known.or(Some(LogStream {
                    created_at: clock::now(),
                })))
            })
            .await?;
        }
        let stream = declared(&state, group, rule)
            .ok_or_else(|| Rejection::invalid(format!("The log group {group} does not exist.")))?;
        let mut lines = Vec::new();
        roadstead_logs::encode_event(clock::now().0, message, &mut lines);
        Ok(self.logs.put(stream, lines).await?)
    }

    async fn start_task(
        &self,
        rule: &str,
        target: &Target,
        event: &Value,
        token: String,
    ) -> Result<(), Refusal> {
        let request = RunTaskRequest {
            started_by: Some(format!("{STARTED_BY}{}", rule.replace('.', "_"))),
            client_token: Some(token),
            ..run_task(target, event, rule)?
        };
        // The target's author was only checked for the roles that do not depend on an event.
        let roles = |request: RunTaskRequest| {
            request.overrides.map_or((None, None), |overrides| {
                (overrides.task_role_arn, overrides.execution_role_arn)
            })
        };
        if roles(request.clone()) != roles(run_task(target, &Value::Null, rule)?) {
            return Err(Rejection::invalid("An event cannot choose a task's roles.").into());
        }
        if crate::launch::Wanted::read(request.clone())?
            .repeated(&self.store.newest())?
            .is_some()
        {
            return Ok(());
        }
        let text = json!(request).to_string();
        self.store
            .change(|state| {
                Ok(Command::StartTasks {
                    tasks: scheduled::place(state, &text)?,
                    at: clock::now(),
                })
            })
            .await
            .map(drop)
    }
}
