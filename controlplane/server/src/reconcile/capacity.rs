//! Runs the driver of one capacity provider: list, decide, commit, and only then add or remove.

mod auto_scaling;
mod custom;

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_client::Endpoint;
use roadstead_client::join::Token;
use roadstead_core::Command;
use roadstead_core::host_scaling::{
    self, Decision, ListedHost, MAX_HOSTS, MAX_ID_LENGTH, Observation, Policy,
};
use roadstead_core::state::document;
use roadstead_core::state::document::host_group::Phase;
use roadstead_core::state::join::{JoinToken, Role};
use roadstead_proto::maintenance::Inspect;
use roadstead_proto::maintenance::order::Kind;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::blocking::blocking;
use crate::config::{HostDriver, ManagedProvider};
use crate::hosts::Hosts;
use crate::jobs::{Job, JobError, Step};
use crate::leader::LeaderTerm;
use crate::raft::Node;
use crate::{Config, clock, id, pki};
use auto_scaling::AutoScaling;
use custom::Custom;

const CALL_TIMEOUT: Duration = Duration::from_mins(2);
const INSPECT_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_CONCURRENT_CALLS: usize = 20;
const MAX_ERROR_BYTES: usize = 300;

type PassError = Box<dyn Error + Send + Sync>;

struct Scaler {
    node: Arc<Node>,
    hosts: Arc<Hosts>,
    provider: ManagedProvider,
    aws: roadstead_aws::Client,
}

/// Returns the job that scales the providers with a driver.
pub(crate) fn job<'a>(
    node: &'a Arc<Node>,
    config: &'a Config,
    hosts: &'a Arc<Hosts>,
    term: &LeaderTerm,
) -> Job<'a> {
    let (ended, began) = (term.ended.clone(), Instant::now());
    let job = Job::new("host scaling", super::SLOW_TICK, move |_| {
        let steps = config.capacity_providers.iter().map(|provider| {
            let scaler = Scaler {
                node: Arc::clone(node),
                hosts: Arc::clone(hosts),
                provider: provider.clone(),
                aws: config.aws_client.clone(),
            };
            Step::new(
                provider.policy.provider.clone(),
                Box::pin(scaler.step(ended.clone(), began)),
            )
        });
        steps.collect()
    });

    // The next leader will not repeat the calls of a pass that has committed its intent.
    let longest_poll = config
        .capacity_providers
        .iter()
        .map(|provider| provider.poll_interval)
        .max();
    Job {
        pause: Duration::ZERO,
        outlives_term: true,
        stuck_after: job.stuck_after + longest_poll.unwrap_or_default(),
        ..job
    }
}

