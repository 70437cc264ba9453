//! What all cores share about one target: whether a request may go there, how many are there, and its health.
//!
//! The drain handshake relies on `gate`, where a core counts its request and sees the draining mark in one step.

mod gate;
mod performance;
mod ticket;

use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{info, warn};

use crate::health::{Health, HealthCheck, Outcome, State};
use crate::protocol::{Protocol, Transport};
use crate::proxy_protocol::ProxyProtocol;
use crate::tls::Connector;
use crate::traffic::{CountedAnswer, Traffic};
use crate::upstream::{Http2Pool, Pool};
use crate::waiting::Room;
use gate::{Gate, REQUESTS};
use performance::Performance;
pub(crate) use performance::Start;
pub(crate) use ticket::Ticket;

/// One target, for as long as a table names it or a request is there.
pub(crate) struct Target {
    address: SocketAddr,
    /// Stands for it in cookies: the same on every load balancer, and meaningless to clients.
    mark: String,
    gate: Gate,
    /// Equals `health.state`, for the cores to read without a lock.
    state: AtomicU8,
    health: Mutex<Health>,
    /// The result of the last probe, and how long it took.
    probed: Mutex<Option<(Outcome, Duration)>>,
    /// The most requests that it gets at once.
    most_requests: AtomicU64,
    /// It is in the load balancer's own zone.
    near: AtomicBool,
    group_context: GroupContext,
    traffic: Traffic,
    /// The counts of its deployment in its group. A rollback hands running targets to another deployment.
    deployment: ArcSwapOption<Traffic>,
    /// Set if the target speaks TLS.
    connector: Option<Connector>,
    pool: Pool,
    http2_pool: Http2Pool,
    performance: Performance,
}

/// What the targets of a group have in common.
#[derive(Debug, Clone)]
pub(crate) struct GroupContext {
    /// ARN of its group.
    pub(crate) group: Arc<str>,
    /// What the targets speak.
    pub(crate) protocol: Protocol,
    /// Whether they speak it over TLS.
    pub(crate) transport: Transport,
    /// How they are told the client's address of a connection that is passed on as it is.
    pub(crate) proxy_protocol: Option<ProxyProtocol>,
    /// Wakes the control loop when something is to be reported.
    pub(crate) changed: Arc<Notify>,
    /// Where requests wait for a target of its group.
    pub(crate) room: Arc<Room>,
    /// The counts of the group.
    pub(crate) traffic: Arc<Traffic>,
    /// How many unused connections each worker keeps for each target.
    pub(crate) pool_size: usize,
}

impl Target {
    pub(crate) fn new(
        address: SocketAddr,
        mark: String,
        health: Health,
        start: Start,
        group_context: GroupContext,
    ) -> Self {
        let workers = group_context.traffic.workers();
        Self {
            address,
            mark,
            gate: Gate::new(),
            state: AtomicU8::new(health.state() as u8),
            health: Mutex::new(health),
            probed: Mutex::default(),
            most_requests: AtomicU64::new(REQUESTS),
            near: AtomicBool::new(true),
            connector: (group_context.transport == Transport::Tls)
                .then(|| Connector::new(group_context.protocol)),
            pool: Pool::new(workers, group_context.pool_size),
            traffic: Traffic::new(workers),
            deployment: ArcSwapOption::empty(),
            group_context,
            http2_pool: Http2Pool::new(workers),
            performance: Performance::new(start),
        }
    }

    /// Returns the ARN of its group.
    pub(crate) fn group(&self) -> &Arc<str> {
        &self.group_context.group
    }

    pub(crate) fn traffic(&self) -> &Traffic {
        &self.traffic
    }

    /// Counts one of its answers, for itself, its group and its deployment.
    pub(crate) fn has_answered(&self, worker: usize, answer: CountedAnswer) {
        for traffic in [&self.traffic, self.group_context.traffic.as_ref()] {
            traffic.answered(worker, answer);
        }
        if let Some(deployment) = &*self.deployment.load() {
            deployment.answered(worker, answer);
        }
    }

    /// Counts the load balancer's error response to a request that failed here, for its group and its deployment.
    pub(crate) fn count_gateway_error(&self, worker: usize) {
        self.group_context.traffic.gateway_error(worker);
        if let Some(deployment) = &*self.deployment.load() {
            deployment.gateway_error(worker);
        }
    }

    /// Says where the answers of its deployment are counted from now on.
    pub(crate) fn set_deployment(&self, traffic: Arc<Traffic>) {
        self.deployment.store(Some(traffic));
    }

    /// Sets the most requests that it gets at once; `None` for any number.
    pub(crate) fn set_most_requests(&self, most: Option<NonZeroU32>) {
        let most = most.map_or(REQUESTS, |most| most.get().into());
        self.most_requests.store(most, Release);
    }

    /// Says whether it is in the load balancer's own zone.
    pub(crate) fn set_near(&self, near: bool) {
        self.near.store(near, Release);
    }

    pub(crate) fn is_near(&self) -> bool {
        self.near.load(Acquire)
    }

    /// Returns whether it has as many requests as it gets at once.
    pub(crate) fn is_full(&self) -> bool {
        self.requests() >= self.most_requests.load(Acquire)
    }

