//! Tracks resting services, which passes can skip because they have not changed and are not waiting for anything.
//!
//! A sweep still visits each service that has or wants tasks every ten seconds. It finds new capacity for rebalancing, and guards against
//! missed wake-ups. Each service has its own offset in the sweep, so no single pass visits them all. Other services cost nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use imbl::ordmap::DiffItem;

use super::Rest;
use crate::id::ServiceId;
use crate::state::container_instance::ContainerInstance;
use crate::state::diff;
use crate::state::keys::ServiceKey;
use crate::state::service::Service;
use crate::{ClusterState, Timestamp};

const SWEEP_MILLISECONDS: i64 = 10_000;

/// The set of resting services, kept between passes.
#[derive(Debug, Default)]
pub struct Resting {
    seen: ClusterState,
    swept: Timestamp,
    awake: BTreeSet<ServiceId>,
    /// The resting services that wake without a change.
    sleepers: BTreeMap<ServiceId, Sleeper>,
}

#[derive(Debug)]
struct Sleeper {
    /// When to wake the service. `None` waits for a change or a sweep.
    until: Option<Timestamp>,
    /// The service's offset in each sweep, in milliseconds.
    moment: i64,
}

impl Rest {
    /// Caps the rest at `end`.
    #[must_use]
    pub(super) fn at_most_until(self, end: Option<Timestamp>) -> Self {
        end.map_or(self, |end| self.min(Self::Until(end)))
    }
}

impl Resting {
    /// Starts a pass by waking services that have changed or reached their wake-up time.
    pub fn wake(&mut self, state: &ClusterState, now: Timestamp) {
        for service in changed_services(&self.seen, state) {
            self.sleepers.remove(&service);
            self.awake.insert(service);
        }
        self.wake_if(|sleeper| sleeper.until.is_some_and(|until| until <= now));
        self.awake.retain(|id| state.services.contains_key(id));
        self.seen = state.clone();
    }

    /// Wakes services whose sweep offset has passed since the last call.
    pub fn sweep(&mut self, now: Timestamp) {
        let since = std::mem::replace(&mut self.swept, now);
        self.wake_if(|sleeper| {
            (sleeper.moment - since.0).rem_euclid(SWEEP_MILLISECONDS) < now.0 - since.0
        });
    }

    fn wake_if(&mut self, is_due: impl Fn(&Sleeper) -> bool) {
        let due = self.sleepers.extract_if(.., |_, sleeper| is_due(sleeper));
        self.awake.extend(due.map(|(id, _)| id));
    }

    pub fn wake_all(&mut self) {
        self.sleepers.clear();
        self.awake.extend(self.seen.services.keys().cloned());
    }

    /// Returns the services to reconcile, in the order of their [`turn`]. `state` is the one passed to [`Self::wake`].
    #[must_use]
    pub fn awake<'a>(&self, state: &'a ClusterState) -> Vec<&'a Arc<Service>> {
        let mut awake = Vec::from_iter(self.awake.iter().filter_map(|id| state.services.get(id)));
        awake.sort_by_cached_key(|service| turn(state, service));
        awake
    }

    /// Returns the earliest wake-up time.
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        self.sleepers
            .values()
            .filter_map(|sleeper| sleeper.until)
            .min()
    }

    /// Returns whether this pass can skip the service.
    #[must_use]
    pub fn contains(&self, service: &ServiceId) -> bool {
        self.seen.services.contains_key(service) && !self.awake.contains(service)
    }

    /// Records how long a reconciled service can be skipped.
    pub fn note(&mut self, service: &ServiceId, rest: Rest) {
        let until = match rest {
            Rest::No => return,
            Rest::Until(until) => Some(until),
            Rest::UntilChange => None,
        };
        self.awake.remove(service);

        let is_dormant = self
            .seen
            .services
            .get(service)
            .is_some_and(|service| self.seen.is_dormant(service));
        if until.is_some() || !is_dormant {
            let moment = moment(service);
            self.sleepers
                .insert(service.clone(), Sleeper { until, moment });
        }
    }
}

/// Daemons have first claim on capacity, and then the higher priority.
pub(super) fn turn(state: &ClusterState, service: &Service) -> impl Ord + use<> {
    (
        service.spec.settings.scheduling.turn(),
        Reverse(state.service_priority(service)),
    )
}

fn moment(service: &ServiceId) -> i64 {
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(service);
    hash.cast_signed().rem_euclid(SWEEP_MILLISECONDS)
}

/// Returns a service's first sweep time at or after `earliest`.
pub(super) fn next_sweep(service: &ServiceId, earliest: Timestamp) -> Timestamp {
    Timestamp(earliest.0 + (moment(service) - earliest.0).rem_euclid(SWEEP_MILLISECONDS))
}

/// Returns the services affected by the differences between two snapshots, skipping shared structure.
fn changed_services(before: &ClusterState, after: &ClusterState) -> BTreeSet<ServiceId> {
    let mut services = BTreeSet::new();
    let mut clusters = BTreeSet::new();
    for item in before.container_instances.diff(&after.container_instances) {
        let instance = match item {
            DiffItem::Update {
                old: (_, old),
                new: (_, new),
            } if is_same_host(old, new) => continue,
            DiffItem::Update { old, new } => {
                clusters.insert(&old.1.cluster);
                new.1
            }
            DiffItem::Add(_, one) | DiffItem::Remove(_, one) => one,
        };
        clusters.insert(&instance.cluster);
        services.extend(
            after
                .live_tasks_on(&instance.id)
                .filter_map(|task| task.service_id()),
        );
    }
    for cluster in clusters {
        let daemons = after
            .services
            .find(ServiceKey::Daemon)
            .filter(|service| service.id.cluster == *cluster);
        services.extend(daemons.map(|daemon| daemon.id.clone()));
    }
    for (id, _) in diff::entries(&before.services, &after.services) {
        services.insert(id.clone());
    }
    for (_, task) in diff::entries(&before.tasks, &after.tasks) {
        services.extend(task.service_id());
    }
    services
}

/// Returns whether an instance is unchanged for services that are not waiting for capacity.
fn is_same_host(old: &ContainerInstance, new: &ContainerInstance) -> bool {
    old.status == new.status
        && old.cluster == new.cluster
        && old.agent_connected == new.agent_connected
        && old.drained_by == new.drained_by
        && old.attributes == new.attributes
        && old.given_attributes == new.given_attributes
}
