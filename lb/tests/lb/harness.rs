//! Starts a load balancer with its test fixtures, and waits on conditions instead of sleeping.

mod backend;
mod client;
mod control_plane;
pub(crate) mod frames;
pub(crate) mod http2;
mod load;
mod tls;

use std::net::SocketAddr;
use std::time::Duration;

use roadstead_lb::{Config, LbError, Source, run_observed};
use roadstead_proto::lb;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) use backend::{Backend, body_of, request, text};
pub(crate) use client::{Answer, Connection, get};
pub(crate) use control_plane::FakeControlPlane;
pub(crate) use http2::Http2;
pub(crate) use load::Load;
pub(crate) use tls::{Authority, TlsClient, acceptor, certificate, https};

/// Conditions normally hold within a second. The margin is for slow machines.
const DEADLINE: Duration = Duration::from_secs(20);

/// For a timeout that a test waits for, but that its other steps must not reach. A busy machine stalls a thread for less than this.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_millis(1500);

/// Awaits `future`, and panics after `DEADLINE`.
pub(crate) async fn within<F: Future>(future: F) -> F::Output {
    tokio::time::timeout(DEADLINE, future)
        .await
        .expect("what the test waits for must come")
}

/// A load balancer, its control plane and its data directory.
pub(crate) struct Lb {
    pub(crate) control_plane: FakeControlPlane,
    pub(crate) address: SocketAddr,
    pub(crate) data_dir: TempDir,
    pub(crate) reports: watch::Receiver<lb::NodeReport>,
    pub(crate) stop: CancellationToken,
    pub(crate) task: JoinHandle<Result<(), LbError>>,
    table: lb::Table,
}

impl Lb {
    /// Starts a load balancer with one listener and the target group `web`, and waits until it listens.
    pub(crate) async fn start(targets: &[lb::Target]) -> Self {
        Self::start_with(targets, |_config| {}).await
    }

    pub(crate) async fn start_with(
        targets: &[lb::Target],
        change: impl FnOnce(&mut Config),
    ) -> Self {
        let data_dir = tempfile::tempdir().unwrap();
        let control_plane = FakeControlPlane::start(data_dir.path());
        let address = free_address();
        let mut config = config(data_dir.path());
        change(&mut config);
        let table = table(address.port(), targets);
        control_plane.send(table.clone());
        let (reports, stop, task) = spawn(config, control_plane.source());
        let mut lb = Self {
            control_plane,
            address,
            data_dir,
            reports,
            stop,
            task,
            table,
        };
        lb.until(|report| report.table_revision == 1).await;
        lb
    }

    /// Sends the next table; returns its revision.
    pub(crate) fn change(&mut self, change: impl FnOnce(&mut lb::Table)) -> u64 {
        change(&mut self.table);
        self.table.revision += 1;
        self.control_plane.send(self.table.clone());
        self.table.revision
    }

    /// Sends only the group `web`, with these targets. Returns the revision.
    pub(crate) fn send_changes(&mut self, targets: &[lb::Target]) -> u64 {
        self.table.target_groups[0].targets = targets.to_vec();
        self.table.revision += 1;
        self.control_plane.send(lb::Table {
            revision: self.table.revision,
            base_revision: self.table.revision - 1,
            control_plane_id: self.table.control_plane_id.clone(),
            target_groups: vec![self.table.target_groups[0].clone()],
            ..lb::Table::default()
        });
        self.table.revision
    }

    /// Sends only these listeners and groups. Returns the revision.
    pub(crate) fn send_routes(
        &mut self,
        listeners: Vec<lb::Listener>,
        target_groups: Vec<lb::TargetGroup>,
    ) -> u64 {
        self.table.revision += 1;
        self.control_plane.send(lb::Table {
            revision: self.table.revision,
            base_revision: self.table.revision - 1,
            control_plane_id: self.table.control_plane_id.clone(),
            listeners,
            target_groups,
            ..lb::Table::default()
        });
        self.table.revision
    }

    /// Replaces the targets of `web` and waits until the table is applied.
    pub(crate) async fn retarget(&mut self, targets: &[lb::Target]) {
        let revision = self.change(|table| table.target_groups[0].targets = targets.to_vec());
        self.until(|report| report.table_revision >= revision).await;
    }

    /// Installs a fixed 200 response for all requests and waits until the table is applied.
    pub(crate) async fn answer_itself(&mut self) {
        let response = lb::FixedResponse {
            status_code: 200,
            ..lb::FixedResponse::default()
        };
        let only = lb::Rule {
            fixed_response: Some(response),
            ..lb::Rule::default()
        };
        let revision = self.change(|table| table.listeners[0].rules = vec![only]);
        self.until(|report| report.table_revision == revision).await;
    }

    /// Waits until the control plane receives a report that satisfies `condition`.
    pub(crate) async fn until(
        &mut self,
        condition: impl Fn(&lb::NodeReport) -> bool,
    ) -> lb::NodeReport {
        let mut reports = self.control_plane.reports();
        within(reports.wait_for(condition)).await.unwrap().clone()
    }

    pub(crate) async fn until_state(&mut self, target: &str, state: &str) -> lb::TargetReport {
        let is_it = |report: &lb::TargetReport| report.target_id == target && report.state == state;
        let report = self.until(|report| report.targets.iter().any(is_it)).await;
        report.targets.into_iter().find(is_it).unwrap()
    }

