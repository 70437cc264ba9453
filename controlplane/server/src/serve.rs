//! Starts a server and keeps it going until it is told to stop: wiring only.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::{CredentialsError, Endpoint};
use roadstead_core::state::join::Role;
use roadstead_proto::acm::acm_server::AcmServer;
use roadstead_proto::acm::acme_server::AcmeServer;
use roadstead_proto::agent::agent_session_server::AgentSessionServer;
use roadstead_proto::agent::blobs_server::BlobsServer;
use roadstead_proto::agent::image_sources_server::ImageSourcesServer;
use roadstead_proto::console::actions_server::ActionsServer;
use roadstead_proto::console::console_server::ConsoleServer;
use roadstead_proto::console::console_sessions_server::ConsoleSessionsServer;
use roadstead_proto::console::dns_server::DnsServer;
use roadstead_proto::console::environment_files_server::EnvironmentFilesServer;
use roadstead_proto::console::image_registry_server::ImageRegistryServer;
use roadstead_proto::console::membership_server::MembershipServer;
use roadstead_proto::console::metrics_server::MetricsServer;
use roadstead_proto::console::network_server::NetworkServer;
use roadstead_proto::console::scaling_server::ScalingServer;
use roadstead_proto::console::schedules_server::SchedulesServer;
use roadstead_proto::ecs::daemons_server::DaemonsServer;
use roadstead_proto::ecs::ecs_server::EcsServer;
use roadstead_proto::ecs::placement_server::PlacementServer;
use roadstead_proto::ecs::service_deployments_server::ServiceDeploymentsServer;
use roadstead_proto::elb::elb_server::ElbServer;
use roadstead_proto::iam::iam_server::IamServer;
use roadstead_proto::join::join_server::JoinServer;
use roadstead_proto::lb::load_balancer_session_server::LoadBalancerSessionServer;
use roadstead_proto::raft::blob_copies_server::BlobCopiesServer;
use roadstead_proto::raft::metric_copies_server::MetricCopiesServer;
use roadstead_proto::raft::raft_server::RaftServer;
use roadstead_proto::secretsmanager::secrets_manager_server::SecretsManagerServer;
use roadstead_proto::ssm::ssm_server::SsmServer;
use tokio::net::UnixListener;
use tokio::time::timeout;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::service::Interceptor;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;
use tracing::info;

use crate::actions::Authored;
use crate::api::{
    Acm, Acme, Actions, Api, Console, ConsoleSessions, Daemons, Dns, Ecs, Elb, EnvironmentFiles,
    Iam, ImageRegistry, Join, Membership, MetricsConsole, Network, Placement, Scaling, Schedules,
    SecretsManager, ServiceDeployments, Ssm,
};
use crate::container_logs::ContainerLogs;
use crate::disk::{self, DiskFull};
use crate::leader::Reigns;
use crate::metrics::Metrics;
use crate::pki::PkiError;
use crate::raft::{MAX_MESSAGE, Node, RaftError, RaftService};
use crate::registry::{ForAgents, ForServers, Registry};
use crate::sealing::{self, Sealing};
use crate::session::{Agents, LoadBalancers, LogRelay, StreamRelay};
use crate::{Config, acme, aside, authorize, aws, leader, tls};

/// Streams that a client abandoned without a word are noticed after so long.
const KEEPALIVE: Duration = Duration::from_secs(5);
/// The logs that an agent sends at once are on their way at the same time.
const CONNECTION_WINDOW: u32 = 24 << 20;
/// After the stop was asked for, open calls get so long to end.
const TIME_TO_STOP: Duration = Duration::from_secs(3);

