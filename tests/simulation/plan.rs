//! The configuration of a run: its faults and its planted bug.

use std::time::Duration;

use crate::invariants::Name;
use crate::planted::Plant;

/// The share of the requests that a canary gets first.
pub(crate) const CANARY_PERCENT: u32 = 20;

/// From this seed on, a run has one database with a shared volume instead of the usual services.
pub(crate) const FIRST_VOLUME_SEED: u64 = 100_001;

/// From this far into the seeds of either kind, other services fill the hosts to 90 to 110 %.
pub(crate) const FULL_SEED_OFFSET: u64 = 50_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failover {
    Manual,
    Automatic,
}

/// From this seed on, the database goes through one scripted scenario.
pub(crate) const FIRST_SCENARIO_SEED: u64 = 200_001;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scenario {
    ClockStep,
    RestoreAfterFailover,
    Rename,
}

/// From this seed on, the leader's jobs release a preview, patch the hosts and delete the preview.
pub(crate) const FIRST_JOB_SEED: u64 = 300_001;

/// Which components have faults injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultScope {
    /// Only the control plane: servers, their links and leadership. Containers behave correctly, so no request may be
    /// lost.
    Servers,
    /// Load balancers and their links too.
    Balancers,
    /// Hosts, agents, containers and images too.
    Everything,
}

/// The configuration of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) trouble: FaultScope,
    /// Whether `web` is deployed as a canary.
    pub(crate) canary: bool,
    /// Whether `worker` keeps data on its host like a database, and hosts are cloned.
    pub(crate) stateful: bool,
    pub(crate) full: bool,
    /// How the database's volume fails over, if the run has one.
    pub(crate) volume: Option<Failover>,
    pub(crate) scenario: Option<Scenario>,
    /// How long faults are injected.
    pub(crate) faults: Duration,
    /// How long the cluster may take to converge afterwards.
    pub(crate) rest: Duration,
    pub(crate) plant: Plant,
    /// If set, only a violation of this invariant ends the run.
    pub(crate) only: Option<Name>,
}

impl Plan {
    /// Derives a plan from a seed.
    pub(crate) fn from_seed(seed: u64) -> Self {
        if seed >= FIRST_JOB_SEED {
            return Self {
                trouble: FaultScope::Servers,
                ..Self::from_seed(1)
            };
        }

        let has_volume = seed >= FIRST_VOLUME_SEED;
        let scenario = (seed >= FIRST_SCENARIO_SEED).then_some(match seed % 3 {
            0 => Scenario::ClockStep,
            1 => Scenario::RestoreAfterFailover,
            _ => Scenario::Rename,
        });
        let failover = if seed.is_multiple_of(2) && scenario.is_none() {
            Failover::Manual
        } else {
            Failover::Automatic
        };
        Self {
            trouble: match seed % 4 {
                _ if scenario.is_some() => FaultScope::Servers,
                _ if has_volume => FaultScope::Everything,
                0 => FaultScope::Servers,
                1 => FaultScope::Balancers,
                _ => FaultScope::Everything,
            },
            canary: seed.is_multiple_of(3),
            stateful: seed % 8 == 7,
            full: scenario.is_none() && seed % (2 * FULL_SEED_OFFSET) > FULL_SEED_OFFSET,
            volume: has_volume.then_some(failover),
            scenario,
            faults: Duration::from_secs(if has_volume { 120 } else { 30 }),
            rest: Duration::from_secs(90),
            plant: Plant::Nothing,
            only: None,
        }
    }

    /// Returns the same plan with a planted bug that `finder` must detect.
    pub(crate) fn with(self, plant: Plant, finder: Name) -> Self {
        Self {
            plant,
            only: Some(finder),
            ..self
        }
    }
}
