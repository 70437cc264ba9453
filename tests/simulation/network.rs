//! The simulated network. Messages have latency, and links can be cut in one or both directions.
//!
//! Connections are ordered like TCP. Messages sent over a cut link are held. Once the link has been cut for the
//! keepalive timeout (five seconds), both ends see the connection break.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::random::Random;
use crate::world::World;

/// Matches the servers' HTTP/2 keepalive.
pub(crate) const KEEPALIVE: Duration = Duration::from_secs(5);

/// A machine on the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Peer {
    Server(usize),
    Host(usize),
    Balancer(usize),
}

#[derive(Debug, Default)]
struct Links {
    /// Blocked `(from, to)` pairs.
    cut: BTreeSet<(Peer, Peer)>,
    /// Powered-off peers, which neither send nor receive.
    dark: BTreeSet<Peer>,
    connections: Vec<Arc<Connection>>,
    opened: u64,
}

impl Links {
    fn blocked(&self, from: Peer, to: Peer) -> bool {
        self.cut.contains(&(from, to)) || self.dark.contains(&from) || self.dark.contains(&to)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Network {
    links: Mutex<Links>,
    changed: Notify,
}

/// A connection that both ends consider open until `broken` is cancelled.
#[derive(Debug)]
pub(crate) struct Connection {
    client: Peer,
    server: Peer,
    number: u64,
    broken: CancellationToken,
}

impl Network {
    fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the two peers can reach each other in both directions.
    pub(crate) fn connects(&self, one: Peer, other: Peer) -> bool {
        let links = self.links();
        one == other || !links.blocked(one, other) && !links.blocked(other, one)
    }

    fn change(&self, change: impl FnOnce(&mut Links)) {
        change(&mut self.links());
        self.changed.notify_waiters();
    }

    pub(crate) fn cut(&self, from: Peer, to: Peer) {
        self.change(|links| {
            links.cut.insert((from, to));
        });
    }

    pub(crate) fn mend(&self, from: Peer, to: Peer) {
        self.change(|links| {
            links.cut.remove(&(from, to));
        });
    }

    pub(crate) fn darken(&self, peer: Peer) {
        self.change(|links| {
            links.dark.insert(peer);
        });
    }

    pub(crate) fn lighten(&self, peer: Peer) {
        self.change(|links| {
            links.dark.remove(&peer);
        });
    }

    /// Restores every cut link. Does not restore power.
    pub(crate) fn mend_all(&self) {
        self.change(|links| links.cut.clear());
    }

    /// Resets a peer's connections immediately, as when a process dies on a running machine.
    pub(crate) fn reset(&self, peer: Peer) {
        let links = self.links();
        let of =
            |connection: &&Arc<Connection>| connection.client == peer || connection.server == peer;
        let closing: Vec<_> = links.connections.iter().filter(of).cloned().collect();
        drop(links);
        for connection in closing {
            connection.broken.cancel();
        }
    }

    /// Waits until the link from `from` to `to` is up.
    pub(crate) async fn passable(&self, from: Peer, to: Peer) {
        self.until(|links| !links.blocked(from, to)).await;
    }

    async fn until(&self, reached: impl Fn(&Links) -> bool) {
        loop {
            let changed = self.changed.notified();
            if reached(&self.links()) {
                return;
            }
            changed.await;
        }
    }

    /// Opens a connection.
    ///
    /// # Errors
    /// Fails if the server is not reachable within `KEEPALIVE`.
    pub(crate) async fn connect(
        world: &Arc<World>,
        client: Peer,
        server: Peer,
    ) -> Result<Arc<Connection>, Status> {
        let network = &world.network;
        let open =
            network.until(|links| !links.blocked(client, server) && !links.blocked(server, client));
        if timeout(KEEPALIVE, open).await.is_err() {
            return Err(Status::unavailable("the server cannot be reached"));
        }
        let connection = {
            let mut links = network.links();
            links.opened += 1;
            let connection = Arc::new(Connection {
                client,
                server,
                number: links.opened,
                broken: CancellationToken::new(),
            });
            links
                .connections
                .retain(|connection| !connection.broken.is_cancelled());
            links.connections.push(Arc::clone(&connection));
            connection
        };
        let (world, guarded) = (Arc::clone(world), Arc::clone(&connection));
        tokio::spawn(async move { guarded.keep_alive(&world.network).await });
        Ok(connection)
    }
}

impl Connection {
    /// Waits until the connection is broken.
    pub(crate) async fn broken(&self) {
        self.broken.cancelled().await;
    }

    /// Waits until the client has disconnected and the server can observe it.
    pub(crate) async fn hung_up<T>(&self, network: &Network, inbox: &mpsc::Sender<T>) {
        inbox.closed().await;
        network.passable(self.client, self.server).await;
    }

    /// Closes both ends.
    pub(crate) fn close(&self) {
        self.broken.cancel();
    }

    async fn keep_alive(&self, network: &Network) {
        let (one, other) = (self.client, self.server);
        let blocked = |links: &Links| links.blocked(one, other) || links.blocked(other, one);
        loop {
            tokio::select! {
                biased;
                () = self.broken.cancelled() => return,
                () = network.until(blocked) => {}
            }
            let mended = timeout(KEEPALIVE, network.until(|links| !blocked(links)));
            tokio::select! {
                biased;
                () = self.broken.cancelled() => return,
                mended = mended => if mended.is_err() {
                    self.broken.cancel();
                },
            }
        }
    }

    /// Forwards messages from the client to the server.
    pub(crate) fn up<T: Send + 'static>(
        self: &Arc<Self>,
        world: &Arc<World>,
        source: impl Stream<Item = Result<T, Status>> + Send + Unpin + 'static,
    ) -> ReceiverStream<Result<T, Status>> {
        let (inbox, received) = mpsc::channel(64);
        let way = (self.client, self.server);
        tokio::spawn(carry(
            Arc::clone(world),
            Arc::clone(self),
            way,
            source,
            inbox,
        ));
        ReceiverStream::new(received)
    }

    /// Forwards messages from the server to the client.
    pub(crate) async fn down<T: Send + 'static>(
        self: &Arc<Self>,
        world: &Arc<World>,
        source: impl Stream<Item = Result<T, Status>> + Send + Unpin + 'static,
        inbox: mpsc::Sender<Result<T, Status>>,
    ) {
        let way = (self.server, self.client);
        carry(Arc::clone(world), Arc::clone(self), way, source, inbox).await;
    }
}

