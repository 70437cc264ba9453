//! The leader's command channel to each role's process, used to inspect hosts, switch binaries and run drills.
//!
//! Each role keeps one stream open, on which the leader sends commands. `report` turns the responses into reports for
//! `ctl doctor`.

mod report;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt as _};
use parking_lot::Mutex;
use roadstead_core::state::join::Role;
use roadstead_proto::maintenance::order::Kind;
use roadstead_proto::maintenance::{Answer, Order, RenewCertificate, maintenance_server};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use crate::access::caller;
use crate::leader::LeaderTerms;
use crate::pki::renewal;
use crate::raft::Node;
use crate::raft::log::Leadership;
use crate::{Config, clock, id};

/// Number of commands buffered per role.
const QUEUE: usize = 4;

/// A role's name and ID.
type Name = (String, String);

/// The roles that are connected to receive commands.
#[derive(Debug)]
pub(crate) struct Hosts {
    node: Arc<Node>,
    leader_terms: LeaderTerms,
    config: Arc<Config>,
    attending: Arc<Mutex<BTreeMap<Name, Arc<ConnectedRole>>>>,
    stop: CancellationToken,
}

#[derive(Debug)]
struct ConnectedRole {
    orders: mpsc::Sender<Order>,
    /// Callers waiting for a response, by request ID.
    waiting: Mutex<BTreeMap<String, oneshot::Sender<Answer>>>,
    ended: CancellationToken,
}

impl Hosts {
    pub(crate) fn new(
        node: &Arc<Node>,
        leader_terms: &LeaderTerms,
        config: &Arc<Config>,
        stop: CancellationToken,
    ) -> Self {
        Self {
            node: Arc::clone(node),
            leader_terms: leader_terms.clone(),
            config: Arc::clone(config),
            attending: Arc::default(),
            stop,
        }
    }

    fn attending(&self, role: &str, id: &str) -> Option<Arc<ConnectedRole>> {
        self.attending
            .lock()
            .get(&(role.to_owned(), id.to_owned()))
            .cloned()
    }

    pub(crate) fn is_attending(&self, role: Role, id: &str) -> bool {
        self.attending(role.name(), id).is_some()
    }

    /// Sends a command to a role, and waits up to `deadline` for the response.
    pub(crate) async fn ask(
        &self,
        role: &str,
        id: &str,
        kind: Kind,
        deadline: Duration,
    ) -> Result<Answer, Status> {
        let silent = |why| Status::failed_precondition(format!("{role:.64} {id:.64} {why}"));
        let attending = self
            .attending(role, id)
            .ok_or_else(|| silent("is not connected, or is too old to accept commands"))?;
        let (request_id, (answer, answered)) = (id::hex32(), oneshot::channel());
        {
            let mut waiting = attending.waiting.lock();
            waiting.retain(|_, answer| !answer.is_closed());
            waiting.insert(request_id.clone(), answer);
        }
        let exchange = async {
            let order = Order {
                request_id,
                kind: Some(kind),
                ..Order::default()
            };
            attending.orders.send(order).await.ok()?;
            tokio::select! {
                // Prefer the response if the role disconnects right after sending it.
                biased;
                answer = answered => answer.ok(),
                () = attending.ended.cancelled() => None,
            }
        };
        let answer = timeout(deadline, exchange)
            .await
            .ok()
            .flatten()
            .ok_or_else(|| silent("does not answer"))?;
        match answer.refusal.as_str() {
            "" => Ok(answer),
            refusal => Err(Status::failed_precondition(format!(
                "{role} {id} refuses: {refusal:.1000}"
            ))),
        }
    }

    /// Fails unless this server is the leader. Succeeds even while a restore blocks sessions.
    pub(crate) fn leading(&self) -> Result<Leadership, Status> {
        match self.node.leadership() {
            leadership @ Leadership::Here { .. } => Ok(leadership),
            Leadership::Elsewhere(leader) => Err(roadstead_client::not_leader(leader.as_ref())),
        }
    }
}

#[tonic::async_trait]
impl maintenance_server::Maintenance for Hosts {
    type AttendStream = BoxStream<'static, Result<Order, Status>>;

    async fn attend(
        &self,
        request: Request<Streaming<Answer>>,
    ) -> Result<Response<Self::AttendStream>, Status> {
        let leadership = self.leading()?;
        let may_be = [Role::Server, Role::Agent, Role::LoadBalancer]
            .map(|role| (role, caller::itself(&request, role)));
        let mut answers = request.into_inner();
        let Answer { role, id, .. } = answers.message().await?.unwrap_or_default();
        let itself = may_be
            .iter()
            .find(|(candidate, _)| candidate.name() == role);
        itself
            .ok_or_else(|| Status::invalid_argument("the first message must name a role"))?
            .1(&id)?;
        let (orders, outgoing) = mpsc::channel(QUEUE);
        let attending = Arc::new(ConnectedRole {
            orders,
            waiting: Mutex::default(),
            ended: self.stop.child_token(),
        });
        let name = (role, id);
        if let Some(superseded) = self
            .attending
            .lock()
            .insert(name.clone(), Arc::clone(&attending))
        {
            superseded.ended.cancel();
        }
        let certificate_lifetime = self.config.certificate_lifetime;
        let (node, all) = (Arc::clone(&self.node), Arc::clone(&self.attending));
        roadstead_client::spawn(async move {
            tokio::select! {
                () = attending.ended.cancelled() => {}
                () = node.wait_for_leader_change(&leadership) => {}
                () = attending.take(answers) => {}
                () = attending.renew_with_the_authority(&node, certificate_lifetime) => {}
            }
            attending.ended.cancel();
            let mut all = all.lock();
            if all
                .get(&name)
                .is_some_and(|newest| Arc::ptr_eq(newest, &attending))
            {
                all.remove(&name);
            }
        });
        Ok(Response::new(ReceiverStream::new(outgoing).map(Ok).boxed()))
    }
}

impl ConnectedRole {
    /// Delivers responses until the role disconnects.
    async fn take(&self, mut answers: Streaming<Answer>) {
        while let Ok(Some(answer)) = answers.message().await {
            if let Some(waiting) = self.waiting.lock().remove(&answer.request_id) {
                // The caller may have timed out.
                drop(waiting.send(answer));
            }
        }
    }

    /// Tells the role to renew its certificate as soon as the trusted authorities change, instead of at its next
    /// scheduled renewal.
    async fn renew_with_the_authority(&self, node: &Node, certificate_lifetime: Duration) {
        let mut trust = node.trust();
        let mut known = trust.borrow_and_update().rotation.clone();

        // The role may have been between two connections when the rotation began.
        let interval = renewal::pause(certificate_lifetime);
        known.take_if(|rotation| clock::now().since(rotation.at) < interval);

        while trust
            .wait_for(|trust| trust.rotation != known)
            .await
            .is_ok()
        {
            known = trust.borrow_and_update().rotation.clone();
            let order = Order {
                kind: Some(Kind::RenewCertificate(RenewCertificate {})),
                ..Order::default()
            };
            if self.orders.send(order).await.is_err() {
                return;
            }
        }
    }
}
