//! Delivers an event to the target of a rule: SNS topics, log groups and ECS tasks.

use roadstead_core::change::Change;
use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::event_rule::Target;
use roadstead_core::state::document::monitoring::LogStream;
use roadstead_core::{Command, Rejection};
use roadstead_proto::ecs::RunTaskRequest;
use serde_json::{Value, json};

use crate::access::permission::Actor;
use crate::actions::trail::{Changes, Outcome, Run, recording};
use crate::container_logs::stream::declared;
use crate::effects::automation::{authorize_with, check_run, check_target};
use crate::error::ApiError;
use crate::launch::scheduled;
use crate::launch::target::{Kind, kind, run_task};
use crate::notify::Notifier;
use crate::store::document;
use crate::{clock, id};

const STARTED_BY: &str = "events-rule/";

impl Notifier {
    pub(super) async fn invoke(
        &self,
        rule: &str,
        target: &Target,
        event: &Value,
    ) -> Result<(), ApiError> {
        let id = id::derived(&format!("{rule} {} {}", target.id, event["id"]));
        let (kind, automation) = (kind(target)?, automation(rule, target));
        let state = self.store.newest();
        let check =
            |author: &Author| check_target(&state, Actor::Author(author), rule, target, event);
        if let Err(reason) = authorize_with(&state, &automation, &check) {
            self.audit(automation, &kind, Vec::new(), Outcome::Failed);
            return Err(Rejection::client(reason).into());
        }
        match kind {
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

    /// Deliveries to topics and log groups are audited only when they are refused, because there is one for every event.
    fn audit(
        &self,
        automation: Automation,
        kind: &Kind<'_>,
        changes: Vec<Change>,
        outcome: Outcome,
    ) {
        let action = match kind {
            Kind::Topic => "sns:Publish",
            Kind::LogGroup(_) => "logs:PutLogEvents",
            Kind::Task => "ecs:RunTask",
        };
        self.store.node.trail.push(Run {
            automation: Some(automation),
            action,
            changes,
            outcome,
        });
    }

    async fn log_event(&self, group: &str, rule: &str, message: &str) -> Result<(), ApiError> {
        let mut state = self.store.newest();
        if declared(&state, group, rule).is_none() && state.has_visible_log_group(group) {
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
    ) -> Result<(), ApiError> {
        let request = RunTaskRequest {
            started_by: Some(format!("{STARTED_BY}{}", rule.replace('.', "_"))),
            client_token: Some(token),
            ..run_task(target, event, rule)?
        };
        // Any user who can stop a task controls a part of its event.
        let roles = |request: RunTaskRequest| {
            request.overrides.map_or((None, None), |overrides| {
                (overrides.task_role_arn, overrides.execution_role_arn)
            })
        };
        if roles(request.clone()) != roles(run_task(target, &Value::Null, rule)?) {
            return Err(Rejection::invalid("An event cannot choose a task's roles.").into());
        }
        if crate::launch::TaskLaunchRequest::read(request.clone())?
            .repeated(&self.store.newest())?
            .is_some()
        {
            return Ok(());
        }
        let text = json!(request).to_string();
        let start = self.store.change(|state| {
            // A revision may have been registered since the first check.
            let check = |author: &Author| Ok(check_run(state, Actor::Author(author), &request)?);
            authorize_with(state, &automation(rule, target), &check).map_err(Rejection::client)?;
            Ok(Command::StartTasks {
                tasks: scheduled::place(state, &text)?,
                at: clock::now(),
            })
        });
        let changes = Changes::default();
        let started = recording(changes.clone(), start).await;
        let outcome = started.as_ref().map_or(Outcome::Failed, |_| Outcome::Done);
        let changes = std::mem::take(&mut *changes.lock());
        self.audit(automation(rule, target), &Kind::Task, changes, outcome);
        started.map(drop)
    }
}

fn automation(rule: &str, target: &Target) -> Automation {
    Automation::RuleTarget {
        rule: rule.to_owned(),
        target: target.id.clone(),
    }
}
