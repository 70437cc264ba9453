//! The parts of an agent that act on the host, and the wiring of the services that need them.

use std::sync::Arc;

use roadstead_client::proto::agent::blobs_server::BlobsServer;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;

use super::spawn_until;
use crate::engine::disk::Eviction;
use crate::engine::pressure;
use crate::network::{Network, peers};
use crate::runtime::cluster_registry::ClusterRegistry;
use crate::runtime::containerd::Containerd;
use crate::session::Session;
use crate::volume_jobs::fencing::Fencing;
use crate::{Config, volume_jobs};

pub(super) struct HostParts {
    pub containerd: Arc<Containerd>,
    pub network: Arc<Network>,
    pub registry: Arc<ClusterRegistry>,
    pub listener: Arc<peers::Listener>,
}

impl HostParts {
    pub(super) fn start_pressure_monitor(
        &self,
        config: &Config,
        session: &mut Session,
        evictions: mpsc::Sender<Eviction>,
        stop: &CancellationToken,
    ) {
        let monitor = pressure::Monitor {
            cgroups: self.containerd.cgroups.clone(),
            memory_mib: config.memory_mib,
            subnet: config.subnet,
            desired: session.desired.subscribe(),
            report: session.report.clone(),
            evictions,
            load: watch::Sender::default(),
        };
        session.load = monitor.load.subscribe();
        spawn_until(stop, monitor.run());
    }

    pub(super) fn start_volume_services(
        self,
        config: &Config,
        session: &mut Session,
        stop: &CancellationToken,
    ) -> Arc<volume_jobs::Host> {
        let reach = if session.control_plane.credentials().is_some() {
            "peer"
        } else {
            "local"
        };
        session
            .register
            .attributes
            .insert(volume_jobs::CAPABILITY.to_owned(), reach.to_owned());
        let host = Arc::new(volume_jobs::Host {
            containerd: self.containerd,
            control_plane: session.control_plane.clone(),
            container_instance_id: session.register.container_instance_id.clone(),
            name: session.register.host_name.clone(),
            volumes: session.volumes.clone(),
            aws: roadstead_aws::Client::new(config.aws.clone()),
            tasks: session.desired.subscribe(),
            channels: session.volume_jobs.clone(),
            runtime: tokio::runtime::Handle::current(),
        });
        let for_streams = Arc::clone(&host);
        let jobs = volume_jobs::Supervisor::new(&host);
        let blobs = BlobsServer::from_arc(Arc::clone(&self.registry.neighbours));
        self.listener.set_routes(
            Routes::new(InterceptedService::new(blobs, peers::require_agent)).add_service(
                InterceptedService::new(jobs.peer_service(), peers::require_agent),
            ),
        );
        let (fencing, desired) = (
            Fencing::load(config.run_dir().join("leases.json")),
            host.channels.desired.subscribe(),
        );
        spawn_until(stop, async move {
            tokio::join!(
                jobs.run(&self.listener),
                fencing.enforce(
                    &host.containerd.freezer,
                    &self.listener,
                    desired,
                    host.tasks.clone()
                ),
                fencing.renew(&host.control_plane, &host.container_instance_id)
            );
        });
        for_streams
    }
}
