//! Load balancer sessions: send the routing table and receive target status.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;

use roadstead_core::id::{NodeId, TargetGroupName};
use roadstead_core::state::join::Role;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::lb::load_balancer_session_server::LoadBalancerSession;
use roadstead_proto::lb::{NodeReport, Table};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use tracing::{info, warn};

use super::agent_convert::bounded;
use super::load_balancer_certificates::Certificates;
use super::load_balancer_changes::SentTable;
use super::{
    load_balancer_convert as convert, load_balancer_filters as filters,
    load_balancer_rollouts as rollouts, load_balancer_sharing as sharing,
};
use crate::access::caller;
use crate::blocking::blocking;
use crate::leader::{LeaderTerm, LeaderTerms};
use crate::raft::Node;
use crate::raft::log::{Endpoints, Log};
use crate::sealing::Sealing;
use crate::{clock, error, network};

/// Capacity of each load balancer's table queue.
const QUEUE: usize = 4;
const MANY_ROUTES: usize = 100;

/// Serves the sessions of load balancers.
#[derive(Debug)]
pub(crate) struct LoadBalancers<L = Node> {
    log: Arc<L>,
    leader_terms: LeaderTerms<L>,
    /// Decrypts the secrets in routing tables. `None` in simulations.
    sealing: Option<Arc<Sealing>>,
    stop: CancellationToken,
}

impl<L: Log> LoadBalancers<L> {
    pub(crate) fn new(
        log: &Arc<L>,
        leader_terms: &LeaderTerms<L>,
        stop: CancellationToken,
    ) -> Self {
        Self {
            log: Arc::clone(log),
            leader_terms: leader_terms.clone(),
            sealing: None,
            stop,
        }
    }

    /// Enables listener certificates in routing tables.
    #[must_use]
    pub(crate) fn sealed_by(self, sealing: &Arc<Sealing>) -> Self {
        let sealing = Some(Arc::clone(sealing));
        Self { sealing, ..self }
    }

    /// Opens a session with a load balancer, if `itself` authorizes the caller for that node id.
    pub(crate) async fn open<S>(
        &self,
        itself: impl Fn(&str) -> Result<(), Status>,
        mut reports: S,
    ) -> Result<ReceiverStream<Table>, Status>
    where
        S: Stream<Item = Result<NodeReport, Status>> + Send + Unpin + 'static,
    {
        let leader_term = self.leader_terms.current()?;
        let Some(first) = reports.next().await.transpose()? else {
            return Err(Status::invalid_argument(
                "a session must begin with a report that names the node",
            ));
        };
        let id = convert::node_id(&first)?;
        itself(id.as_str())?;
        if !first.takes_changes {
            return Err(super::reject_old_version("load balancer node", id.as_str()));
        }
        let (tables, outgoing) = mpsc::channel(QUEUE);
        info!(node = %id, "load balancer connected");
        let present = leader_term.presence.node_joined(&id);
        let session = Session {
            log: Arc::clone(&self.log),
            leader_term: Arc::clone(&leader_term),
            sealing: self.sealing.clone(),
            id: id.clone(),
            tables,
            sent: None,
            takes_route_changes: first.takes_route_changes,
            certificates: Certificates::default(),
        };
        let stop = self.stop.clone();
        roadstead_client::spawn(async move {
            let end = tokio::select! {
                biased;
                () = stop.cancelled() => Ok(()),
                () = leader_term.ended.cancelled() => Ok(()),
                () = present.superseded.cancelled() => Ok(()),
                end = session.run(first, reports) => end,
            };
            match end {
                Ok(()) => info!(node = %id, "load balancer session ended"),
                Err(status) => {
                    warn!(node = %id, reason = status.message(), "load balancer session failed");
                }
            }
            leader_term.presence.node_left(&id, &present);
        });
        Ok(ReceiverStream::new(outgoing))
    }
}

#[tonic::async_trait]
impl LoadBalancerSession for LoadBalancers {
    type SessionStream = Pin<Box<dyn Stream<Item = Result<Table, Status>> + Send>>;

    async fn session(
        &self,
        request: Request<Streaming<NodeReport>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let itself = caller::itself(&request, Role::LoadBalancer);
        let outgoing = self.open(itself, request.into_inner()).await?;
        Ok(Response::new(Box::pin(outgoing.map(Ok))))
    }
}

struct Session<L> {
    log: Arc<L>,
    leader_term: Arc<LeaderTerm>,
    sealing: Option<Arc<Sealing>>,
    id: NodeId,
    tables: mpsc::Sender<Table>,
    /// The routing version and the servers of the table that was sent last.
    sent: Option<(u64, Endpoints)>,
    takes_route_changes: bool,
    certificates: Certificates,
}

