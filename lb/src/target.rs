//! Per-target state shared by all workers: eligibility, in-flight request count and health.
//!
//! The drain handshake relies on `gate`, which counts a request and checks the draining flag in one atomic step.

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

use crate::counts::Counts;
use crate::health::{Health, HealthCheck, Outcome, State};
use crate::protocol::{Protocol, Transport};
use crate::proxy_protocol::ProxyProtocol;
use crate::tls::Connector;
use crate::traffic::{CountedAnswer, Traffic};
use crate::upstream::{Http2Pool, Pool};
use crate::waiting::WaitQueue;
use gate::{Gate, REQUESTS};
use performance::Performance;
pub(crate) use performance::Start;
pub(crate) use ticket::Ticket;

/// A target, kept alive by the tables that list it and by its in-flight requests.
pub(crate) struct Target {
    address: SocketAddr,
    /// The target's opaque ID in cookies, identical on every load balancer.
    mark: String,
    gate: Gate,
    /// How many of its requests are upgraded connections or event streams, which may never end by themselves.
    streams: AtomicU64,
    /// It has drained and left the table, so its task is being stopped.
    is_released: AtomicBool,
    /// The receipt of the deployment that drains it. Its requests may have begun during an earlier one.
    drain_counts: ArcSwapOption<Counts>,
    /// Equals `health.state`, for the cores to read without a lock.
    state: AtomicU8,
    health: Mutex<Health>,
    /// The result of the last probe, and how long it took.
    probed: Mutex<Option<(Outcome, Duration)>>,
    /// The limit on concurrent requests.
    most_requests: AtomicU64,
    /// Whether the target is in the load balancer's zone.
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

/// Settings and state shared by the targets of a group.
#[derive(Debug, Clone)]
pub(crate) struct GroupContext {
    /// ARN of its group.
    pub(crate) group: Arc<str>,
    pub(crate) protocol: Protocol,
    pub(crate) transport: Transport,
    /// The PROXY protocol version, if any, sent on relayed TCP connections.
    pub(crate) proxy_protocol: Option<ProxyProtocol>,
    /// Wakes the control loop when something is to be reported.
    pub(crate) changed: Arc<Notify>,
    /// Where requests wait for a target of its group.
    pub(crate) room: Arc<WaitQueue>,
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
            streams: AtomicU64::new(0),
            is_released: AtomicBool::new(false),
            drain_counts: ArcSwapOption::empty(),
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

    /// Counts a response for the target, its group and its deployment.
    pub(crate) fn has_answered(&self, worker: usize, answer: CountedAnswer, is_maintenance: bool) {
        for traffic in [&self.traffic, self.group_context.traffic.as_ref()] {
            traffic.answered(worker, answer);
        }
        if !is_maintenance && let Some(deployment) = &*self.deployment.load() {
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

    /// Sets the deployment counters for future responses.
    pub(crate) fn set_deployment(&self, traffic: Arc<Traffic>) {
        self.deployment.store(Some(traffic));
    }

    /// Sets the limit on concurrent requests. `None` means unlimited.
    pub(crate) fn set_most_requests(&self, max: Option<NonZeroU32>) {
        let max = max.map_or(REQUESTS, |max| max.get().into());
        self.most_requests.store(max, Release);
    }

    /// Sets whether the target is in the load balancer's zone.
    pub(crate) fn set_near(&self, near: bool) {
        self.near.store(near, Release);
    }

    pub(crate) fn is_near(&self) -> bool {
        self.near.load(Acquire)
    }

    /// Returns whether the target is at its concurrency limit.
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

    /// Returns whether the target is temporarily ejected after consecutive failures. It then gets requests only if no
    /// better target exists.
    pub(crate) fn is_ejected(&self, now: Instant) -> bool {
        self.performance.is_ejected(now)
    }

    /// Records a failed request, which may eject the target.
    fn has_failed(&self) {
        let now = Instant::now();
        if self.performance.failed(now) {
            let pause = self.performance.ejected_for(now).unwrap_or_default();
            warn!(
                target = %self.address,
                group = %self.group_context.group,
                seconds = pause.as_secs(),
                "ejected: requests failed or could not connect; the target gets no requests for a while, unless the other targets are also failing"
            );
        }
    }

    /// Ejects the target without waiting for more failures.
    pub(crate) fn eject(&self) {
        self.performance.expect_failure();
        self.has_failed();
    }

    /// Records a complete response.
    fn record_success(&self) {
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

    /// Returns the TLS connector, if the target uses TLS.
    pub(crate) fn connector(&self) -> Option<&Connector> {
        self.connector.as_ref()
    }

    pub(crate) fn proxy_protocol(&self) -> Option<ProxyProtocol> {
        self.group_context.proxy_protocol
    }

    /// Counts a connection relayed to this target.
    pub(crate) fn count_relayed_connection(&self, worker: usize) {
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

    /// Records a probe outcome and returns the delay before the next probe.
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

    /// Resets the health state after the group's health check has changed.
    pub(crate) fn reset_health(&self, health: Health) {
        let mut current = self.health.lock();
        *current = health;
        self.state.store(current.state() as u8, Release);
    }

    /// Stops new requests and closes idle connections.
    pub(crate) fn drain(&self) {
        self.gate.drain();
        // Clear only after setting the flag, which a worker checks under the pool's lock when returning a connection.
        self.pool.clear();
        self.http2_pool.clear();
    }

    pub(crate) fn set_drain_counts(&self, counts: Option<Arc<Counts>>) {
        self.drain_counts.store(counts);
    }

    pub(crate) fn release(&self) {
        self.is_released.store(true, Release);
    }

    /// Returns the number of in-flight requests that will end by themselves.
    pub(crate) fn finite_requests(&self) -> u64 {
        // A stream leaves this count before the other, so the result is never too low for long.
        self.requests().saturating_sub(self.streams.load(Acquire))
    }

    /// Aborts all in-flight requests. The caller must ring the alarm.
    pub(crate) fn cut(&self) {
        self.gate.cut();
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.gate.is_draining()
    }

    pub(crate) fn is_cut(&self) -> bool {
        self.gate.is_cut()
    }

    /// Returns the number of in-flight requests, including those still connecting.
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
