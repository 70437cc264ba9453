//! Reads the target of an event rule or of a Scheduler schedule.

use roadstead_core::Rejection;
use roadstead_core::state::document::event_rule::Target;
use roadstead_proto::ecs::RunTaskRequest;
use serde_json::Value;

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
        &roadstead_wire::json::from_serde(&request).map_err(invalid)?,
    );
    request.map_err(|problems| {
        invalid(Vec::from_iter(problems.iter().map(ToString::to_string)).join("; "))
    })
}