enum Driver<'a> {
    Custom(Custom<'a>),
    AutoScaling(AutoScaling<'a>),
}

/// The result of a driver's list call.
#[derive(Debug)]
struct Listing {
    hosts: Vec<ListedHost>,
    /// The configured policy, within the platform's own limits.
    policy: Policy,
    /// Faults that do not stop scaling.
    problems: Vec<String>,
}

impl Listing {
    fn new(policy: &Policy, hosts: Vec<ListedHost>) -> Self {
        Self {
            hosts,
            policy: policy.clone(),
            problems: Vec::new(),
        }
    }
}

impl Scaler {
    async fn step(
        self,
        term_ended: CancellationToken,
        term_began: Instant,
    ) -> Result<(), JobError> {
        Box::pin(self.pass(&term_ended, term_began.elapsed()))
            .await
            .map_err(JobError::new)?;
        term_ended
            .run_until_cancelled(sleep(self.provider.poll_interval))
            .await;
        Ok(())
    }

    async fn pass(
        &self,
        term_ended: &CancellationToken,
        term_age: Duration,
    ) -> Result<(), PassError> {
        let (listing, servers) = tokio::join!(limited(self.list()), self.servers());
        let (hosts, policy, problems) = match listing {
            Ok(listing) => (Ok(listing.hosts), listing.policy, listing.problems),
            Err(error) => (Err(error), self.provider.policy.clone(), Vec::new()),
        };
        let state = self.node.read().await?;
        if term_ended.is_cancelled() {
            return Ok(());
        }
        let observation = Observation {
            hosts,
            servers,
            nonce: rand::random(),
            term_age,
            now: clock::now(),
        };
        let in_service = observation
            .hosts
            .iter()
            .flatten()
            .filter(|host| !host.terminating)
            .count();
        let snapshot = Arc::clone(&state);
        let before = policy.group(&state)?;
        let group = before.clone();
        let mut decision =
            blocking(move || host_scaling::decide(&snapshot, &policy, group, &observation)).await;
        decision.group.problems.extend(problems);
        if decision.group != before {
            // Rejected if another leader has changed the record, so only one of them calls the driver.
            let intent = document::replacement(&state, &before.key(), &decision.group)?;
            self.node.write(intent).await??;
        }
        super::propose("capacity", &*self.node, &decision.commands).await;
        let mut failures = self.add(&decision, in_service).await;
        failures.extend(call_each(&decision.remove, |id| self.remove(id)).await);
        self.record(&failures).await
    }

    fn driver(&self) -> Driver<'_> {
        match &self.provider.driver {
            HostDriver::Program(path) => Driver::Custom(Custom::Program(path)),
            HostDriver::Url(url) => Driver::Custom(Custom::Url(&url.0)),
            HostDriver::AutoScaling {
                group,
                lifecycle_hook,
            } => Driver::AutoScaling(AutoScaling {
                client: &self.aws,
                group,
                lifecycle_hook: lifecycle_hook.as_deref(),
                protects_instances: self
                    .provider
                    .policy
                    .has_termination_protection(&self.node.newest()),
            }),
        }
    }

    fn endpoints(&self) -> Vec<String> {
        self.node.servers().borrow().to_vec()
    }

    async fn list(&self) -> Result<Listing, String> {
        let policy = &self.provider.policy;
        let mut listing = match self.driver() {
            Driver::Custom(driver) => Listing::new(policy, driver.list(policy).await?),
            Driver::AutoScaling(driver) => driver.list(policy).await?,
        };
        listing.hosts = check_list(listing.hosts)?;
        Ok(listing)
    }

    /// Asks each server where it runs. Its address is not enough, because the agent on its host may use another one.
    async fn servers(&self) -> Option<BTreeSet<String>> {
        let mut locations = BTreeSet::new();
        for member in self.node.members() {
            let (id, inspect) = (member.id.to_string(), Kind::Inspect(Inspect::default()));
            let facts = self
                .hosts
                .ask(Role::Server.name(), &id, inspect, INSPECT_TIMEOUT)
                .await
                .ok()?
                .facts?;
            locations.insert(
                facts
                    .network_namespace
                    .filter(|namespace| !namespace.is_empty())
                    .or(facts.host_name)?,
            );
            if let Ok(Endpoint::Tls { host, .. }) = member.endpoint.parse::<Endpoint>() {
                locations.insert(host);
            }
        }
        Some(locations)
    }

    /// Returns the machines that could not be added, each with its error.
    async fn add(&self, decision: &Decision, in_service: usize) -> Vec<(String, String)> {
        if decision.add.is_empty() {
            return Vec::new();
        }
        let error = match self.driver() {
            Driver::AutoScaling(driver) => {
                limited(driver.grow_to(in_service + decision.group.count(&[Phase::Requested])))
                    .await
                    .err()
            }
            Driver::Custom(driver) => match self.join_token().await {
                Ok(token) => {
                    return call_each(&decision.add, |id| self.add_one(driver, id, &token)).await;
                }
                Err(error) => Some(format!("cannot create a join token: {error}")),
            },
        };
        decision
            .add
            .iter()
            .filter_map(|id| Some((id.clone(), error.clone()?)))
            .collect()
    }

    async fn add_one(&self, driver: Custom<'_>, id: String, token: &Token) -> Result<(), String> {
        let request = json!({"id": id, "token": token.to_string(), "servers": self.endpoints()});
        let result = driver.call(&self.provider.policy, "add", request).await;
        // Every viewer can read the error.
        result
            .map(drop)
            .map_err(|error| error.replace(&token.secret, "***"))
    }

    async fn remove(&self, id: String) -> Result<(), String> {
        match self.driver() {
            Driver::Custom(driver) => driver
                .call(&self.provider.policy, "remove", json!({"id": id}))
                .await
                .map(drop),
            Driver::AutoScaling(driver) => driver.remove(&id).await,
        }
    }

    /// Creates an agent token that is valid for as long as a new host may take to join.
    async fn join_token(&self) -> Result<Token, PassError> {
        let authority_digest = pki::digest(pki::authority(&self.node.newest())?)?;
        let (id, secret, at) = (id::join_token(), id::secret(), clock::now());
        let token = JoinToken {
            id: id.clone(),
            role: Role::Agent,
            secret_hash: Sha256::digest(&secret).to_vec(),
            created_at: at,
            expires_at: at.after(self.provider.policy.join_timeout),
            user: None,
            cluster: Some(self.provider.policy.cluster.clone()),
        };
        self.node
            .write(Command::CreateJoinToken { token, at })
            .await??;
        Ok(Token {
            id: id.to_string(),
            secret,
            authority_digest,
        })
    }

    async fn record(&self, failures: &[(String, String)]) -> Result<(), PassError> {
        if failures.is_empty() {
            return Ok(());
        }
        let state = self.node.read().await?;
        let (mut group, now) = (self.provider.policy.group(&state)?, clock::now());
        for (host, error) in failures {
            warn!(provider = group.provider, host, error, "the driver failed");
            host_scaling::record_failure(&mut group, host, error, now);
        }
        let command = document::replacement(&state, &group.key(), &group)?;
        Ok(self.node.write(command).await??)
    }
}

