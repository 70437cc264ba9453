//! Turns a seed into a list of faults.

use std::ops::Range;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::history::{Time, seconds};

pub(crate) const SERVERS: Range<usize> = 0..3;
pub(crate) const AGENTS: Range<usize> = 3..6;
pub(crate) const BALANCERS: Range<usize> = 6..8;
pub(crate) const HOSTS: Range<usize> = 0..8;
/// The faults of a round start in its first third.
const ROUND: u64 = 45;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Kill,
    Pause,
    KillContainerd,
    PauseContainerd,
    PowerLoss,
    Blackout,
    Isolate,
    /// The host receives nothing, or sends nothing.
    OneWayPartition,
    /// The host reaches everything except the servers, or except one other server.
    PartialPartition,
    PacketLoss,
    ClockStep,
    SlowDisk,
    FullDisk,
    DamagedFiles,
    CrashPoint,
    ReplaceServer,
    /// An agent's host is lost for good, and a new one takes its place.
    ReplaceHost,
    CloneServer,
    RollBackServer,
    RestoreBackup,
    Upgrade,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Kill => "fault: kill a role",
            Self::Pause => "fault: pause a role",
            Self::KillContainerd => "fault: kill containerd",
            Self::PauseContainerd => "fault: pause containerd",
            Self::PowerLoss => "fault: power loss",
            Self::Blackout => "fault: power loss of all hosts",
            Self::Isolate => "fault: partition",
            Self::OneWayPartition => "fault: one-way partition",
            Self::PartialPartition => "fault: partial partition",
            Self::PacketLoss => "fault: packet loss",
            Self::ClockStep => "fault: clock step",
            Self::SlowDisk => "fault: slow disk",
            Self::FullDisk => "fault: full disk",
            Self::DamagedFiles => "fault: damaged files",
            Self::CrashPoint => "fault: crash point",
            Self::ReplaceServer => "fault: replace a server",
            Self::ReplaceHost => "fault: replace a host",
            Self::CloneServer => "fault: clone a server",
            Self::RollBackServer => "fault: roll a server back",
            Self::RestoreBackup => "fault: restore a backup",
            Self::Upgrade => "fault: upgrade",
        }
    }

    pub(crate) fn affects_network(self) -> bool {
        matches!(
            self,
            Self::Isolate | Self::OneWayPartition | Self::PartialPartition | Self::PacketLoss
        )
    }

    pub(crate) fn cuts_power(self) -> bool {
        matches!(self, Self::PowerLoss | Self::Blackout | Self::ReplaceHost)
    }

    fn restarts_a_role(self) -> bool {
        !self.affects_network()
            && !matches!(
                self,
                Self::Pause
                    | Self::KillContainerd
                    | Self::PauseContainerd
                    | Self::ClockStep
                    | Self::SlowDisk
            )
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Planned {
    pub at: Time,
    pub kind: Kind,
    pub host: usize,
    /// If the host is a server, the current leader takes its place.
    pub prefers_leader: bool,
    pub duration: Duration,
    /// Seeds the fault's own choices.
    pub seed: u64,
}

/// The kind, its possible hosts, its duration in seconds, and its weight.
type Choice = (Kind, Range<usize>, Range<u64>, u32);

/// None of these may cost a request, so some rounds have only these.
const CONTROL_FAULTS: &[Choice] = &[
    (Kind::Kill, 0..6, 1..25, 8),
    (Kind::Pause, 0..6, 2..25, 6),
    (Kind::KillContainerd, AGENTS, 1..2, 2),
    (Kind::PauseContainerd, AGENTS, 2..20, 2),
    (Kind::PowerLoss, SERVERS, 1..25, 4),
    (Kind::Isolate, SERVERS, 2..25, 2),
    (Kind::OneWayPartition, SERVERS, 2..25, 2),
    (Kind::PartialPartition, 0..6, 5..50, 4),
    (Kind::PacketLoss, SERVERS, 5..25, 2),
    (Kind::ClockStep, 0..6, 10..60, 4),
    (Kind::SlowDisk, SERVERS, 5..30, 2),
    (Kind::FullDisk, SERVERS, 5..25, 2),
    (Kind::DamagedFiles, SERVERS, 1..2, 2),
    (Kind::CrashPoint, 0..6, 60..90, 8),
    (Kind::ReplaceServer, SERVERS, 1..2, 2),
    (Kind::CloneServer, SERVERS, 10..30, 5),
    (Kind::RollBackServer, SERVERS, 3..12, 5),
];

const OTHER_FAULTS: &[Choice] = &[
    (Kind::Kill, BALANCERS, 1..15, 2),
    (Kind::Pause, BALANCERS, 2..15, 2),
    (Kind::PowerLoss, 3..8, 1..20, 6),
    // Long enough for a notification and for an automatic failover.
    (Kind::PowerLoss, AGENTS, 50..70, 6),
    (Kind::Isolate, AGENTS, 40..60, 4),
    (Kind::Blackout, 0..1, 1..5, 3),
    (Kind::Isolate, 3..8, 2..25, 3),
    (Kind::OneWayPartition, 3..8, 2..45, 4),
    (Kind::PartialPartition, BALANCERS, 5..25, 2),
    (Kind::PacketLoss, 3..8, 5..25, 3),
    (Kind::ClockStep, BALANCERS, 10..60, 1),
    (Kind::FullDisk, 3..8, 5..25, 3),
    (Kind::RestoreBackup, 0..1, 1..2, 8),
    (Kind::ReplaceHost, AGENTS, 1..2, 6),
];

/// Returns the faults of a run, in order. A longer run with the same seed starts with the same faults.
pub(crate) fn plan(seed: u64, length: Duration, restarts_roles: bool) -> Vec<Planned> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut faults = Vec::new();
    for round in 0..length.as_secs() / ROUND {
        let others = if random.random_bool(0.4) {
            &[]
        } else {
            OTHER_FAULTS
        };
        let choices = CONTROL_FAULTS.iter().chain(others);
        let choices =
            Vec::from_iter(choices.filter(|(kind, ..)| restarts_roles || !kind.restarts_a_role()));
        for _ in 0..random.random_range(2..=4) {
            let (kind, hosts, duration, _) = choices
                .choose_weighted(&mut random, |choice| choice.3)
                .expect("the weights are positive");
            faults.push(Planned {
                at: seconds(round * ROUND)
                    + Duration::from_millis(random.random_range(0..ROUND * 1000 / 3)),
                kind: *kind,
                host: random.random_range(hosts.clone()),
                prefers_leader: random.random_bool(0.5),
                duration: seconds(random.random_range(duration.clone())),
                seed: random.random(),
            });
        }
    }
    faults.sort_by_key(|fault| fault.at);
    faults
}

#[test]
fn the_seed_fixes_the_schedule() {
    let [short, long, other] = [(7, 10), (7, 20), (8, 10)]
        .map(|(seed, minutes)| plan(seed, Duration::from_mins(minutes), true));
    assert!(short.len() > 20 && long.starts_with(&short));
    assert_ne!(short, other);
}

#[test]
fn a_soak_run_restarts_no_role() {
    let faults = plan(1, Duration::from_hours(2), false);
    assert!(faults.len() > 300 && faults.iter().all(|fault| !fault.kind.restarts_a_role()));
}
