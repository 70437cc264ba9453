//! Every service of gRPC, each for those who may call it.

use std::convert::Infallible;
use std::sync::Arc;

use roadstead_core::state::join::Role;
use roadstead_proto::acm::acm_server::AcmServer;
use roadstead_proto::acm::acme_server::AcmeServer;
use roadstead_proto::agent::agent_session_server::AgentSessionServer;
use roadstead_proto::agent::blobs_server::BlobsServer;
use roadstead_proto::agent::image_sources_server::ImageSourcesServer;
use roadstead_proto::console::actions_server::ActionsServer;
use roadstead_proto::console::audit_copies_server::AuditCopiesServer;
use roadstead_proto::console::audit_server::AuditServer;
use roadstead_proto::console::authority_server::AuthorityServer;
use roadstead_proto::console::backup_files_server::BackupFilesServer;
use roadstead_proto::console::backups_server::BackupsServer;
use roadstead_proto::console::console_server::ConsoleServer;
use roadstead_proto::console::console_sessions_server::ConsoleSessionsServer;
use roadstead_proto::console::dns_server::DnsServer;
use roadstead_proto::console::drills_server::DrillsServer;
use roadstead_proto::console::environment_files_server::EnvironmentFilesServer;
use roadstead_proto::console::hosts_server::HostsServer;
use roadstead_proto::console::image_registry_server::ImageRegistryServer;
use roadstead_proto::console::membership_server::MembershipServer;
use roadstead_proto::console::metrics_server::MetricsServer;
use roadstead_proto::console::network_server::NetworkServer;
use roadstead_proto::console::operators_server::OperatorsServer;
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
use roadstead_proto::maintenance::maintenance_server::MaintenanceServer;
use roadstead_proto::maintenance::orders_server::OrdersServer;
use roadstead_proto::raft::blob_copies_server::BlobCopiesServer;
use roadstead_proto::raft::metric_copies_server::MetricCopiesServer;
use roadstead_proto::raft::raft_server::RaftServer;
use roadstead_proto::secretsmanager::secrets_manager_server::SecretsManagerServer;
use roadstead_proto::ssm::ssm_server::SsmServer;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::service::Routes;

use crate::api::{self, Api};
use crate::backup::BackupFiles;
use crate::backup::resume::Resumption;
use crate::gate::Gate;
use crate::hosts::Hosts;
use crate::raft::{MAX_MESSAGE, RaftService};
use crate::registry::{ForAgents, ForServers};
use crate::sealing;
use crate::session::{Agents, LoadBalancers, LogRelay, StreamRelay};

const PEOPLE: &[Role] = &[Role::Operator];
/// A server passes on to the leader what comes by its socket.
const PEOPLE_AND_SERVERS: &[Role] = &[Role::Operator, Role::Server];
const SERVERS: &[Role] = &[Role::Server];
const AGENTS: &[Role] = &[Role::Agent];

struct Gated<'a>(Routes, &'a Api);

impl Gated<'_> {
    /// Puts a service behind the check of who calls.
    fn allow<S>(self, roles: &'static [Role], service: S) -> Self
    where
        S: Service<
                http::Request<Body>,
                Response = http::Response<Body>,
                Error = Infallible,
                Future: Send,
            > + NamedService
            + Clone
            + Send
            + Sync
            + 'static,
    {
        let (node, audit) = (Arc::clone(&self.1.node), Arc::clone(&self.1.audit));
        Self(
            self.0.add_service(Gate {
                service,
                roles,
                node,
                audit,
            }),
            self.1,
        )
    }
}

