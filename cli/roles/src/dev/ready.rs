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

/// Waits until the server has elected itself.
///
/// # Errors
/// Fails when that takes too long.
pub(super) async fn leader(connection: &Connection) -> Result<(), Error> {
    until("the server", async || {
        let status = status(connection).await?;
        let mut members = status.members.iter();
        Ok(members.any(|member| member.leader == Some(true)))
    })
    .await
}

/// Creates a cluster unless it already exists (as in ECS, creation is idempotent by name), and returns its ARN.
///
/// # Errors
/// Fails if the control plane rejects the request or does not respond.
pub(super) async fn cluster(connection: &Connection, name: &str) -> Result<String, Error> {
    let request = CreateClusterRequest {
        cluster_name: Some(name.to_owned()),
        ..Default::default()
    };
    let response = connection.call(ecs_rpc::CreateCluster, &request).await?;
    Ok(response
        .cluster
        .unwrap_or_default()
        .cluster_arn()
        .to_owned())
}

/// Waits until this host's agent is connected.
///
/// # Errors
/// Fails when that takes too long.
pub(super) async fn instance(connection: &Connection, id: &str) -> Result<(), Error> {
    let request = DescribeContainerInstancesRequest {
        cluster: connection.cluster.clone(),
        container_instances: vec![id.to_owned()],
        ..Default::default()
    };
    until("the agent", async || {
        let call = connection.call(ecs_rpc::DescribeContainerInstances, &request);
        let instances = call.await?.container_instances;
        let is_connected = instances.first().and_then(|host| host.agent_connected);
        Ok(is_connected == Some(true))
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
        Ok(!status.load_balancers.is_empty())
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

/// Polls `is_ready` until it returns true, retrying while the server is unreachable.
async fn until(what: &str, is_ready: impl AsyncFn() -> Result<bool, Error>) -> Result<(), Error> {
    let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(250));
    let asking = async {
        loop {
            match is_ready().await {
                Ok(true) => return Ok(()),
                Ok(false)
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
