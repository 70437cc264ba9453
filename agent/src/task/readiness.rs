//! Decides when a task without a health check is ready, from the ports that it listens on. See docs/design/0043.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use roadstead_client::proto::agent::{self, ExpectedPorts};
use serde::{Deserialize, Serialize};

use super::health::Probe;
use super::{NetworkMode, Now, Protocol, Task};

/// For declared ports that no earlier task has opened.
const NEW_PORT_WAIT: Duration = Duration::from_secs(30);
/// For an undeclared port, if the task listens on others. The new revision may have dropped it.
const UNDECLARED_PORT_WAIT: Duration = Duration::from_mins(2);
/// For all other ports, unless the service is strict.
const MAX_WAIT: Duration = Duration::from_mins(5);
/// A ready task is checked until this age, to learn the ports that its successor must open.
const LEARNING_TIME: Duration = Duration::from_mins(10);
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE_WHILE_WAITING: Duration = Duration::from_secs(2);
const MAX_PAUSE_WHILE_SILENT: Duration = Duration::from_secs(10);
/// From here on, the kernel may have chosen the port.
const FIRST_EPHEMERAL_PORT: u16 = 32768;
const MAX_REPORTED_PORTS: usize = 32;

pub(crate) type Ports = BTreeSet<(Protocol, u16)>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Readiness {
    served: Ports,
    declared: Ports,
    is_strict: bool,
    /// `None` before the first check.
    open: Option<Ports>,
    /// Empty once the task is ready.
    awaited: Ports,
    #[serde(skip)]
    next_check: NextCheck,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum NextCheck {
    #[default]
    First,
    At(Instant),
    Never,
}

impl Readiness {
    pub(super) fn from_proto(expected: &ExpectedPorts) -> Self {
        let convert = |port: &agent::Port| {
            let protocol = if port.udp {
                Protocol::Udp
            } else {
                Protocol::Tcp
            };
            Some((protocol, u16::try_from(port.number).ok()?))
        };
        let [served, declared] = [&expected.served, &expected.declared]
            .map(|ports| Ports::from_iter(ports.iter().filter_map(convert)));
        Self {
            awaited: &served | &declared,
            served,
            declared,
            is_strict: expected.is_strict,
            ..Self::default()
        }
    }

    /// Returns `None` while there is nothing to report.
    pub(crate) fn report(&self) -> Option<agent::PortReport> {
        let convert = |(protocol, number): &(Protocol, u16)| agent::Port {
            number: (*number).into(),
            udp: *protocol == Protocol::Udp,
        };
        let is_known = self
            .open
            .as_ref()
            .is_some_and(|open| !open.is_empty() || !self.declared.is_empty());
        (is_known || !self.awaited.is_empty()).then(|| agent::PortReport {
            open: self.open.iter().flatten().map(convert).collect(),
            awaited: self.awaited.iter().map(convert).collect(),
        })
    }

    /// Applies a check of a task of this age. Returns whether the report has changed.
    fn observe(&mut self, mut open: Ports, age: Duration, now: Instant) -> bool {
        // Such a UDP socket belongs to a client.
        open.retain(|port| port.0 == Protocol::Tcp || !self.may_be_random(port));
        let before = self.report();
        if !self.awaited.is_empty() {
            self.awaited = self.missing(&open, age);
        }

        let pause = match (self.awaited.is_empty(), open.is_empty()) {
            (false, _) => (age / 4).min(MAX_PAUSE_WHILE_WAITING),
            (true, true) => (age / 2).min(MAX_PAUSE_WHILE_SILENT),
            (true, false) => age,
        };
        self.next_check = if self.awaited.is_empty() && age >= LEARNING_TIME {
            NextCheck::Never
        } else {
            NextCheck::At(now + pause.max(MIN_PAUSE))
        };
        self.open = Some(open.into_iter().take(MAX_REPORTED_PORTS).collect());
        before != self.report()
    }

    /// Returns the ports that are still worth waiting for.
    fn missing(&self, open: &Ports, age: Duration) -> Ports {
        if self.served.is_empty() {
            let waits = open.is_disjoint(&self.declared) && age < NEW_PORT_WAIT;
            return if waits {
                self.declared.clone()
            } else {
                Ports::new()
            };
        }

        // One random port stands for another.
        let has_random_port = open.iter().any(|port| self.may_be_random(port));
        let mut missing = &self.served - open;
        missing.retain(|port| !(has_random_port && self.may_be_random(port)));

        missing.retain(|port| {
            let is_server_port = port.0 == Protocol::Tcp && !self.may_be_random(port);
            if self.declared.contains(port) || (open.is_empty() && is_server_port) {
                self.is_strict || age < MAX_WAIT
            } else {
                age < UNDECLARED_PORT_WAIT
            }
        });
        missing
    }

    fn may_be_random(&self, port: &(Protocol, u16)) -> bool {
        port.1 >= FIRST_EPHEMERAL_PORT && !self.declared.contains(port)
    }
}

impl Task {
    /// Returns the task's readiness, unless a health check decides it or the task's sockets cannot be told from the host's.
    pub(crate) fn port_readiness(&self) -> Option<&Readiness> {
        let readiness = self
            .readiness
            .as_ref()
            .filter(|_| self.times.started_at != 0)?;
        let essential = self
            .containers
            .iter()
            .filter(|container| container.essential());
        let has_check = essential
            .filter_map(super::Container::check)
            .any(|check| check.probe != Probe::Running);
        (!has_check && self.has_own_network()).then_some(readiness)
    }

    pub(crate) fn has_own_network(&self) -> bool {
        matches!(
            self.definition.network_mode,
            NetworkMode::Awsvpc | NetworkMode::Bridge
        )
    }

    /// Returns whether the task has yet to open a port that its predecessor served.
    pub(crate) fn awaits_ports(&self) -> bool {
        self.port_readiness()
            .is_some_and(|readiness| !readiness.awaited.is_disjoint(&readiness.served))
    }

    pub(crate) fn next_readiness_check(&self, now: Now) -> Option<Instant> {
        let due = match self.readiness.as_ref()?.next_check {
            NextCheck::First => now.monotonic + MIN_PAUSE.saturating_sub(self.age(now)),
            NextCheck::At(due) => due,
            NextCheck::Never => return None,
        };
        self.port_readiness().map(|_| due)
    }

    /// Returns whether the task's record has changed.
    pub(crate) fn observe_ports(&mut self, open: Ports, now: Now) -> bool {
        let age = self.age(now);
        self.readiness
            .as_mut()
            .is_some_and(|readiness| readiness.observe(open, age, now.monotonic))
    }

    fn age(&self, now: Now) -> Duration {
        Duration::from_millis(now.wall.abs_diff(self.times.started_at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the age in seconds at which a task with these open ports is ready.
    fn ready_after(served: &[u32], declared: &[u32], open: &[u16], is_strict: bool) -> Option<u64> {
        let ports = |numbers: &[u32]| {
            Vec::from_iter(
                numbers
                    .iter()
                    .map(|&number| agent::Port { number, udp: false }),
            )
        };
        let mut readiness = Readiness::from_proto(&ExpectedPorts {
            served: ports(served),
            declared: ports(declared),
            is_strict,
        });
        (0..1000).find(|age| {
            let open = open.iter().map(|port| (Protocol::Tcp, *port)).collect();
            readiness.observe(open, Duration::from_secs(*age), Instant::now());
            readiness.awaited.is_empty()
        })
    }

    #[test]
    fn a_task_is_ready_when_it_serves_its_predecessors_ports() {
        assert_eq!(ready_after(&[], &[], &[], true), Some(0));
        assert_eq!(ready_after(&[80, 81], &[], &[80, 81], true), Some(0));
        assert_eq!(ready_after(&[80, 40001], &[], &[80, 40002], true), Some(0));
        assert_eq!(ready_after(&[80], &[], &[], true), None);
        assert_eq!(ready_after(&[80, 81], &[80], &[81], true), None);
        assert_eq!(ready_after(&[50051], &[50051], &[40002], true), None);
    }

    #[test]
    fn a_port_that_may_never_open_blocks_nothing() {
        assert_eq!(ready_after(&[80], &[80, 9229], &[80], true), Some(0));
        assert_eq!(ready_after(&[], &[80, 9229], &[80], true), Some(0));
        assert_eq!(ready_after(&[], &[9229], &[], true), Some(30));
        assert_eq!(ready_after(&[80], &[], &[81], true), Some(120));
        assert_eq!(ready_after(&[40001], &[], &[], true), Some(120));
        assert_eq!(ready_after(&[80], &[80], &[], false), Some(300));
    }
}