impl<L: Log> Session<L> {
    async fn run<S>(mut self, first: NodeReport, mut reports: S) -> Result<(), Status>
    where
        S: Stream<Item = Result<NodeReport, Status>> + Unpin,
    {
        let (mut newest, mut servers) = (self.log.watch(), self.log.servers());
        let mut sent_table = None::<SentTable>;
        self.receive(first).await?;
        loop {
            let state = Arc::clone(&newest.borrow_and_update());
            let named = Arc::clone(&servers.borrow_and_update());
            sent_table.iter_mut().for_each(|sent| sent.observe(&state));

            let current = Some((state.routing_version, Arc::clone(&named)));
            if self.sent != current {
                self.sent = current;
                let changes = match &mut sent_table {
                    Some(sent) => Box::pin(self.changes(sent, &state, &named)).await?,
                    None => None,
                };
                let table = if let Some(changes) = changes {
                    changes
                } else {
                    let table = Box::pin(self.whole_table(&state, named.to_vec())).await?;
                    sent_table = Some(SentTable::new(&table, &state));
                    table
                };
                let sent = self.tables.send(table).await;
                sent.map_err(|_| Status::cancelled("the load balancer has hung up"))?;
            }
            tokio::select! {
                // Constant reports cannot starve updates, because every iteration starts by sending changes.
                biased;
                report = reports.next() => match report.transpose()? {
                    Some(report) => self.receive(report).await?,
                    None => return Ok(()),
                },
                changed = newest.changed() => changed.map_err(|_| Status::unavailable("the server stops"))?,
                changed = servers.changed() => changed.map_err(|_| Status::unavailable("the server stops"))?,
            }
        }
    }

    async fn whole_table(
        &mut self,
        state: &Arc<ClusterState>,
        servers: Vec<String>,
    ) -> Result<Table, Status> {
        let groups = state.target_groups.keys().cloned().collect();
        Ok(Table {
            servers,
            region: state.identity.region.clone(),
            takes_changes: true,
            ..self.build(state, state, groups).await?
        })
    }

    /// Returns the changes up to `state`, which `sent` has observed last, or `None` if the node needs a whole table.
    async fn changes(
        &mut self,
        sent: &mut SentTable,
        state: &Arc<ClusterState>,
        servers: &[String],
    ) -> Result<Option<Table>, Status> {
        let Some(scope) = sent.take_scope(servers) else {
            return Ok(None);
        };
        let groups = &scope.groups | &scope.routed_groups;
        let Some(routes) = &scope.routes else {
            let mut table = convert::groups(state, &groups);
            rollouts::add(&mut table, state);
            network::table::adapt_targets(&mut table, state, &self.id);
            return Ok(sent.complete(table, &scope));
        };

        // Changes can neither leave out a listener that has lost its certificate, nor put one back in its place.
        if !self.takes_route_changes || self.certificates.has_lost {
            return Ok(None);
        }
        let table = self.build(state, routes, groups).await?;
        let changes = sent.complete(table, &scope);
        Ok(changes.filter(|_| !self.certificates.has_lost))
    }

    /// Builds a table of `groups` and of the load balancers in `routes`, which is `state` or a part of it.
    async fn build(
        &mut self,
        state: &Arc<ClusterState>,
        routes: &Arc<ClusterState>,
        groups: BTreeSet<TargetGroupName>,
    ) -> Result<Table, Status> {
        let is_large = routes.listeners.len() + groups.len() > MANY_ROUTES;
        let (all, own) = (Arc::clone(state), Arc::clone(routes));
        let mut table = aside_if(is_large, move || {
            let mut table = convert::groups(&all, &groups);
            convert::add_listeners(&mut table, &own);
            convert::add_documents(&mut table, &all)?;
            rollouts::add(&mut table, &all);
            sharing::add(&mut table, &all, &own);
            Ok(table)
        })
        .await
        .map_err(|rejection| error::rejected(&rejection))?;

        if let Some(sealing) = &self.sealing {
            self.certificates.add(&mut table, routes, sealing).await?;
            filters::add_secret_headers(&mut table, routes, sealing).await?;
            filters::add_logins(&mut table, routes, sealing).await?;
        }

        let (own, node) = (Arc::clone(routes), self.id.clone());
        let finish = move || {
            filters::add_web_acls(&mut table, &own);
            network::table::adapt(&mut table, &own, &node);
            table
        };
        Ok(aside_if(is_large, finish).await)
    }

    async fn receive(&mut self, report: NodeReport) -> Result<(), Status> {
        if convert::node_id(&report)? != self.id {
            return Err(Status::invalid_argument(
                "a session can report for only one node",
            ));
        }
        // Drains wait for every registered node, so register this one again if it was removed.
        let namespace = bounded(report.network_namespace.clone());
        let newest = self.log.newest();
        let known = newest.load_balancer_nodes.get(&self.id);
        if known.is_none_or(|known| known.network_namespace != namespace) {
            let command = Command::RegisterLoadBalancerNode {
                node: self.id.clone(),
                network_namespace: namespace,
                at: clock::now(),
            };
            self.log
                .write(command)
                .await?
                .map_err(|rejection| error::rejected(&rejection))?;
        }
        let moved = network::report::node_report_command(&self.log.newest(), &self.id, &report);
        let view = convert::report(&report)?;
        self.leader_term
            .presence
            .node_reported(self.id.clone(), report, view);
        if let Some(command) = moved {
            // Rejected if the node was just removed. Its next report restores both the node and its location.
            drop(self.log.write(command).await?);
        }
        Ok(())
    }
}

/// Runs work on a large table on another thread, so that requests and heartbeats do not wait for it.
async fn aside_if<T: Send + 'static>(
    is_large: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    if is_large {
        blocking(work).await
    } else {
        work()
    }
}