    pub(crate) fn mark(&self) -> &str {
        &self.mark
    }

    /// Returns its share of requests, from 1 to `FULL_WEIGHT`; it is less than full during a slow start.
    pub(crate) fn weight(&self, now: Instant, slow_start: Duration) -> u32 {
        self.performance.weight(now, slow_start)
    }

    /// Returns whether requests have failed there one after the other: it gets none for a while, unless the others are no better.
    pub(crate) fn is_ejected(&self, now: Instant) -> bool {
        self.performance.is_ejected(now)
    }

    /// A request was not answered there.
    fn has_failed(&self) {
        let now = Instant::now();
        if self.performance.failed(now) {
            let pause = self.performance.ejected_for(now).unwrap_or_default();
            warn!(
                target = %self.address,
                group = %self.group_context.group,
                seconds = pause.as_secs(),
                "ejected: requests fail there one after the other; it gets none for a while, unless the others are no better"
            );
        }
    }

    /// A request was answered there to the end.
    fn has_served(&self) {
        if self.performance.answered() {
            info!(target = %self.address, group = %self.group_context.group, "no longer ejected: it answers again");
        }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn protocol(&self) -> Protocol {
        self.group_context.protocol
    }

    pub(crate) fn transport(&self) -> Transport {
        self.group_context.transport
    }

    /// Returns what makes its TLS handshakes, if it speaks TLS.
    pub(crate) fn connector(&self) -> Option<&Connector> {
        self.connector.as_ref()
    }

    pub(crate) fn proxy_protocol(&self) -> Option<ProxyProtocol> {
        self.group_context.proxy_protocol
    }

    /// Counts a connection that is passed on to it as it is.
    pub(crate) fn has_a_connection(&self, worker: usize) {
        for traffic in [&self.traffic, self.group_context.traffic.as_ref()] {
            traffic.connected(worker);
        }
    }

    /// Returns the connections to this target, if it speaks HTTP/2.
    pub(crate) fn http2_pool(&self) -> &Http2Pool {
        &self.http2_pool
    }

    /// Returns the unused connections to this target, if it speaks HTTP/1.1.
    pub(crate) fn pool(&self) -> &Pool {
        &self.pool
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.state.load(Acquire) == State::Healthy as u8
    }

    pub(crate) fn health(&self) -> Health {
        self.health.lock().clone()
    }

    /// Returns the result of the last probe, such as `200 in 1.3 ms`, and whether the target is ejected; nothing before the first probe.
    pub(crate) fn last_probe(&self, now: Instant) -> String {
        let probed = *self.probed.lock();
        let mut text = probed.map_or_else(String::new, |(outcome, took)| {
            format!("{outcome} in {:.1} ms", took.as_secs_f64() * 1000.0)
        });
        if let Some(left) = self.performance.ejected_for(now) {
            let seconds = left.as_millis().div_ceil(1000);
            text.push_str(&format!("; requests fail: ejected for {seconds} s"));
        }
        text
    }

    /// Takes in the outcome of a probe; returns the pause before the next one.
    pub(crate) fn observe(
        &self,
        outcome: Outcome,
        took: Duration,
        now: Instant,
        check: &HealthCheck,
    ) -> Duration {
        *self.probed.lock() = Some((outcome, took));
        let mut health = self.health.lock();
        let after = health.after(outcome, now, check);
        let turned = after.reason() != health.reason();
        if after.state() == State::Healthy && health.state() != State::Healthy {
            self.performance.became_healthy(now);
        }
        *health = after;
        self.state.store(health.state() as u8, Release);
        if turned {
            self.group_context.changed.notify_one();
            self.group_context.room.call_all();
        }
        if health.state() == State::Initial && !self.group_context.room.is_empty() {
            // Requests are waiting for this target to start.
            return crate::health::FIRST_PAUSE;
        }
        health.pause(check)
    }

    /// Forgets what is known of the target's health, because its group is checked differently now.
    pub(crate) fn reset_health(&self, health: Health) {
        let mut current = self.health.lock();
        *current = health;
        self.state.store(current.state() as u8, Release);
    }

    /// Lets no further request begin, and closes the unused connections.
    pub(crate) fn drain(&self) {
        self.gate.drain();
        // After the mark is set: a core that gives a connection back looks at the mark under the pool's lock.
        self.pool.clear();
        self.http2_pool.clear();
    }

    /// Tells every request that is still there to end now. The caller must ring the alarm.
    pub(crate) fn cut(&self) {
        self.gate.cut();
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.gate.is_draining()
    }

    pub(crate) fn is_cut(&self) -> bool {
        self.gate.is_cut()
    }

    /// Returns how many requests are with this target, or on their way to it.
    pub(crate) fn requests(&self) -> u64 {
        self.gate.requests()
    }

    fn begin(&self) -> bool {
        self.gate.begin(self.most_requests.load(Acquire))
    }

    fn end(&self) {
        if self.gate.end() {
            self.group_context.changed.notify_one();
        }
        self.group_context.room.call_one();
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Target")
            .field("address", &self.address)
            .field("requests", &self.requests())
            .field("draining", &self.is_draining())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
