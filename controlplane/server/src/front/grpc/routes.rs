//! Lists the gRPC services, each with the roles that may call it.

use std::convert::Infallible;
use std::sync::Arc;

use roadstead_core::state::join::Role;
use roadstead_proto::agent::agent_session_server::AgentSessionServer;
use roadstead_proto::agent::blobs_server::BlobsServer;
use roadstead_proto::agent::image_sources_server::ImageSourcesServer;
use roadstead_proto::console::audit_copies_server::AuditCopiesServer;
use roadstead_proto::join::join_server::JoinServer;
use roadstead_proto::lb::load_balancer_session_server::LoadBalancerSessionServer;
use roadstead_proto::maintenance::maintenance_server::MaintenanceServer;
use roadstead_proto::raft::blob_copies_server::BlobCopiesServer;
use roadstead_proto::raft::metric_copies_server::MetricCopiesServer;
use roadstead_proto::raft::raft_server::RaftServer;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::service::Routes;

use super::gate::Gate;
use super::operations;
use super::raft::RaftService;
use crate::api::Api;
use crate::api::roadstead::join::Join;
use crate::raft::MAX_MESSAGE;
use crate::registry::{AgentRegistryService, PeerRegistryService};
use crate::sealing;
use crate::session::agent_volumes::VolumeKeys;
use crate::session::{AgentServices, Agents, LoadBalancers, SecretSources};
use crate::store::Store;

const SERVERS: &[Role] = &[Role::Server];
const AGENTS: &[Role] = &[Role::Agent];

struct Gated<'a>(Routes, &'a Arc<Api>);

impl Gated<'_> {
    /// Adds a service that only `roles` may call.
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
        let api = Arc::clone(self.1);
        Self(
            self.0.add_service(Gate {
                service,
                roles,
                api,
            }),
            self.1,
        )
    }
}

pub(crate) fn routes(api: &Api, sealing_keys: Arc<sealing::Store>) -> Routes {
    let api = Arc::new(api.clone());
    let (node, services) = (&api.node, &api.services);
    let (registry, stop) = (&services.registry, &services.stop);
    let secrets = SecretSources::new(
        Store::new(node, None),
        &services.sealing,
        &services.aws_roles,
    );
    let for_agents = AgentServices {
        relay: services.log_relay.clone(),
        streams: services.streams.clone(),
        usage: services.metrics.usage.clone(),
        logs: Some(Arc::clone(&services.logs)),
        secrets: Some(Arc::new(secrets)),
        volume_keys: Some(VolumeKeys {
            sealing: Arc::clone(&services.sealing),
            registry: Arc::clone(registry),
        }),
        containers: Some(Arc::<Api>::clone(&api)),
    };
    let agents = Agents::new(node, &services.leader_terms, for_agents, stop.clone());
    let load_balancers =
        LoadBalancers::new(node, &services.leader_terms, stop.clone()).sealed_by(&services.sealing);
    let raft = RaftService {
        node: Arc::clone(node),
        sealing_keys,
        logs: Arc::clone(&services.logs),
    };
    let raft = RaftServer::new(raft).max_encoding_message_size(MAX_MESSAGE);
    let pulls = AgentRegistryService(Arc::clone(registry));
    // Joining needs no certificate: a token authenticates the caller.
    let routes = Gated(Routes::new(JoinServer::new(Join::new(&api))), &api)
        .allow(
            &[Role::Server, Role::Agent, Role::LoadBalancer],
            MaintenanceServer::from_arc(Arc::clone(&services.hosts)),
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
            BlobCopiesServer::new(PeerRegistryService(Arc::clone(registry)))
                .max_decoding_message_size(MAX_MESSAGE),
        )
        .allow(
            SERVERS,
            MetricCopiesServer::from_arc(Arc::clone(&services.metrics))
                .max_decoding_message_size(MAX_MESSAGE),
        )
        .allow(
            SERVERS,
            AuditCopiesServer::from_arc(Arc::clone(&services.audit))
                .max_decoding_message_size(MAX_MESSAGE),
        )
        .allow(SERVERS, raft.max_decoding_message_size(MAX_MESSAGE));
    let api = Arc::clone(&api);
    let table = tower::service_fn(move |request: http::Request<_>| {
        let api = Arc::clone(&api);
        Box::pin(async move {
            Ok::<_, Infallible>(operations::serve(&api, request.map(Body::new)).await)
        })
    });
    routes.0.into_axum_router().fallback_service(table).into()
}