    /// Waits until the counts of deployment `d1` are these: served, retried, failed, cut.
    pub(crate) async fn until_counts(&mut self, expected: [u64; 4]) {
        let counts = |report: &lb::NodeReport| {
            let found = report
                .counts
                .iter()
                .find(|counts| counts.deployment == "d1");
            found.map(|counts| [counts.served, counts.retried, counts.failed, counts.cut])
        };
        let mut reports = self.control_plane.reports();
        let waited = reports.wait_for(|report| counts(report) == Some(expected));
        let waited = tokio::time::timeout(DEADLINE, waited).await.is_ok();
        assert!(
            waited,
            "{expected:?} are expected, {:?} are there",
            counts(&reports.borrow())
        );
    }

    /// Changes the table and waits until it is applied.
    pub(crate) async fn apply(&mut self, change: impl FnOnce(&mut lb::Table)) {
        let revision = self.change(change);
        self.until(|report| report.table_revision == revision).await;
    }

    /// Sends a GET request on a new connection. `headers` must include the host.
    pub(crate) async fn get_with(&self, target: &str, headers: &[&str]) -> Answer {
        let mut connection = self.connect().await;
        connection
            .send(format!(
                "GET {target} HTTP/1.1\r\n{}\r\n\r\n",
                headers.join("\r\n")
            ))
            .await;
        connection.answer().await
    }

    pub(crate) async fn connect(&self) -> Connection {
        Connection::open(self.address).await
    }
}

pub(crate) fn spawn(
    config: Config,
    source: Source,
) -> (
    watch::Receiver<lb::NodeReport>,
    CancellationToken,
    JoinHandle<Result<(), LbError>>,
) {
    let reports = watch::Sender::default();
    let seen = reports.subscribe();
    let stop = CancellationToken::new();
    let task = tokio::spawn(run_observed(config, source, reports, stop.clone()));
    (seen, stop, task)
}

pub(crate) fn config(data_dir: &std::path::Path) -> Config {
    Config {
        data_dir: data_dir.join("lb"),
        bind: [127, 0, 0, 1].into(),
        workers: 2,
        // Park almost immediately, so that every test with two requests also covers parking.
        park_after: Duration::from_millis(1),
        // On a busy machine, even a target that closes at once can take longer than the default.
        crash_suspect_after: DEADLINE,
        ..Config::default()
    }
}

/// Returns an unused address. The port is below the ephemeral range, so that an outgoing connection cannot take it
/// while a load balancer restarts. No other test gets it until this test's thread ends, even if nothing listens on it.
pub(crate) fn free_address() -> SocketAddr {
    use std::cell::RefCell;
    use std::os::linux::net::SocketAddrExt as _;
    use std::os::unix::net::{SocketAddr as UnixAddress, UnixDatagram};

    thread_local! {
        /// Abstract Unix sockets, which serve as locks between the tests' processes.
        static CLAIMS: RefCell<Vec<UnixDatagram>> = const { RefCell::new(Vec::new()) };
    }

    loop {
        let port = rand::random_range(20_000..32_000);
        let name = UnixAddress::from_abstract_name(format!("roadstead-test-port-{port}")).unwrap();
        if let Ok(claim) = UnixDatagram::bind_addr(&name)
            && let Ok(socket) = std::net::TcpListener::bind(("127.0.0.1", port))
        {
            CLAIMS.with_borrow_mut(|claims| claims.push(claim));
            return socket.local_addr().unwrap();
        }
    }
}

pub(crate) fn target(id: &str, address: SocketAddr) -> lb::Target {
    lb::Target {
        target_id: id.to_owned(),
        address: address.ip().to_string(),
        port: address.port().into(),
        ..lb::Target::default()
    }
}

/// Returns a copy of `target` that is draining, with a deadline `delay` from now.
pub(crate) fn draining(target: &lb::Target, delay: Duration) -> lb::Target {
    let deadline = std::time::SystemTime::now() + delay;
    let since = deadline.duration_since(std::time::UNIX_EPOCH).unwrap();
    lb::Target {
        draining: true,
        drain_deadline: i64::try_from(since.as_millis()).unwrap(),
        ..target.clone()
    }
}

pub(crate) fn group(name: &str, targets: &[lb::Target]) -> lb::TargetGroup {
    lb::TargetGroup {
        target_group_arn: name.to_owned(),
        health_check: None,
        deployment: "d1".to_owned(),
        targets: targets.to_vec(),
        ..lb::TargetGroup::default()
    }
}

pub(crate) fn rule(hosts: &[&str], paths: &[&str], forward: &[(&str, u32)]) -> lb::Rule {
    let strings = |texts: &[&str]| texts.iter().map(ToString::to_string).collect();
    let forward = forward
        .iter()
        .map(|(group, weight)| lb::WeightedTargetGroup {
            target_group_arn: (*group).to_owned(),
            weight: *weight,
        });
    lb::Rule {
        host_patterns: strings(hosts),
        path_patterns: strings(paths),
        forward: forward.collect(),
        ..lb::Rule::default()
    }
}

pub(crate) fn listener(port: u16) -> lb::Listener {
    lb::Listener {
        listener_arn: format!("listener/{port}"),
        port: port.into(),
        protocol: "HTTP".to_owned(),
        rules: vec![rule(&[], &[], &[("web", 1)])],
        ..lb::Listener::default()
    }
}

pub(crate) fn table(port: u16, targets: &[lb::Target]) -> lb::Table {
    lb::Table {
        revision: 1,
        control_plane_id: "cp".to_owned(),
        listeners: vec![listener(port)],
        target_groups: vec![group("web", targets)],
        ..lb::Table::default()
    }
}
