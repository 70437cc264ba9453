//! `DeleteTaskDefinitions`.

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::{Cause, Command, Rejection};
use roadstead_proto::ecs::{DeleteTaskDefinitionsRequest, DeleteTaskDefinitionsResponse, Failure};

use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{name, task_definition as convert, within};
use crate::error::ApiError;

operations! {
    [aws(Ecs), grpc(ecs::ecs_rpc)] {
        DeleteTaskDefinitions: delete, write(Global(Operator)).on(&[on::ecs::definition]);
    }
}

async fn delete(
    api: &Api,
    request: DeleteTaskDefinitionsRequest,
) -> Result<DeleteTaskDefinitionsResponse, ApiError> {
    within(request.task_definitions.len(), 10, "taskDefinitions")?;
    let mut ids = Vec::new();
    for reference in &request.task_definitions {
        let (family, revision) = name::task_definition(Some(reference))?;
        let revision = revision.ok_or_else(|| {
            Rejection::client(format!("Revision is missing. Write {family}:REVISION."))
                .because(Cause::MissingRevision)
        })?;
        ids.push(TaskDefinitionId { family, revision });
    }
    if ids.is_empty() {
        let text = "taskDefinitions must name 1 to 10 revisions.";
        return Err(Rejection::invalid(text).into());
    }
    let at = clock::now();
    let commands = ids.iter().cloned();
    let commands = commands.map(|id| Command::DeleteTaskDefinition { id, at });
    let (outcomes, state) = api.write_each(commands.collect()).await?;
    let arns = state.arns();
    let (mut deleted, mut failures) = (Vec::new(), Vec::new());
    for (id, outcome) in ids.iter().zip(outcomes) {
        match outcome {
            Ok(()) => {
                let known = state.task_definitions.get(id);
                deleted.extend(known.map(|definition| {
                    super::in_dialect(api, convert::to_proto(&arns, definition))
                }));
            }
            Err(rejection) => failures.push(Failure {
                arn: Some(arns.task_definition(id)),
                reason: Some(rejection.message),
                detail: None,
            }),
        }
    }
    Ok(DeleteTaskDefinitionsResponse {
        task_definitions: deleted,
        failures,
    })
}