/// Why a server could not start or go on.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    #[error("cannot use data directory {}", .path.display())]
    DataDirectory {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot listen on {endpoint}")]
    Listen {
        endpoint: Endpoint,
        #[source]
        cause: io::Error,
    },
    #[error("another server listens on {0}; stop it first, or choose another endpoint")]
    Taken(Endpoint),
    #[error(transparent)]
    DiskFull(#[from] DiskFull),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot make this server's certificate")]
    Pki(#[from] PkiError),
    #[error("the server stopped serving")]
    Serve(#[from] tonic::transport::Error),
}

/// Runs one server of the control plane until `stop` is cancelled. While its disk is full it takes no part, and says so.
///
/// # Errors
/// Fails when the data directory or the endpoint cannot be used, or raft cannot start or go on.
pub async fn run(config: Config, stop: CancellationToken) -> Result<(), ServerError> {
    let config = Arc::new(config);
    make_private_directory(&config.data_dir).map_err(|cause| ServerError::DataDirectory {
        path: config.data_dir.clone(),
        cause,
    })?;
    while !stop.is_cancelled() {
        let ended = match disk::check(&config.data_dir) {
            Ok(()) => Box::pin(take_part(&config, stop.child_token())).await,
            Err(full) => Err(full.into()),
        };
        // Whatever has failed: with a full disk, it failed for that.
        match (ended, disk::check(&config.data_dir)) {
            (Ok(()), _) => {}
            (Err(_), Err(full)) | (Err(ServerError::DiskFull(full)), Ok(())) => {
                Box::pin(aside::until_there_is_room(&config, full, &stop)).await;
            }
            (Err(error), Ok(())) => return Err(error),
        }
    }
    Ok(())
}

/// Takes part until `stop`.
async fn take_part(config: &Arc<Config>, stop: CancellationToken) -> Result<(), ServerError> {
    let listener = listen(&config.socket).await?;
    let node = Arc::new(Node::start(config).await?);
    let credentials = tls::load(config, &node)?;
    let tasks = TaskTracker::new();
    let metrics = Arc::new(Metrics::new(&node, config));
    let reigns = leader::follow(&node, config, metrics.reader(), &tasks, stop.clone());
    tasks.spawn(Arc::clone(&metrics).run(reigns.clone(), stop.clone()));
    let sealing_keys = Arc::new(sealing::Store::new(&config.data_dir));
    let sealing = Arc::new(Sealing::new(&node, &sealing_keys));
    let logs = Arc::new(ContainerLogs::new(&node, config));
    let registry = Arc::new(Registry::new(&node, &sealing, config, stop.clone()));
    tasks.spawn(Arc::clone(&registry).run());
    let api = Api::new(&node, &sealing, &reigns, &logs, &metrics, &registry);
    tasks.spawn(acme::Orders::new(api.clone(), &sealing, &reigns).run(stop.clone()));
    if let Some(at) = config.aws {
        let remote = config.remote.as_ref();
        let host = remote.and_then(|remote| remote.endpoint.host().map(str::to_owned));
        let server = aws::Server {
            api,
            socket: config.socket.clone(),
            host,
            stop: stop.clone(),
        };
        tasks.spawn(aws::run(at, Arc::clone(&registry.listening), server));
    }
    let routes = routes(
        &node,
        &reigns,
        &sealing,
        sealing_keys,
        (&logs, &metrics, &registry),
        &stop,
    );
    {
        let stop = stop.clone();
        tasks.spawn(async move { logs.expire(&stop).await });
    }
    {
        let stop = stop.clone();
        tasks.spawn(async move { sealing.keep(&stop).await });
    }
    if let Some(remote) = config.remote.clone() {
        let (node, config, stop) = (Arc::clone(&node), Arc::clone(config), stop.clone());
        tasks.spawn(async move {
            node.become_member(&remote.endpoint, &config.contacts, &stop)
                .await;
        });
    }
    info!(socket = %config.socket.display(), id = config.id, "serving");
    let local = builder()
        .add_routes(routes.clone())
        .serve_with_incoming_shutdown(UnixListenerStream::new(listener), stop.cancelled());
    let others = async {
        match &config.remote {
            Some(remote) => tls::serve(config, remote, credentials, &node, routes, &stop).await,
            None => Ok(()),
        }
    };
    let mut serving = std::pin::pin!(async {
        tokio::try_join!(async { local.await.map_err(ServerError::from) }, others).map(|_| ())
    });
    let (served, open) = tokio::select! {
        served = &mut serving => (served, false),
        () = stop.cancelled() => (Ok(()), true),
        // A server that cannot write its log must not go on as if it could.
        error = node.failed() => (Err(error.into()), true),
        full = disk::until_full(&config.data_dir) => (Err(full.into()), true),
    };
    stop.cancel();
    let mut ended = Ok(());
    if open && let Ok(in_time) = timeout(TIME_TO_STOP, serving).await {
        ended = in_time;
    }
    tasks.close();
    tasks.wait().await;
    node.shutdown().await;
    remove_socket(&config.socket);
    served.and(ended)
}

/// Returns the settings that both listeners share.
pub(crate) fn builder() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE))
        .http2_keepalive_timeout(Some(KEEPALIVE))
        .initial_connection_window_size(CONNECTION_WINDOW)
}

