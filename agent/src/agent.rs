//! Starts the parts of an agent and connects them.

mod host_parts;
mod images;
mod removal;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::TaskReport;
use roadstead_client::{Backoff, ControlPlane, with_causes};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::config::{self, Config, ConfigError};
use crate::engine::allocation::Pool;
use crate::engine::{Engine, EngineError, disk, plan, role};
use crate::file::FileError;
use crate::host::identity::{Identity, IdentityError};
use crate::host::name::{self, NameError};
use crate::host::shutdown::ShutdownSignals;
use crate::host::{end_notice, machine};
use crate::logs::forwarding::Forwarding;
use crate::network::{Network, NetworkError, TaskNetwork, peers};
use crate::records::Records;
use crate::runtime::RuntimeError;
use crate::runtime::cluster_registry::{ClusterRegistry, prefetch};
use crate::runtime::containerd::launch::open_files;
use crate::runtime::containerd::{
    Containerd, ContainerdError, ImageError, ManagedContainerd, ManagedContainerdError,
};
use crate::runtime::image_retention::ImageRetention;
use crate::runtime::secrets::Secrets;
use crate::session::streams::Streams;
use crate::session::task_endpoint::{Stats, TaskEndpoint};
use crate::session::{Session, usage};
use crate::subnet::{SubnetTaken, settle};
use crate::volumes::Volumes;
use host_parts::HostParts;
pub use images::{import_image, list_images, remove_image};
pub use removal::{kept_volumes, remove};

/// Time allowed for the final report to reach the control plane.
const FINAL_REPORT_DELAY: Duration = Duration::from_millis(500);
/// More than the number of streams that a server opens concurrently.
const STREAM_REQUEST_CAPACITY: usize = 512;
/// Allows a few users to request resource usage at the same time.
const USAGE_REQUEST_CAPACITY: usize = 8;
const EVICTIONS_AT_ONCE: usize = 16;

