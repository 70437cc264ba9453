//! Obtains and renews certificates through ACME. Runs on the leader.
//!
//! An attempt stores its challenges in the order so that every load balancer can answer them, and finishes by replacing
//! the certificate. An interrupted attempt leaves the order due, and the next leader retries it.

pub(crate) mod client;
mod exchange;
mod private;
pub(crate) mod renewal;

use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use roadstead_client::crypto;
use roadstead_core::state::document::DueTimes;
use roadstead_core::state::document::acme::{Account, Method, Order};
use roadstead_core::{ClusterState, Command, Timestamp};
use tokio::time::timeout;
use tonic::Status;
use tracing::{info, warn};

use crate::error::ApiError;
use crate::jobs::{Job, Step};
use crate::leader::LeaderTerm;
use crate::sealing::{self, Sealing};
use crate::store::{Store, document};
use crate::{certificate, clock};
use client::{Client, RetryAfter};

const TICK: Duration = Duration::from_secs(1);
const MAX_CONCURRENT_ORDERS: usize = 4;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(120);

/// Only the message is used. It is stored in the order.
type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Processes certificate orders that are due.
pub(crate) struct Orders {
    store: Store,
    sealing: Arc<Sealing>,
}

impl Orders {
    pub(crate) fn job<'a>(
        store: &'a Store,
        sealing: &'a Arc<Sealing>,
        term: &Arc<LeaderTerm>,
    ) -> Job<'a> {
        let term = Arc::clone(term);
        let mut due_times = (None, DueTimes::default());
        let job = Job::new("certificate", TICK, move |state| {
            // These decide whether a certificate from the cluster's own authority is due.
            let issuer = Some((
                document::is_stored::<Account>(state, Account::NAME),
                state.trust.number(),
            ));
            if due_times.0 != issuer {
                due_times = (issuer, DueTimes::default());
            }
            let due = due_times.1.due(state, clock::now(), |order: Order| {
                Some(order.due_at(state))
            });

            let orders = Self {
                store: store.clone(),
                sealing: Arc::clone(sealing),
            };
            vec![Step::new(
                String::new(),
                Box::pin(orders.pass(due, Arc::clone(&term)).map(Ok)),
            )]
        });
        // One step attempts all due orders, each with its own timeout.
        Job {
            stuck_after: Duration::from_hours(12),
            ..job
        }
    }

    async fn pass(self, due: Vec<String>, leader_term: Arc<LeaderTerm>) {
        let state = self.store.newest();
        let orders = due
            .iter()
            .filter_map(|name| document::find::<Order>(&state, name).ok()?);
        let orders = Vec::from_iter(orders.filter(|order| order.is_due(&state, clock::now())));
        stream::iter(orders)
            .for_each_concurrent(MAX_CONCURRENT_ORDERS, |order| {
                self.attempt(order, &leader_term)
            })
            .await;
    }

    async fn attempt(&self, order: Order, leader_term: &LeaderTerm) {
        let state = self.store.newest();
        let cluster_authority = order.next_cluster_authority(&state);
        let retry_after = RetryAfter::default();
        let outcome = match (cluster_authority, method(&state, &order)) {
            (Some(_), _) => self.issue(&state, &order).await,
            (None, Err(why)) if order.dns.is_some() => return self.wait(&order, why).await,
            (None, Err(why)) => Err(why.into()),
            (None, Ok(method)) => {
                let late = |_| {
                    Err(format!("the authority has not decided within {ATTEMPT_TIMEOUT:?}").into())
                };
                timeout(
                    ATTEMPT_TIMEOUT,
                    Box::pin(self.obtain(&order, method, leader_term, &retry_after)),
                )
                .await
                .unwrap_or_else(late)
            }
        };
        let domains = order.domains.join(",");
        match &outcome {
            Ok(_) => info!(domains, "certificate issued"),
            Err(error) => warn!(domains, %error, "certificate not issued"),
        }
        let noted = self.change(&order, |mut order| match &outcome {
            Ok(not_after) => {
                if let Some(dns) = &mut order.dns {
                    dns.cluster_authority = cluster_authority;
                }
                order.succeeded(*not_after, clock::now())
            }
            Err(why) => order.failed(&why.to_string(), retry_after.of_error(), clock::now()),
        });
        if let Err(error) = noted.await {
            warn!(domains, %error, "cannot record the attempt, so it will be repeated");
        }
    }

    /// Records why an order cannot start, without backing off: Terraform often creates the zone just after the certificate.
    async fn wait(&self, order: &Order, why: String) {
        if order.failure.as_ref() != Some(&why)
            && let Err(error) = self
                .change(order, |order| Order {
                    failure: Some(why.clone()),
                    ..order
                })
                .await
        {
            warn!(%error, "cannot record why a certificate is pending");
        }
    }

    async fn keep(&self, order: &Order, chain: &[u8], key: &[u8]) -> Result<Timestamp, Failure> {
        let (id, now) = (&order.certificate, clock::now());
        let chain = pem::parse_many(chain)?;
        let (leaf, rest) = chain
            .split_first()
            .ok_or("the authority has sent no certificate")?;
        let (leaf, rest) = (pem::encode(leaf), pem::encode_many(rest));
        let parsed = certificate::read(
            leaf.as_bytes(),
            key,
            rest.as_bytes(),
            &crypto::provider(),
            now,
        )?;
        let not_after = parsed.not_after;
        let sealed = self.sealing.seal(&sealing::certificate(id), key).await?;
        let import = Command::ImportCertificate {
            certificate: parsed.with_key(id.clone(), sealed, now),
            replaces: true,
        };
        self.store.command(import).await.map_err(api_failure)?;
        Ok(not_after)
    }

    /// Changes an order, unless it was deleted meanwhile.
    async fn change(
        &self,
        order: &Order,
        change: impl Fn(Order) -> Order + Sync,
    ) -> Result<Arc<ClusterState>, Failure> {
        let name = order.certificate.as_str();
        let changed = document::change(&self.store, name, |_, known| Ok(known.map(&change)));
        changed.await.map_err(api_failure)
    }
}

/// Returns the connection to an account's CA, and the account's session there.
async fn connect(
    sealing: &Sealing,
    account: &Account,
    retry_after: &RetryAfter,
) -> Result<(Client, instant_acme::Account), Failure> {
    let key = sealing.open(Account::NAME, &account.key).await?;
    let ca_bundle = account.ca_bundle.as_deref();
    let client = Client::new(&account.directory, ca_bundle, retry_after.clone()).await?;
    let session = client.account(&account.url, key).await?;
    Ok((client, session))
}

fn method(state: &ClusterState, order: &Order) -> Result<Method, String> {
    let unhosted = order.unhosted_domain(state);
    let listeners = state.distinct_listeners();
    let listeners: Vec<_> = listeners
        .map(|listener| (listener.protocol.name(), listener.port))
        .collect();
    let method = order.method(&listeners).filter(|_| !order.has_wildcard());
    if order.dns.is_some() && unhosted.is_none() {
        // The zone may not be delegated to these name servers, so retries alternate between DNS and a listener.
        return Ok(method
            .filter(|_| order.failures % 2 == 1)
            .unwrap_or(Method::Dns));
    }
    method.ok_or_else(|| match unhosted.filter(|_| order.dns.is_some()) {
        Some(domain) => format!("DNS validation needs a public zone for {domain}; create one with Route 53 or `ctl dns`"),
        None => "no listener can answer the authority; create one for HTTP on port 80, or for HTTPS on port 443".to_owned(),
    })
}

fn api_failure(refusal: ApiError) -> Failure {
    Status::from(refusal).message().into()
}
