//! The managed daemons of Amazon ECS.
//!
//! A daemon is kept as a service that is scheduled as `Scheduling::Managed`, so it has a service's rollouts, events and logs.
//! These handlers translate between the two.

pub(in crate::api) mod definition;
pub(in crate::api) mod deployment;
mod read;
mod write;

use roadstead_core::id::{ClusterName, DeploymentId, ServiceId, ServiceName};
use roadstead_core::state::service::{ManagedDaemon, Service, ServiceStatus};
use roadstead_core::{ClusterState, Exception, Rejection, arn};

use crate::api::operations;
use crate::convert::given;

operations! {
    [aws(Ecs), grpc(ecs::daemons_rpc)] {
        CreateDaemon: write::create,
            write(InCluster(Operator)).on(&[on::ecs::new_daemon]).in_cluster().direct(ResultFromLog);
        UpdateDaemon: write::update,
            write(InCluster(Operator)).on(&[on::ecs::daemon]).in_cluster().direct(ResultFromLog);
        DeleteDaemon: write::delete, write(InCluster(Operator)).on(&[on::ecs::daemon]).in_cluster();
        ListDaemons: read::list, read(InCluster(Viewer)).on(&[on::ecs::daemon_cluster]).in_cluster();
        DescribeDaemon: read::describe, read(InCluster(Viewer)).on(&[on::ecs::daemon]).in_cluster();
        DescribeDaemonRevisions: read::revisions, read(InCluster(Viewer)).on(&[on::ecs::daemon]).in_cluster();
    }
}

/// The kinds of ARNs that name one deployment of a daemon; each deployment has a revision of its own.
const DEPLOYMENT: &str = "daemon-deployment";
const REVISION: &str = "daemon-revision";

/// Finds a daemon by its ARN.
pub(in crate::api) fn find<'a>(
    state: &'a ClusterState,
    reference: Option<&str>,
) -> Result<(&'a Service, &'a ManagedDaemon), Rejection> {
    let text = given(reference, "daemonArn")?;
    let parts = arn::resource(text);
    let Some(["daemon", cluster, name]) = parts.as_deref() else {
        return Err(Rejection::invalid(format!(
            "daemonArn must be an ARN that ends in daemon/CLUSTER/NAME, not '{text}'."
        )));
    };
    named(state, cluster, name).ok_or_else(|| {
        Rejection::new(
            Exception::DaemonNotFoundException,
            format!("There is no daemon {name} in cluster {cluster}."),
        )
    })
}

fn named<'a>(
    state: &'a ClusterState,
    cluster: &str,
    name: &str,
) -> Option<(&'a Service, &'a ManagedDaemon)> {
    let id = ServiceId {
        cluster: ClusterName::new(cluster),
        service: ServiceName::new(name),
    };
    as_daemon(state.services.get(&id)?)
}

fn as_daemon(service: &Service) -> Option<(&Service, &ManagedDaemon)> {
    let daemon = service.spec.settings.managed_daemon()?;
    (service.status != ServiceStatus::Inactive).then_some((service, daemon))
}

fn daemon_arn(state: &ClusterState, service: &Service) -> String {
    state.arns().of("ecs", &format!("daemon/{}", service.id))
}

fn arn_within(
    state: &ClusterState,
    kind: &str,
    service: &Service,
    deployment: DeploymentId,
) -> String {
    state
        .arns()
        .of("ecs", &format!("{kind}/{}/{}", service.id, deployment.0))
}

fn newest_deployment_arn(state: &ClusterState, service: &Service) -> String {
    arn_within(state, DEPLOYMENT, service, service.primary().id)
}