/// An error from starting or managing an agent.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Subnet(#[from] SubnetTaken),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("cannot identify this EC2 instance; remove `ec2_metadata` if the host is not on EC2")]
    Ec2(#[from] roadstead_aws::Error),
    #[error("cannot set up the network")]
    Network(#[from] NetworkError),
    #[error("cannot use containerd")]
    Containerd(#[from] ContainerdError),
    #[error("cannot run the agent's own containerd")]
    Own(#[from] ManagedContainerdError),
    #[error("cannot import {archive}")]
    Import {
        archive: PathBuf,
        #[source]
        cause: ImageError,
    },
    #[error(transparent)]
    Images(ImageError),
    #[error("cannot remove the containers")]
    Sweep(#[source] RuntimeError),
}

/// Runs an agent on containerd until `stop` is cancelled. Containers and the managed containerd keep running
/// afterwards, and the next agent with the same data directory adopts them.
///
/// # Errors
/// Fails if the agent cannot start. Later failures are retried.
pub async fn run(
    mut config: Config,
    control_plane: ControlPlane,
    stop: CancellationToken,
) -> Result<(), AgentError> {
    config.check()?;
    crate::host::ec2::add_attributes(&mut config).await?;
    let identity = Identity::load(&config.data_dir)?;
    name::claim(&config)?;
    config.subnet = Some(settle(config.subnet, &config.bridge(), &config.data_dir)?);
    let own = (config.containerd == config::Containerd::Own)
        .then(|| ManagedContainerd::from_config(&config));
    if let Some(own) = &own {
        let Some(started) = stop.run_until_cancelled(own.ensure()).await else {
            return Ok(());
        };
        started?;
    }
    let ending = ShutdownSignals {
        requested: stop,
        ..ShutdownSignals::default()
    };
    let stop = ending.now.clone();
    // Stops the background tasks when this function returns, including on error.
    let _guard = stop.clone().drop_guard();
    roadstead_client::spawn(ending.clone().decide());
    if let Some(own) = own {
        let stop = stop.clone();
        roadstead_client::spawn(async move { own.keep_running(&stop).await });
    }
    let network = Arc::new(Network::new(&config)?);
    spawn_until(&stop, keep_network(Arc::clone(&network)));
    let task_network = start_task_network(&config, &network);
    let Some(task_network) = ending
        .requested
        .run_until_cancelled(task_network)
        .await
        .transpose()?
    else {
        return Ok(());
    };
    spawn_until(&stop, Box::pin(task_network.run()));
    let container_instance = identity.container_instance_id.clone();
    let listener = Arc::new(peers::Listener::new(
        config.address,
        control_plane.clone(),
        stop.clone(),
    ));
    let registry = Arc::new(ClusterRegistry::new(
        control_plane.clone(),
        container_instance.clone(),
        Arc::clone(&listener),
        config.data_dir.clone(),
    ));
    let Some(runtime) = ending
        .requested
        .run_until_cancelled(connect(&config, &network, &registry))
        .await
    else {
        return Ok(());
    };
    let runtime = Arc::new(runtime);
    let stats = Stats::new(Arc::clone(&runtime));
    let endpoint = TaskEndpoint::new(control_plane.clone(), container_instance, stats);
    spawn_until(&stop, endpoint.run(network.gateway()));
    let images = ImageRetention {
        images: runtime.images(),
        control_plane: control_plane.clone(),
        cluster: config.cluster.clone(),
        retention: config.image_retention,
        share: config.image_share,
        data_dir: config.data_dir.clone(),
    };
    spawn_until(&stop, keep_images(images, Arc::clone(&registry)));
    let prefetches = prefetch::run(Arc::clone(&registry), runtime.images());
    spawn_until(&stop, prefetches);
    let parts = HostParts {
        containerd: runtime,
        network,
        registry,
        listener,
    };
    Box::pin(serve(&config, identity, parts, control_plane, &ending)).await
}

fn spawn_until(stop: &CancellationToken, work: impl Future<Output = ()> + Send + 'static) {
    roadstead_client::spawn(stop.clone().run_until_cancelled_owned(work));
}

async fn keep_images(images: ImageRetention, registry: Arc<ClusterRegistry>) {
    tokio::join!(images.keep(), images.pull_spares(&registry));
}

async fn keep_network(network: Arc<Network>) {
    if let Err(error) = network.keep().await {
        warn!(
            error = with_causes(&error),
            "cannot watch this host's firewall for changes; restart the agent after a change"
        );
    }
}

async fn serve(
    config: &Config,
    identity: Identity,
    host: HostParts,
    control_plane: ControlPlane,
    ending: &ShutdownSignals,
) -> Result<(), AgentError> {
    let runtime = &host.containerd;
    let records = Records::open(config.tasks_dir())?;
    let pool = Pool::new(
        config.subnet.unwrap_or_default(),
        config.dynamic_ports.clone(),
        &config.reserved_ports,
        rand::random(),
    );
    let volumes = Volumes::new(config.volumes_dir());
    volumes.remove_drafts();
    let settings = plan::Settings {
        stop_timeout: config.stop_timeout,
        stopped_task_retention: config.stopped_task_retention,
        stopped_task_bytes: machine::share_of_disk(&config.data_dir, config.stopped_task_share),
    };
    let sampled = Arc::clone(runtime);
    let restore = Engine::restore(
        Arc::clone(runtime),
        records.clone(),
        pool,
        volumes.clone(),
        settings,
    );
    let Some(engine) = ending
        .requested
        .run_until_cancelled(Box::pin(restore))
        .await
    else {
        return Ok(());
    };
    let (desired, wanted) = watch::channel(None);
    let (announce, end_notice) = watch::channel(String::new());
    let (report, reported) = watch::channel(TaskReport::default());
    let (open_stream, stream_requests) = mpsc::channel(STREAM_REQUEST_CAPACITY);
    let (ask_usage, usage_requests) = mpsc::channel(USAGE_REQUEST_CAPACITY);
    let (evict, evictions) = mpsc::channel(EVICTIONS_AT_ONCE);
    let (pressure, disk_pressure) = watch::channel(false);
    let disk = disk::Monitor {
        runtime: Arc::clone(&sampled),
        data_dir: config.data_dir.clone(),
        volumes: volumes.clone(),
        desired: wanted.clone(),
        report: reported.clone(),
        evictions: evict,
        pressure,
    };
    let newest = reported.clone();

    let mut register = machine::register(config, &identity.container_instance_id);
    let attributes = &mut register.attributes;
    attributes.extend(open_files::attribute(config));
    attributes.insert(prefetch::CAPABILITY.to_owned(), String::new());
    let forwarding = Arc::new(Forwarding::default());
    let forward =
        Box::pin(Arc::clone(&forwarding).run(records.clone(), register.host_name.clone()));
    let mut session = Session {
        volume_jobs: crate::volume_jobs::Channels::default(),
        forwarding,
        gpus: crate::runtime::gpu::Monitor::new(config.cdi_spec_dirs.clone()),
        control_plane,
        register,
        identity,
        records,
        volumes,
        secrets: Secrets::new(config),
        desired,
        report: reported,
        leaving: ending.leaving.clone(),
        end_notice,
        disk_pressure,
        load: watch::Sender::default().subscribe(),
        streams: open_stream,
        usage: ask_usage,
        views: Arc::clone(&host.network.views),
        images: host.registry.desired.clone(),
        revision: 0,
    };
    host.start_pressure_monitor(config, &mut session, disk.evictions.clone(), &ending.now);
    let streams = Streams {
        records: session.records.clone(),
        host: host.start_volume_services(config, &mut session, &ending.now),
    };
    info!(
        container_instance = session.register.container_instance_id,
        cluster = config.cluster,
        "agent is ready"
    );
    let mut engine = engine?;
    engine.roles = Some(role::RolePrefetch {
        control_plane: session.control_plane.clone(),
        container_instance: session.register.container_instance_id.clone(),
    });
    let work = async {
        engine.run(wanted, evictions, &report, ending).await;
        if ending.leaving.is_cancelled() {
            // Give the session time to report the tasks' final states.
            sleep(FINAL_REPORT_DELAY).await;
        }
        ending.now.cancel();
    };
    // The engine publishes its adopted tasks before the session can report.
    tokio::join!(
        work,
        ending
            .now
            .run_until_cancelled(end_notice::watch(&config.end_notices, announce)),
        ending.now.run_until_cancelled(disk.run()),
        ending.now.run_until_cancelled(forward),
        session.run(&ending.now),
        streams.run(stream_requests, &ending.now),
        usage::answer(sampled, config, newest, usage_requests, &ending.now)
    );
    Ok(())
}

async fn connect(
    config: &Config,
    network: &Arc<Network>,
    registry: &Arc<ClusterRegistry>,
) -> Containerd {
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
    loop {
        match Containerd::connect(config, Arc::clone(network), Some(Arc::clone(registry))).await {
            Ok(runtime) => return runtime,
            Err(error) => warn!(error = with_causes(&error), "waiting for containerd"),
        }
        sleep(backoff.pause()).await;
    }
}

/// `nft` can time out on an overloaded host that has just booted. Other errors need an operator.
async fn start_task_network(
    config: &Config,
    network: &Arc<Network>,
) -> Result<TaskNetwork, NetworkError> {
    loop {
        match TaskNetwork::new(config, Arc::clone(network)).await {
            Err(NetworkError::Silent(program)) => {
                warn!(program, "waiting for a program that is slow");
            }
            result => return result,
        }
    }
}
