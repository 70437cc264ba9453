//! `ctl task-definition prune`

use std::collections::BTreeSet;

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{
    DeleteTaskDefinitionsRequest, DeregisterTaskDefinitionRequest, ListTaskDefinitionsResponse,
    ecs_rpc,
};

use crate::views;

/// The limit of `DeleteTaskDefinitions`.
const DELETED_AT_ONCE: usize = 10;
const PROGRESS_EVERY: usize = 1_000;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Delete only revisions of this family.
    #[arg(long)]
    family: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn run(args: Args, connection: &Connection) -> Result<(), Error> {
    let unused =
        async || super::list(connection, args.family.clone(), Some("UNUSED".to_owned())).await;
    let mut arns = unused().await?;
    if !arns.is_empty() && !args.yes {
        confirm::ask(&format!("Delete {} unused revisions", arns.len()), false)?;
        // A deployment may have started while the question was open.
        let confirmed = BTreeSet::from_iter(arns);
        arns = unused().await?;
        arns.retain(|arn| confirmed.contains(arn));
    }

    for (index, some) in arns.chunks(DELETED_AT_ONCE).enumerate() {
        let done = index * DELETED_AT_ONCE;
        if done > 0 && done.is_multiple_of(PROGRESS_EVERY) {
            eprintln!("deleted {done} of {} revisions", arns.len());
        }
        delete(connection, some).await?;
    }

    let deleted = ListTaskDefinitionsResponse {
        task_definition_arns: arns,
        next_token: None,
    };
    eprintln!("deleted {} revisions", deleted.task_definition_arns.len());
    connection.show(&deleted, |deleted| {
        views::task_definition::revisions(&deleted.task_definition_arns)
    })
}

async fn delete(connection: &Connection, arns: &[String]) -> Result<(), Error> {
    for arn in arns {
        let request = DeregisterTaskDefinitionRequest {
            task_definition: Some(arn.clone()),
        };
        connection
            .call(ecs_rpc::DeregisterTaskDefinition, &request)
            .await?;
    }

    let request = DeleteTaskDefinitionsRequest {
        task_definitions: arns.to_vec(),
    };
    let response = connection
        .call(ecs_rpc::DeleteTaskDefinitions, &request)
        .await?;
    response.failures.first().map_or(Ok(()), |failure| {
        Err(Error::InvalidInput(format!(
            "cannot delete {}: {}",
            failure.arn(),
            failure.reason()
        )))
    })
}