/// Forwards one direction until the source ends, the reader is dropped, or the connection breaks.
async fn carry<T>(
    world: Arc<World>,
    connection: Arc<Connection>,
    (from, to): (Peer, Peer),
    mut source: impl Stream<Item = Result<T, Status>> + Send + Unpin,
    inbox: mpsc::Sender<Result<T, Status>>,
) {
    let mut random = Random::new(
        world.seed,
        &format!("{from:?} {to:?} {}", connection.number),
    );
    let arrived = async {
        loop {
            let message = tokio::select! {
                biased;
                () = inbox.closed() => {
                    // The sender learns that the reader is gone only once the reverse link is up.
                    world.network.passable(to, from).await;
                    return true;
                }
                message = source.next() => message,
            };
            let arrival = Instant::now() + random.milliseconds(1, 12);
            sleep_until(arrival).await;
            world.network.passable(from, to).await;
            match message {
                None => return true,
                Some(message) => {
                    if inbox.send(message).await.is_err() {
                        return true;
                    }
                }
            }
        }
    };
    let ended = tokio::select! {
        biased;
        () = connection.broken() => false,
        ended = arrived => ended,
    };
    if !ended {
        // Best effort: the error is dropped if the reader's queue is full or closed.
        drop(inbox.try_send(Err(Status::unavailable("the connection broke"))));
    }
}