pub(super) fn all(
    api: &Api,
    sealing_keys: Arc<sealing::Store>,
    hosts: &Arc<Hosts>,
    resumption: &Resumption,
    stop: &CancellationToken,
) -> Routes {
    let (node, registry) = (&api.node, &api.registry);
    let (relay, streams) = (LogRelay::default(), StreamRelay::default());
    let agents = Agents::new(node, &api.reigns, &relay, stop.clone())
        .answering_by(api)
        .with_logs(&api.logs)
        .with_clients(&streams, &api.metrics.usage)
        .sealed_by(&api.sealing);
    let load_balancers =
        LoadBalancers::new(node, &api.reigns, stop.clone()).sealed_by(&api.sealing);
    let console = api::Console::new(api, (&relay, &streams), resumption, stop.clone());
    let membership = api::Membership {
        node: Arc::clone(node),
        registry: Arc::clone(registry),
    };
    let raft = RaftService {
        node: Arc::clone(node),
        sealing_keys,
        logs: Arc::clone(&api.logs),
    };
    let raft = RaftServer::new(raft).max_encoding_message_size(MAX_MESSAGE);
    let pulls = ForAgents(Arc::clone(registry));
    let routes = of_people(
        Gated(Routes::new(JoinServer::new(api::Join::new(api))), api),
        api,
    )
    .allow(PEOPLE_AND_SERVERS, ConsoleServer::new(console))
    .allow(PEOPLE_AND_SERVERS, MembershipServer::new(membership))
    .allow(
        PEOPLE_AND_SERVERS,
        ActionsServer::new(api::Actions(Arc::clone(node))),
    )
    .allow(PEOPLE_AND_SERVERS, HostsServer::from_arc(Arc::clone(hosts)))
    .allow(
        PEOPLE_AND_SERVERS,
        OrdersServer::from_arc(Arc::clone(hosts)),
    )
    .allow(
        &[Role::Server, Role::Agent, Role::LoadBalancer],
        MaintenanceServer::from_arc(Arc::clone(hosts)),
    )
    .allow(
        AGENTS,
        AgentSessionServer::new(agents).max_decoding_message_size(MAX_MESSAGE),
    )
    .allow(AGENTS, ImageSourcesServer::new(pulls.clone()))
    .allow(AGENTS, BlobsServer::new(pulls))
    .allow(
        &[Role::LoadBalancer],
        LoadBalancerSessionServer::new(load_balancers).max_decoding_message_size(MAX_MESSAGE),
    )
    .allow(
        SERVERS,
        BlobCopiesServer::new(ForServers(Arc::clone(registry)))
            .max_decoding_message_size(MAX_MESSAGE),
    )
    .allow(
        SERVERS,
        MetricCopiesServer::from_arc(Arc::clone(&api.metrics))
            .max_decoding_message_size(MAX_MESSAGE),
    )
    .allow(
        SERVERS,
        AuditCopiesServer::from_arc(Arc::clone(&api.audit)).max_decoding_message_size(MAX_MESSAGE),
    )
    .allow(SERVERS, raft.max_decoding_message_size(MAX_MESSAGE));
    routes.0
}

fn of_people<'a>(routes: Gated<'a>, api: &Api) -> Gated<'a> {
    routes
        .allow(PEOPLE, EcsServer::new(api::Ecs::new(api)))
        .allow(
            PEOPLE,
            ServiceDeploymentsServer::new(api::ServiceDeployments::new(api)),
        )
        .allow(PEOPLE, DaemonsServer::new(api::Daemons::new(api)))
        .allow(PEOPLE, PlacementServer::new(api::Placement::new(api)))
        .allow(PEOPLE, ElbServer::new(api::Elb::new(api)))
        .allow(PEOPLE, AcmServer::new(api::Acm::new(api)))
        .allow(PEOPLE, AcmeServer::new(api::Acme::new(api)))
        .allow(
            PEOPLE,
            SecretsManagerServer::new(api::SecretsManager::new(api)),
        )
        .allow(PEOPLE, SsmServer::new(api::Ssm::new(api)))
        .allow(PEOPLE, IamServer::new(api::Iam::new(api)))
        .allow(
            PEOPLE,
            ConsoleSessionsServer::new(api::ConsoleSessions::new(api)),
        )
        .allow(PEOPLE, DnsServer::new(api::Dns::new(api)))
        .allow(PEOPLE, MetricsServer::new(api::MetricsConsole::new(api)))
        .allow(PEOPLE, ScalingServer::new(api::Scaling::new(api)))
        .allow(PEOPLE, SchedulesServer::new(api::Schedules::new(api)))
        .allow(
            PEOPLE,
            EnvironmentFilesServer::new(api::EnvironmentFiles::new(api)),
        )
        .allow(PEOPLE, AuthorityServer::new(api::Authority::new(api)))
        .allow(PEOPLE, OperatorsServer::new(api::Operators::new(api)))
        .allow(PEOPLE, BackupsServer::new(api::Backups::new(api)))
        .allow(PEOPLE, DrillsServer::new(api::Drills::new(api)))
        .allow(PEOPLE, NetworkServer::new(api::Network(api.clone())))
        .allow(
            PEOPLE,
            ImageRegistryServer::new(api::ImageRegistry::new(api))
                .max_decoding_message_size(MAX_MESSAGE),
        )
        .allow(PEOPLE, BackupFilesServer::new(BackupFiles(api.clone())))
        .allow(PEOPLE, AuditServer::from_arc(Arc::clone(&api.audit)))
}