/// Returns every service, each for those who may call it.
fn routes(
    node: &Arc<Node>,
    reigns: &Reigns,
    sealing: &Arc<Sealing>,
    sealing_keys: Arc<sealing::Store>,
    (logs, metrics, registry): (&Arc<ContainerLogs>, &Arc<Metrics>, &Arc<Registry>),
    stop: &CancellationToken,
) -> Routes {
    const USERS: &[Role] = &[Role::Operator];
    let relay = LogRelay::default();
    let (streams, usage) = (StreamRelay::default(), metrics.usage.clone());
    let api = Api::new(node, sealing, reigns, logs, metrics, registry);
    let agents = Agents::new(node, reigns, &relay, stop.clone())
        .answering_by(&api)
        .with_logs(logs)
        .with_clients(&streams, &usage)
        .sealed_by(sealing);
    let load_balancers = LoadBalancers::new(node, reigns, stop.clone()).sealed_by(sealing);
    let console = Console::new(
        node,
        reigns,
        (&relay, &streams, &usage),
        (logs, registry),
        stop.clone(),
    );
    let service = RaftService {
        node: Arc::clone(node),
        sealing_keys,
        logs: Arc::clone(logs),
    };
    let raft = RaftServer::new(service)
        .max_decoding_message_size(MAX_MESSAGE)
        .max_encoding_message_size(MAX_MESSAGE);
    let copies =
        MetricCopiesServer::from_arc(Arc::clone(metrics)).max_decoding_message_size(MAX_MESSAGE);
    let agents = AgentSessionServer::new(agents).max_decoding_message_size(MAX_MESSAGE);
    let load_balancers =
        LoadBalancerSessionServer::new(load_balancers).max_decoding_message_size(MAX_MESSAGE);
    let images =
        ImageRegistryServer::new(ImageRegistry::new(&api)).max_decoding_message_size(MAX_MESSAGE);
    let pulls = ForAgents(Arc::clone(registry));
    let blob_copies = BlobCopiesServer::new(ForServers(Arc::clone(registry)))
        .max_decoding_message_size(MAX_MESSAGE);
    Routes::new(JoinServer::new(Join::new(node)))
        .add_service(allow(EcsServer::new(Ecs::new(&api)), USERS))
        .add_service(allow(
            ServiceDeploymentsServer::new(ServiceDeployments::new(&api)),
            USERS,
        ))
        .add_service(allow(ElbServer::new(Elb::new(&api)), USERS))
        .add_service(allow(AcmServer::new(Acm::new(&api)), USERS))
        .add_service(allow(AcmeServer::new(Acme::new(&api)), USERS))
        .add_service(allow(
            ConsoleSessionsServer::new(ConsoleSessions::new(&api)),
            USERS,
        ))
        .add_service(allow(DnsServer::new(Dns::new(&api)), USERS))
        .add_service(allow(MetricsServer::new(MetricsConsole::new(&api)), USERS))
        .add_service(allow(ScalingServer::new(Scaling::new(&api)), USERS))
        .add_service(allow(SchedulesServer::new(Schedules::new(&api)), USERS))
        .add_service(allow(
            SecretsManagerServer::new(SecretsManager::new(&api)),
            USERS,
        ))
        .add_service(allow(DaemonsServer::new(Daemons::new(&api)), USERS))
        .add_service(allow(PlacementServer::new(Placement::new(&api)), USERS))
        .add_service(allow(NetworkServer::new(Network(api.clone())), USERS))
        .add_service(allow(SsmServer::new(Ssm::new(&api)), USERS))
        .add_service(allow(IamServer::new(Iam::new(&api)), USERS))
        .add_service(allow(
            EnvironmentFilesServer::new(EnvironmentFiles::new(&api)),
            USERS,
        ))
        .add_service(allow(
            ConsoleServer::new(console),
            &[Role::Operator, Role::Server],
        ))
        .add_service(allow(
            MembershipServer::new(Membership {
                node: Arc::clone(node),
                registry: Arc::clone(registry),
            }),
            &[Role::Operator, Role::Server],
        ))
        .add_service(allow(agents, &[Role::Agent]))
        .add_service(allow(images, USERS))
        .add_service(allow(
            ImageSourcesServer::new(pulls.clone()),
            &[Role::Agent],
        ))
        .add_service(allow(BlobsServer::new(pulls), &[Role::Agent]))
        .add_service(allow(blob_copies, &[Role::Server]))
        .add_service(allow(
            ActionsServer::new(Actions(Arc::clone(node))),
            &[Role::Operator, Role::Server],
        ))
        .add_service(allow(load_balancers, &[Role::LoadBalancer]))
        .add_service(allow(copies, &[Role::Server]))
        .add_service(allow(raft, &[Role::Server]))
}

/// Puts a service behind the check of who calls.
fn allow<S>(
    service: S,
    roles: &'static [Role],
) -> InterceptedService<Authored<S>, impl Interceptor + Clone> {
    let service = Authored {
        service,
        serves_users: roles.contains(&Role::Operator),
    };
    InterceptedService::new(service, move |request| authorize::only(request, roles))
}

/// Binds the socket so that only this user may connect. A socket that nobody serves is replaced.
pub(crate) async fn listen(path: &Path) -> Result<UnixListener, ServerError> {
    let endpoint = Endpoint::Unix(path.to_owned());
    if tokio::net::UnixStream::connect(path).await.is_ok() {
        return Err(ServerError::Taken(endpoint));
    }
    remove_socket(path);
    let bind = || {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let listener = UnixListener::bind(path)?;
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        Ok(listener)
    };
    bind().map_err(|cause| ServerError::Listen { endpoint, cause })
}

fn remove_socket(path: &Path) {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), error = &error as &dyn std::error::Error, "cannot remove the socket");
        }
        Ok(()) | Err(_) => {}
    }
}

fn make_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o700))
}