/// Makes one call for each machine, and returns the machines whose call failed, with the errors.
async fn call_each<F: Future<Output = Result<(), String>>>(
    ids: &[String],
    call: impl Fn(String) -> F,
) -> Vec<(String, String)> {
    let (slots, mut calls) = (&Semaphore::new(MAX_CONCURRENT_CALLS), Vec::new());
    for id in ids {
        let call = call(id.clone());
        calls.push(async move {
            let _slot = slots.acquire().await;
            Some((id.clone(), limited(call).await.err()?))
        });
    }
    join_all(calls).await.into_iter().flatten().collect()
}

/// Limits the duration of a call, and the length of its error.
async fn limited<T>(call: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let result = timeout(CALL_TIMEOUT, Box::pin(call)).await;
    let result =
        result.map_err(|_| format!("the driver timed out after {} s", CALL_TIMEOUT.as_secs()))?;
    result.map_err(|error| {
        error[..error.floor_char_boundary(MAX_ERROR_BYTES)]
            .trim_end_matches('.')
            .replace(char::is_control, " ")
    })
}

fn check_list(hosts: Vec<ListedHost>) -> Result<Vec<ListedHost>, String> {
    // A platform may run a few extra machines while it replaces others.
    const MAX_LISTED: usize = MAX_HOSTS + MAX_HOSTS / 10;
    if hosts.len() > MAX_LISTED {
        return Err(format!("the list has more than {MAX_LISTED} hosts"));
    }
    let is_valid = |id: &str| {
        id.len() <= MAX_ID_LENGTH
            && id.starts_with(|first: char| first.is_ascii_alphanumeric())
            && id
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
    };
    if let Some(host) = hosts.iter().find(|host| !is_valid(&host.id)) {
        return Err(format!(
            "`{:.80}` is not a host id; use up to {MAX_ID_LENGTH} letters, digits, hyphens, underscores and dots",
            host.id
        ));
    }
    Ok(hosts)
}

#[cfg(test)]
mod tests;
