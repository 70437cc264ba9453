//! Which services need no look: nothing has happened to them since the last one, and they wait for nothing.
//!
//! A sweep looks at each service every ten seconds all the same. It finds room that has appeared for rebalancing, and whatever a
//! mistake here would overlook. Each service has its own moment in those seconds, so that no pass looks at all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use imbl::ordmap::DiffItem;

use super::Rest;
use crate::id::ServiceId;
use crate::state::container_instance::ContainerInstance;
use crate::state::service::Service;
use crate::{ClusterState, Timestamp};

const SWEEP_MILLISECONDS: i64 = 10_000;

/// The services that rest, from pass to pass.
#[derive(Debug, Default)]
pub struct Resting {
    seen: ClusterState,
    swept: Timestamp,
    services: BTreeMap<ServiceId, Sleeper>,
}

#[derive(Debug)]
struct Sleeper {
    /// `None` is until something happens.
    until: Option<Timestamp>,
    /// Its millisecond in each sweep.
    moment: i64,
}

impl Rest {
    /// Returns a rest that ends no later than this.
    #[must_use]
    pub(super) fn at_most_until(self, end: Option<Timestamp>) -> Self {
        match (self, end) {
            (Self::No, _) | (_, None) => self,
            (Self::Until(own), Some(end)) => Self::Until(own.min(end)),
            (Self::UntilChange, Some(end)) => Self::Until(end),
        }
    }
}

impl Resting {
    /// Begins a pass: wakes those whose time has come, and those that something has happened to.
    pub fn wake(&mut self, state: &ClusterState, now: Timestamp) {
        for service in &changed_services(&self.seen, state) {
            self.services.remove(service);
        }
        self.services
            .retain(|_, one| one.until.is_none_or(|until| now < until));
        self.seen = state.clone();
    }

    /// Wakes those whose moment in the sweep has come since the last call.
    pub fn sweep(&mut self, now: Timestamp) {
        let since = std::mem::replace(&mut self.swept, now);
        let ahead = |one: &Sleeper| (one.moment - since.0).rem_euclid(SWEEP_MILLISECONDS);
        self.services.retain(|_, one| ahead(one) >= now.0 - since.0);
    }

    /// Wakes all.
    pub fn wake_all(&mut self) {
        self.services.clear();
    }

    /// Returns the services that need a look, daemons first: they get the room on an instance before others do.
    #[must_use]
    pub fn awake<'a>(&self, state: &'a ClusterState) -> Vec<&'a Arc<Service>> {
        // Both maps have the same order.
        let mut resting = self.services.keys().peekable();
        let awake = state.services.iter().filter(|(id, _)| {
            while resting.next_if(|one| one < id).is_some() {}
            resting.next_if_eq(id).is_none()
        });
        let mut awake: Vec<_> = awake.map(|(_, service)| service).collect();
        awake.sort_by_key(|service| service.spec.settings.scheduling.turn());
        awake
    }

    /// Returns when the first rest ends by itself.
    pub(crate) fn next_end(&self) -> Option<Timestamp> {
        self.services.values().filter_map(|one| one.until).min()
    }

    /// Says whether a service needs no look in this pass.
    #[must_use]
    pub fn contains(&self, service: &ServiceId) -> bool {
        self.services.contains_key(service)
    }

    /// Notes what a look at a service has found.
    pub fn note(&mut self, service: &ServiceId, rest: Rest) {
        let until = match rest {
            Rest::No => return,
            Rest::Until(until) => Some(until),
            Rest::UntilChange => None,
        };
        let moment = moment(service);
        self.services
            .insert(service.clone(), Sleeper { until, moment });
    }
}

fn moment(service: &ServiceId) -> i64 {
    let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(service);
    hash.cast_signed().rem_euclid(SWEEP_MILLISECONDS)
}

/// Returns the first time from `earliest` on at which the sweep comes to a service.
pub(super) fn next_sweep(service: &ServiceId, earliest: Timestamp) -> Timestamp {
    Timestamp(earliest.0 + (moment(service) - earliest.0).rem_euclid(SWEEP_MILLISECONDS))
}

/// Returns the services that a pass may now decide differently for. What the two snapshots share is not looked at.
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
        let all = after.services.values();
        let daemons = all.filter(|one| one.spec.settings.is_daemon() && one.id.cluster == *cluster);
        services.extend(daemons.map(|one| one.id.clone()));
    }
    for item in before.services.diff(&after.services) {
        let (DiffItem::Add(id, _)
        | DiffItem::Update { new: (id, _), .. }
        | DiffItem::Remove(id, _)) = item;
        services.insert(id.clone());
    }
    for item in before.tasks.diff(&after.tasks) {
        let (DiffItem::Add(_, task)
        | DiffItem::Update { new: (_, task), .. }
        | DiffItem::Remove(_, task)) = item;
        services.extend(task.service_id());
    }
    services
}

/// Returns whether an instance is the same to the services that wait for no room.
fn is_same_host(old: &ContainerInstance, new: &ContainerInstance) -> bool {
    old.status == new.status
        && old.cluster == new.cluster
        && old.agent_connected == new.agent_connected
        && old.drained_by == new.drained_by
        && old.attributes == new.attributes
        && old.given_attributes == new.given_attributes
}
