//! `ctl service deployments` lists past deployments, and `ctl service deployment` controls the current one.

use clap::Subcommand;
use roadstead_base::connection::{CALL_TIMEOUT, Connection, every_page, with_request_id};
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    PauseDeploymentRequest, ServiceView, WatchServiceRequest, console_rpc,
};
use roadstead_client::proto::ecs::{
    ContinueServiceDeploymentRequest, DescribeServiceDeploymentsRequest,
    DescribeServiceDeploymentsResponse, ListServiceDeploymentsRequest, ServiceDeployment,
    StopServiceDeploymentRequest, service_deployments_rpc,
};

use super::find;
use crate::rollout::{self, Follow};
use crate::views;

/// The maximum number of deployments per DescribeServiceDeployments call (an ECS limit).
const DESCRIBE_BATCH_SIZE: usize = 20;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Pause a deployment at its current step.
    ///
    /// You can still roll back a paused deployment. Bake timers and traffic analysis keep running.
    #[command(after_help = "Examples:\n  ctl service deployment pause web")]
    Pause {
        /// Name or ARN of the service.
        service: String,
    },
    /// Continue a deployment that is paused or waiting at a hook, and follow it.
    #[command(after_help = "Examples:\n  ctl service deployment continue web")]
    Continue {
        /// Name or ARN of the service.
        service: String,
        #[command(flatten)]
        follow: Follow,
    },
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let (Command::Pause { service } | Command::Continue { service, .. }) = &command;
    let view = view(connection, service).await?;
    let current = under_way(&view).ok_or_else(|| {
        Error::InvalidInput(format!("service {service} has no deployment in progress; `ctl service deployments {service}` lists past deployments"))
    })?;
    match &command {
        Command::Pause { .. } => {
            let request = PauseDeploymentRequest {
                service_deployment_arn: current.service_deployment_arn.clone(),
            };
            let response = connection
                .call(console_rpc::PauseDeployment, &request)
                .await?;
            connection.show(&response, |_| {
                format!("the deployment waits until `ctl service deployment continue {service}`")
            })
        }
        Command::Continue { follow, .. } => go_on(connection, service, current, follow).await,
    }
}

async fn go_on(
    connection: &Connection,
    service: &str,
    current: &ServiceDeployment,
    follow: &Follow,
) -> Result<(), Error> {
    let watch = follow.watch()?;
    let before = find(connection, service).await?;
    let Some(hook) = rollout::progress::awaited_hook(current) else {
        return Err(Error::InvalidInput(format!(
            "the deployment of {service} is not waiting: it is not paused, and not at a hook of type PAUSE"
        )));
    };
    let request = ContinueServiceDeploymentRequest {
        service_deployment_arn: current.service_deployment_arn.clone(),
        hook_id: hook.hook_id.clone(),
        action: None,
    };
    let response = connection
        .call(service_deployments_rpc::ContinueServiceDeployment, &request)
        .await?;
    match watch {
        Some(watch) => rollout::follow_primary(connection, &before, watch).await,
        None => connection.show(&response, |_| {
            format!("the deployment of {service} is continuing")
        }),
    }
}

/// Stops a deployment and rolls back to the previous revision.
pub(super) async fn roll_back(connection: &Connection, arn: String) -> Result<(), Error> {
    let request = StopServiceDeploymentRequest {
        service_deployment_arn: Some(arn),
        stop_type: None,
    };
    connection
        .call(service_deployments_rpc::StopServiceDeployment, &request)
        .await?;
    Ok(())
}

pub(super) async fn list(connection: &Connection, service: &str) -> Result<(), Error> {
    let arns: Vec<String> = every_page(async |next_token| {
        let request = ListServiceDeploymentsRequest {
            cluster: connection.cluster.clone(),
            service: Some(service.to_owned()),
            next_token,
            ..Default::default()
        };
        let page = connection
            .call(service_deployments_rpc::ListServiceDeployments, &request)
            .await
            .map_err(|error| error.about(service))?;
        let listed = page.service_deployments.into_iter();
        Ok((
            listed
                .filter_map(|deployment| deployment.service_deployment_arn)
                .collect(),
            page.next_token,
        ))
    })
    .await?;
    let mut all = DescribeServiceDeploymentsResponse::default();
    for some in arns.chunks(DESCRIBE_BATCH_SIZE) {
        let request = DescribeServiceDeploymentsRequest {
            service_deployment_arns: some.to_vec(),
        };
        let response = connection
            .call(
                service_deployments_rpc::DescribeServiceDeployments,
                &request,
            )
            .await?;
        all.service_deployments.extend(response.service_deployments);
    }
    // The leader has live counters for recent deployments that are not persisted yet.
    for live in view(connection, service).await?.service_deployments {
        let mut listed = all.service_deployments.iter_mut();
        if let Some(stored) = listed
            .find(|deployment| deployment.service_deployment_arn == live.service_deployment_arn)
        {
            *stored = live;
        }
    }
    connection.show(&all, |all| {
        views::deployment::deployments(&all.service_deployments)
    })
}

/// Returns the ARN of the deployment that a rollback stops, as the server has chosen it.
pub(super) fn stopped_by_rollback(view: &ServiceView) -> Option<String> {
    view.rollback_deployment_arn
        .clone()
        .filter(|arn| !arn.is_empty())
}

fn under_way(view: &ServiceView) -> Option<&ServiceDeployment> {
    view.service_deployments
        .first()
        .filter(|newest| newest.status() == "IN_PROGRESS")
}

/// Returns the service as the leader sees it now.
pub(crate) async fn view(connection: &Connection, service: &str) -> Result<ServiceView, Error> {
    let request = WatchServiceRequest {
        cluster: connection.cluster.clone(),
        service: Some(service.to_owned()),
        ..WatchServiceRequest::default()
    };
    let mut views = connection
        .console(async |mut console| {
            console
                .watch_service(with_request_id(request.clone()))
                .await
        })
        .await
        .map_err(|error| error.about(service))?;
    match tokio::time::timeout(CALL_TIMEOUT, views.message()).await {
        Ok(Ok(Some(view))) => Ok(view),
        Ok(Ok(None)) => Err(Error::NotReady(format!(
            "the server closed the status stream of service {service}"
        ))),
        Ok(Err(status)) => Err(status.into()),
        Err(_) => Err(Error::Deadline(CALL_TIMEOUT)),
    }
}
