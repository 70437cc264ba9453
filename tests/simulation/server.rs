//! The processes of the control plane: the real servers, on the simulated log and network.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use roadstead_proto::agent::{AgentInstruction, AgentMessage};
use roadstead_proto::lb::{NodeReport, Table};
use roadstead_server::simulation::Server;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::log::Replica;
use crate::network::{Connection, Network, Peer};
use crate::world::{SERVERS, World, lock};

/// How long stopped resources are retained. Shortened because a typical run lasts less than an hour.
const RETENTION: Duration = Duration::from_secs(15);

/// One incarnation of a server.
#[derive(Clone)]
pub(crate) struct ServerIncarnation {
    server: Arc<Server<Replica>>,
    pub(crate) replica: Arc<Replica>,
    ended: CancellationToken,
}

/// The running servers.
#[derive(Default)]
pub(crate) struct Servers([Mutex<Option<ServerIncarnation>>; SERVERS]);

impl Servers {
    pub(crate) fn life(&self, server: usize) -> Option<ServerIncarnation> {
        lock(&self.0[server]).clone()
    }

    /// Starts a server unless it is up.
    pub(crate) fn start(&self, world: &Arc<World>, server: usize) {
        let mut slot = lock(&self.0[server]);
        if slot.is_some() {
            return;
        }
        world.network.lighten(Peer::Server(server));
        let life = world.log.start(server);
        world.note(format_args!("server {server} starts"));
        let replica = Arc::new(Replica::new(world, server, life));
        let server = Arc::new(Server::start(&replica, RETENTION));
        if world.seed >= crate::plan::FIRST_JOB_SEED {
            crate::jobs::start(world, &server, &replica);
        }
        *slot = Some(ServerIncarnation {
            server,
            replica,
            ended: CancellationToken::new(),
        });
    }

    /// Kills a server. If `power` is false, the machine loses power and peers get no connection reset.
    pub(crate) fn crash(&self, world: &Arc<World>, server: usize, power: bool) {
        let Some(life) = lock(&self.0[server]).take() else {
            return;
        };
        world.note(format_args!(
            "server {server} {}",
            if power { "is killed" } else { "loses power" }
        ));
        if power {
            world.network.reset(Peer::Server(server));
        } else {
            world.network.darken(Peer::Server(server));
        }
        world.log.stop(server);
        life.server.crash();
        life.ended.cancel();
    }

    /// Drops all servers to release their references to the `World`.
    pub(crate) fn clear(&self) {
        for slot in &self.0 {
            drop(lock(slot).take());
        }
    }
}

type Answer<T> = Result<ReceiverStream<Result<T, Status>>, Status>;

/// Opens the session of an agent with a server.
pub(crate) async fn agent_session(
    world: &Arc<World>,
    host: usize,
    server: usize,
    messages: impl Stream<Item = AgentMessage> + Send + Unpin + 'static,
) -> Answer<AgentInstruction> {
    let (life, connection) = connect(world, Peer::Host(host), server).await?;
    let incoming = connection.up(world, messages.map(Ok));
    let (inbox, received) = mpsc::channel(64);
    let world = Arc::clone(world);
    tokio::spawn(async move {
        let open = life.server.agent_session(incoming);
        answer(&world, &life, &connection, open, inbox).await;
    });
    Ok(ReceiverStream::new(received))
}

/// Opens the session of a load balancer with a server.
pub(crate) async fn balancer_session(
    world: &Arc<World>,
    balancer: usize,
    server: usize,
    reports: impl Stream<Item = NodeReport> + Send + Unpin + 'static,
) -> Answer<Table> {
    let (life, connection) = connect(world, Peer::Balancer(balancer), server).await?;
    let incoming = connection.up(world, reports.map(Ok));
    let (inbox, received) = mpsc::channel(64);
    let world = Arc::clone(world);
    tokio::spawn(async move {
        let open = life.server.load_balancer_session(incoming);
        answer(&world, &life, &connection, open, inbox).await;
    });
    Ok(ReceiverStream::new(received))
}

async fn connect(
    world: &Arc<World>,
    from: Peer,
    server: usize,
) -> Result<(ServerIncarnation, Arc<Connection>), Status> {
    let connection = Network::connect(world, from, Peer::Server(server)).await?;
    let Some(life) = world.servers.life(server) else {
        connection.close();
        return Err(Status::unavailable("the server is down"));
    };
    Ok((life, connection))
}

/// Runs a call on the server until either side is gone.
async fn answer<T: Send + 'static>(
    world: &Arc<World>,
    life: &ServerIncarnation,
    connection: &Arc<Connection>,
    open: impl Future<Output = Result<ReceiverStream<T>, Status>>,
    inbox: mpsc::Sender<Result<T, Status>>,
) {
    let opened = tokio::select! {
        biased;
        () = connection.broken() => return,
        // The peer finds out through a connection reset or a keepalive timeout.
        () = life.ended.cancelled() => return connection.broken().await,
        () = connection.hung_up(&world.network, &inbox) => return connection.close(),
        opened = open => opened,
    };
    match opened {
        Ok(stream) => connection.down(world, stream.map(Ok), inbox).await,
        Err(status) => {
            let refusal = tokio_stream::once(Err(status));
            connection.down(world, refusal, inbox).await;
        }
    }
    connection.close();
}
