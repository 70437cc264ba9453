//! The readiness checks that `ctl dev` runs at startup, each with a timeout.

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::Backoff;
use roadstead_client::proto::console::{
    DescribeControlPlaneRequest, DescribeControlPlaneResponse, console_rpc,
};
use roadstead_client::proto::ecs::{
    CreateClusterRequest, DescribeContainerInstancesRequest, ecs_rpc,
};

use super::STARTUP_TIMEOUT;

/// This host's container instance.
pub(super) struct Instance {
    /// 32 hex digits.
    pub(super) id: String,
}

/// Waits until the server has elected itself.
///
/// # Errors
/// Fails when that takes too long.
pub(super) async fn leader(connection: &Connection) -> Result<(), Error> {
    until("the server", async || {
        let status = status(connection).await?;
        Ok(status
            .members
            .iter()
            .any(|member| member.leader == Some(true))
            .then_some(()))
    })
    .await
}

/// Creates a cluster unless it already exists (as in ECS, creation is idempotent by name).
///
/// # Errors
/// Fails if the control plane rejects the request or does not respond.
pub(super) async fn cluster(connection: &Connection, name: &str) -> Result<(), Error> {
    let request = CreateClusterRequest {
        cluster_name: Some(name.to_owned()),
        ..Default::default()
    };
    // The server may be exiting because of a setting. Retry, so that its error is the one that the user sees.
    until("the server", async || {
        connection.call(ecs_rpc::CreateCluster, &request).await?;
        Ok(Some(()))
    })
    .await
}

/// Waits until this host's agent is connected.
///
/// # Errors
/// Fails when that takes too long.
pub(super) async fn instance(connection: &Connection, id: &str) -> Result<Instance, Error> {
    until("the agent", async || {
        connected_instance(connection, id).await
    })
    .await
}

/// Waits until the load balancer is connected.
///
/// # Errors
/// Fails when that takes too long.
pub(super) async fn load_balancer(connection: &Connection) -> Result<(), Error> {
    until("the load balancer", async || {
        let status = status(connection).await?;
        Ok((!status.load_balancers.is_empty()).then_some(()))
    })
    .await
}

async fn status(connection: &Connection) -> Result<DescribeControlPlaneResponse, Error> {
    connection
        .call(
            console_rpc::DescribeControlPlane,
            &DescribeControlPlaneRequest {},
        )
        .await
}

async fn connected_instance(connection: &Connection, id: &str) -> Result<Option<Instance>, Error> {
    let request = DescribeContainerInstancesRequest {
        cluster: connection.cluster.clone(),
        container_instances: vec![id.to_owned()],
        ..Default::default()
    };
    let described = connection
        .call(ecs_rpc::DescribeContainerInstances, &request)
        .await?;
    let connected = described
        .container_instances
        .into_iter()
        .find(|instance| instance.agent_connected == Some(true));
    let arn = connected.and_then(|instance| instance.container_instance_arn);
    Ok(arn.map(|arn| Instance {
        id: arn.rsplit('/').next().unwrap_or_default().to_owned(),
    }))
}

/// Polls `ask` until it returns a value, retrying while the server is unreachable.
async fn until<T>(what: &str, ask: impl AsyncFn() -> Result<Option<T>, Error>) -> Result<T, Error> {
    let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(250));
    let asking = async {
        loop {
            match ask().await {
                Ok(Some(answer)) => return Ok(answer),
                Ok(None)
                | Err(Error::Unreachable(_) | Error::NotReady(_) | Error::ConnectionLost(_)) => {}
                Err(error) => return Err(error),
            }
            tokio::time::sleep(backoff.pause()).await;
        }
    };
    match tokio::time::timeout(STARTUP_TIMEOUT, asking).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Error::NotReady(format!(
            "{what} is not ready after {}",
            humantime::format_duration(STARTUP_TIMEOUT)
        ))),
    }
}
