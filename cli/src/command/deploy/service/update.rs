//! `ctl service update` and `ctl service rollback`: change a service, then follow the rollout.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::ecs::{
    PlanRequest, Service, UpdateServiceRequest, UpdateServiceResponse, ecs_rpc,
};

use super::configuration::Rollout;
use super::{deployment, find, safety};
use crate::command::deploy::placement;
use crate::command::deploy::task_definition::from_flags::{self, Edits};
use crate::rollout::{self, Follow, Overrule, Watch};
use crate::views;

/// The exception returned for an update that is based on a stale revision.
const CONFLICT: &str = "ConflictException";

#[derive(Debug, clap::Args)]
pub(crate) struct Update {
    #[command(flatten)]
    change: Change,
    #[command(flatten)]
    follow: Follow,
    #[command(flatten)]
    overrule: Overrule,
}

// The flags that `ctl plan update` takes too.
#[derive(Debug, clap::Args)]
pub(crate) struct Change {
    /// Name or ARN of the service.
    service: String,
    /// Task definition to deploy, as a family with an optional revision, or an ARN.
    ///
    /// Without a revision, the service uses the family's newest active revision.
    #[arg(long, value_name = "FAMILY[:REVISION]")]
    task_definition: Option<String>,
    #[command(flatten)]
    edits: Edits,
    /// Number of tasks to keep running.
    #[arg(long, value_name = "COUNT")]
    desired_count: Option<i32>,
    /// Replace all tasks, even if nothing else has changed.
    ///
    /// Use this flag to pick up a changed secret, or an image tag that has moved.
    #[arg(long)]
    force_new_deployment: bool,
    /// Allow `ctl exec`, `cp` and `port-forward` in its tasks.
    #[arg(long, conflicts_with = "disable_execute_command")]
    enable_execute_command: bool,
    /// Reverse --enable-execute-command.
    #[arg(long)]
    disable_execute_command: bool,
    #[command(flatten)]
    rollout: Rollout,
    #[command(flatten)]
    placement: placement::UpdatePlacementArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Rollback {
    /// Name or ARN of the service.
    service: String,
    #[command(flatten)]
    follow: Follow,
}

pub(super) async fn run(connection: &Connection, update: Update) -> Result<(), Error> {
    match attempt(connection, &update).await {
        // A concurrent update replaced the revision that we copied. Retry from the new one to keep both changes.
        Err(Error::Rejected { exception, .. }) if exception == CONFLICT => {
            attempt(connection, &update).await
        }
        ended => ended,
    }
}

async fn attempt(connection: &Connection, arguments: &Update) -> Result<(), Error> {
    let (update, watch) = (&arguments.change, arguments.follow.watch()?);
    let before = find(connection, &update.service).await?;
    let request = request(connection, update, &before).await?;
    let given = update.task_definition.clone();
    let mut transaction = Transaction::default();
    let (task_definition, copied) = if update.edits.is_empty() {
        (given, None)
    } else {
        let current = before.task_definition.clone();
        let copied = current.filter(|_| given.is_none());
        let from = given.or_else(|| copied.clone()).unwrap_or_default();
        let copy = update.edits.copy(connection, &from).await?;
        let copy = from_flags::register(&mut transaction, &copy);
        (Some(copy), copied)
    };
    let request = UpdateServiceRequest {
        task_definition,
        from_task_definition: copied,
        ..request
    };
    let unchanged = UpdateServiceRequest {
        cluster: request.cluster.clone(),
        service: request.service.clone(),
        ..UpdateServiceRequest::default()
    };
    // Not an error, because a script may pass its flags conditionally.
    if request == unchanged && connection.format == Format::Table {
        return output::write_line(&format!(
            "service {} is unchanged: no setting was given\nhint: use --image, --env or --desired-count, or --force-new-deployment to restart its tasks",
            before.service_name()
        ));
    }

    let names_image = update.force_new_deployment
        || update.task_definition.is_some()
        || !update.edits.images.is_empty();
    let request = UpdateServiceRequest {
        keep_images: (!names_image).then_some(true),
        ..arguments.overrule.add_to(request, &arguments.follow)?
    };
    let Err(error) = send(connection, &before, transaction, request, watch).await else {
        return Ok(());
    };
    Err(Box::pin(safety::suggest_stop_first(
        connection,
        before.service_name(),
        error,
    ))
    .await)
}

/// Returns a plan request for the update, without registering a revision.
pub(crate) async fn planned(
    connection: &Connection,
    update: &Change,
) -> Result<PlanRequest, Error> {
    let given = update.task_definition.clone();
    let before = find(connection, &update.service).await?;
    let mut plan = PlanRequest {
        update: Some(request(connection, update, &before).await?),
        ..PlanRequest::default()
    };
    if !update.edits.is_empty() {
        let from = given.or(before.task_definition).unwrap_or_default();
        plan.new_task_definition = Some(update.edits.copy(connection, &from).await?);
    }
    Ok(plan)
}

async fn request(
    connection: &Connection,
    update: &Change,
    before: &Service,
) -> Result<UpdateServiceRequest, Error> {
    let load_balancers = update
        .rollout
        .load_balancers(connection, &before.load_balancers)
        .await?;
    Ok(UpdateServiceRequest {
        cluster: connection.cluster.clone(),
        service: Some(update.service.clone()),
        desired_count: update.desired_count,
        task_definition: update.task_definition.clone(),
        load_balancers: load_balancers.unwrap_or_default(),
        deployment_configuration: update.rollout.over(None),
        force_new_deployment: update.force_new_deployment.then_some(true),
        enable_execute_command: (update.enable_execute_command || update.disable_execute_command)
            .then_some(update.enable_execute_command),
        health_check_grace_period_seconds: update.rollout.health_check_grace_period,
        ..update.placement.request()
    })
}

pub(super) async fn roll_back(connection: &Connection, rollback: Rollback) -> Result<(), Error> {
    let watch = rollback.follow.watch()?;
    let before = find(connection, &rollback.service).await?;
    let view = deployment::view(connection, &rollback.service).await?;
    if let Some(arn) = deployment::stopped_by_rollback(&view) {
        // Old tasks may still run, and are kept.
        deployment::roll_back(connection, arn).await?;
        let service = Some(find(connection, &rollback.service).await?);
        return show(
            connection,
            &before,
            &UpdateServiceResponse { service },
            watch,
        )
        .await;
    }
    let Some(target) = view.rollback_task_definition else {
        let current = before.task_definition.as_deref().unwrap_or("-");
        return Err(Error::InvalidInput(format!(
            "service {} has nothing to roll back to: no revision other than {} is known to work\nhint: to deploy a specific revision, run `ctl service update {0} --task-definition FAMILY:REVISION`",
            rollback.service,
            current.rsplit('/').next().unwrap_or(current)
        )));
    };
    let request = UpdateServiceRequest {
        cluster: connection.cluster.clone(),
        service: Some(rollback.service),
        task_definition: Some(target),
        rollback: Some(true),
        ..UpdateServiceRequest::default()
    };
    send(connection, &before, Transaction::default(), request, watch).await
}

pub(crate) async fn send(
    connection: &Connection,
    before: &Service,
    transaction: Transaction,
    request: UpdateServiceRequest,
    watch: Option<Watch>,
) -> Result<(), Error> {
    let response = transaction
        .commit_with(connection, ecs_rpc::UpdateService, &request)
        .await?;
    safety::print_warnings(response.service.as_ref());
    response.service.iter().for_each(safety::announce_gap);

    // A repeated command starts no deployment, and must not succeed while the first one has not.
    if let Some((service, watch)) = response.service.as_ref().zip(watch)
        && request.task_definition.is_some()
        && service
            .deployments
            .first()
            .is_some_and(|primary| primary.rollout_state() != "COMPLETED")
    {
        return rollout::follow_primary(connection, service, watch).await;
    }
    show(connection, before, &response, watch).await
}

async fn show(
    connection: &Connection,
    before: &Service,
    response: &UpdateServiceResponse,
    watch: Option<Watch>,
) -> Result<(), Error> {
    match (&response.service, watch) {
        (Some(after), Some(watch)) => rollout::follow(connection, before, after, watch).await,
        _ => connection.show(response, |response| {
            views::service::services(response.service.as_slice())
        }),
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::console::ServiceView;

    use super::*;
    use crate::fake_server::{Script, Server};

    #[tokio::test]
    async fn a_rollback_goes_where_the_control_plane_says() {
        for expected in [Some("web:3".to_owned()), None] {
            let folder = tempfile::tempdir().unwrap();
            let view = ServiceView {
                rollback_task_definition: expected.clone(),
                ..ServiceView::default()
            };
            let script = Script {
                views: vec![Ok(view)],
                ..Script::default()
            };
            let (_server, connection) = Server::start(folder.path(), script);
            let view = deployment::view(&connection, "web").await.unwrap();
            assert_eq!(view.rollback_task_definition, expected);
        }
    }
}
