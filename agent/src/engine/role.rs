//! Makes the control plane assume a task's role before the task starts.
//!
//! AWS can take longer than an SDK waits for its credentials, which is 1 s for Java. The server caches the result for the task.

use std::time::Duration;

use futures_util::future::BoxFuture;
use roadstead_client::ControlPlane;
use roadstead_client::proto::agent::ContainerRequest;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;

use crate::task::Task;

const VARIABLE: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct RolePrefetch {
    pub(crate) control_plane: ControlPlane,
    pub(crate) container_instance: String,
}

impl RolePrefetch {
    /// Returns `None` for a task without a role.
    pub(super) fn for_task(&self, task: &Task) -> Option<BoxFuture<'static, ()>> {
        let containers = task.containers.iter();
        let path = containers
            .flat_map(|container| &container.definition.environment)
            .find(|pair| pair.name() == VARIABLE && pair.value().starts_with("/v2/credentials/"))?;
        let request = ContainerRequest {
            container_instance_id: self.container_instance.clone(),
            // The task has no address yet.
            address: "0.0.0.0".to_owned(),
            method: "GET".to_owned(),
            target: path.value().to_owned(),
            ..ContainerRequest::default()
        };
        let control_plane = self.control_plane.clone();
        let fetch = async move {
            let mut client = AgentSessionClient::new(control_plane.connect().await.ok()?);
            client.answer_container(request).await.ok()
        };
        // After a failure the task still starts, and its SDK asks again.
        Some(Box::pin(async {
            drop(tokio::time::timeout(TIMEOUT, fetch).await);
        }))
    }
}
