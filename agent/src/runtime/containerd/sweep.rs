//! Deletes the agent's containerd namespace and its contents.

use std::time::Duration;

use containerd_client::services::v1::namespaces_client::NamespacesClient;
use containerd_client::services::v1::{
    Container, DeleteImageRequest, DeleteNamespaceRequest, DeleteRequest, ListImagesRequest,
    ListRequest,
};
use tonic::Code;

use super::client::{Client, ContainerdError, Tolerate, answer};
use super::{Containerd, probe};
use crate::runtime::RuntimeError;
use crate::task::ContainerId;

/// Collecting a large image's files takes a while.
pub(super) const COLLECT_DEADLINE: Duration = Duration::from_secs(120);

impl Containerd {
    /// Lists the containers in the agent's namespace, ignoring those whose ID is not in the agent's format.
    pub(super) async fn container_ids(&self) -> Result<Vec<ContainerId>, ContainerdError> {
        let id = |record: Container| ContainerId::parse(&record.id);
        self.client.each_container(id).await
    }

    /// Deletes the namespace and its contents.
    pub(crate) async fn sweep(&self) -> Result<(), RuntimeError> {
        let error = |error: ContainerdError| RuntimeError::Restore(error.into());
        probe::forget(&self.probes);
        for id in self.container_ids().await.map_err(error)? {
            self.clear(&id).await?;
        }
        // Do this while containerd is running, because it tells the shims to exit.
        self.shims.end().await;
        sweep_namespace(&self.client).await.map_err(error)
    }
}

async fn sweep_namespace(client: &Client) -> Result<(), ContainerdError> {
    let mut leases = client.leases();
    let listed = answer(leases.list(client.request(ListRequest::default())).await)?;
    for lease in listed.leases {
        let delete = DeleteRequest {
            id: lease.id,
            sync: false,
        };
        let deleted = leases.delete(client.request(delete)).await;
        deleted.unless(Code::NotFound)?;
    }
    let mut images = client.images();
    let list = ListImagesRequest::default();
    for image in answer(images.list(client.request(list)).await)?.images {
        let delete = DeleteImageRequest {
            name: image.name,
            sync: false,
            ..DeleteImageRequest::default()
        };
        let deleted = images.delete(client.request(delete)).await;
        deleted.unless(Code::NotFound)?;
    }
    // The snapshots and blobs are now unreferenced. Deleting a lease triggers an immediate collection. Removing them
    // individually would race with the collector, leaving parents that appear to have children.
    let lease = client.begin_lease().await?;
    let delete = DeleteRequest {
        id: lease.id.to_str().unwrap_or_default().to_owned(),
        sync: true,
    };
    let collected = leases.delete(client.long(delete, COLLECT_DEADLINE)).await;
    collected.unless(Code::NotFound)?;
    let delete = DeleteNamespaceRequest {
        name: client.namespace().to_owned(),
    };
    NamespacesClient::new(client.channel())
        .delete(client.long(delete, COLLECT_DEADLINE))
        .await
        .unless(Code::NotFound)
}
