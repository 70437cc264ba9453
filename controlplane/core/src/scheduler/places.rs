//! Places identical tasks one at a time, accounting for earlier placements.
//!
//! Instances are scanned once. Those with the same spread attributes (a zone) share a heap, because an instance's rank
//! within its zone only changes when it gets a task. Any placement can change the ranking of zones, but there are few
//! zones. N placements on M instances in Z zones therefore cost M + N (Z + log M).

mod load;
mod moves;
pub(super) mod room;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use super::zone::{Tally, Zone};
use super::{Demand, Ineligible, Kind, NoPlacement, Scratch, capacity, filter};
use crate::id::ContainerInstanceId;
use crate::network::vpc::SubnetPlacement;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::placement::query::groups_on;
use crate::state::placement::{Constraint, SpreadField, Strategy};
use crate::state::task::Task;

/// An instance's rank, where lower is better. Compares the per-instance strategies in order, then prefers the emptiest
/// instance, then the lowest ID to make the choice deterministic.
type Rank<'a> = (Vec<usize>, u32, &'a ContainerInstanceId);

/// Placement state for one demand. See [`Scratch::places`].
#[derive(Debug)]
pub struct Places<'p, 'a> {
    scratch: &'p mut Scratch<'a>,
    demand: &'p Demand<'p>,
    /// Tasks of the same kind on each instance.
    counts: BTreeMap<&'a ContainerInstanceId, usize>,
    tally: Tally<'a>,
    /// The instances that fit.
    zones: Vec<(Zone<'a>, BinaryHeap<Reverse<Rank<'a>>>)>,
    group: Arc<str>,
    subnets: SubnetPlacement,
    /// With `distinctInstance`, the instances that have a task of the group in the snapshot.
    occupied: Option<BTreeSet<&'a ContainerInstanceId>>,
    /// The instance of the first task, if volumes or `sameInstance` tie the others to it.
    begun: Option<&'a ContainerInstanceId>,
    exceeds_volume_limit: bool,
    /// See [`Places::succeed`].
    predecessor: Option<&'a Task>,
}

impl<'p, 'a> Places<'p, 'a> {
    /// Skips ranking, so the result can check which instances fit but cannot place tasks.
    pub(super) fn unranked(scratch: &'p mut Scratch<'a>, demand: &'p Demand<'p>) -> Self {
        let distinct = demand.constraints.contains(&&Constraint::DistinctInstance);
        Self {
            counts: BTreeMap::new(),
            occupied: distinct.then(|| demand.kind.occupied(scratch.state, demand.cluster)),
            group: demand.kind.group(),
            subnets: SubnetPlacement::new(scratch.state, demand.cluster, demand.subnets),
            exceeds_volume_limit: scratch.exceeds_volume_limit(&demand.volumes),
            scratch,
            demand,
            tally: Tally::default(),
            zones: Vec::new(),
            begun: None,
            predecessor: None,
        }
    }

    pub(super) fn new(scratch: &'p mut Scratch<'a>, demand: &'p Demand<'p>) -> Self {
        let mut places = Self {
            counts: demand.kind.counts(scratch.state, demand.cluster),
            ..Self::unranked(scratch, demand)
        };
        let mut zones: BTreeMap<_, BinaryHeap<_>> = BTreeMap::new();
        for instance in places.members() {
            // The tasks on a full instance count too.
            let tasks = places.on(instance);
            if tasks > 0 {
                places
                    .tally
                    .change(&Zone::for_instance(demand, instance), |count| {
                        *count += tasks;
                    });
            }
            if places.ineligible(instance).is_none() {
                let fitting = zones
                    .entry(Zone::for_instance(demand, instance))
                    .or_default();
                fitting.push(Reverse(places.rank(instance)));
            }
        }
        places.zones = zones.into_iter().collect();
        places
    }

    /// Picks the best instance and deducts the task's resources from the scratch capacity.
    ///
    /// # Errors
    /// If no instance fits, returns the reason for each.
    pub fn take(&mut self) -> Result<ContainerInstanceId, NoPlacement> {
        match self.heads().min() {
            Some((_, zone)) => Ok(self.take_in(zone).clone()),
            None => Err(self.nowhere()),
        }
    }

    /// Returns the best instance of each zone, ranked among all zones: by its provider's turn, then by the strategies.
    fn heads(&self) -> impl Iterator<Item = ((usize, Rank<'a>), usize)> {
        self.zones
            .iter()
            .enumerate()
            .filter_map(|(at, (zone, fitting))| {
                let Reverse((own, memory, id)) = fitting.peek()?;
                let provider = zone.provider.map(|at| self.demand.capacity[at]);
                let turn = provider.map_or(0, |provider| {
                    capacity::turn(provider, self.tally.of_provider(zone))
                });
                let keys = self.tally.keys(self.demand.strategy, zone, own);
                Some(((turn, (keys, *memory, *id)), at))
            })
    }

    /// Places a task on the best instance of a non-empty zone.
    fn take_in(&mut self, zone: usize) -> &'a ContainerInstanceId {
        let Reverse((.., id)) = self.zones[zone].1.pop().expect("a head was seen");
        let instance = &self.scratch.state.container_instances[id];
        self.reserve(instance, &self.demand.needed);
        for volume in &self.demand.volumes {
            if !self.scratch.state.volumes.contains_key(volume) {
                self.scratch.new_volumes.insert(volume.clone());
            }
        }
        let is_pinned = self.demand.constraints.contains(&&Constraint::SameInstance);
        if is_pinned || !self.demand.volumes.is_empty() {
            self.begun = Some(id);
            for (_, fitting) in &mut self.zones {
                fitting.clear();
            }
        }
        *self.counts.entry(id).or_default() += 1;
        self.tally.change(&self.zones[zone].0, |count| *count += 1);
        if self.ineligible(instance).is_none() {
            let rank = self.rank(instance);
            self.zones[zone].1.push(Reverse(rank));
        }
        id
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &'a Arc<ContainerInstance>> + use<'a> {
        let is_member = self.is_member();
        self.scratch
            .state
            .container_instances
            .values()
            .filter(move |instance| is_member(instance))
    }

    /// Returns the test for the instances that the task's cluster can use.
    fn is_member(&self) -> impl Fn(&ContainerInstance) -> bool + use<'a> {
        let state = self.scratch.state;
        let cluster = state.host_cluster(self.demand.cluster).clone();
        let chosen = self.demand.instance.cloned();
        // Data that was created on a borrowed host stays usable after the cluster gets hosts of its own.
        let mut volumes = self.demand.volumes.iter();
        let volume = volumes.find_map(|id| Some(&state.volumes.get(id)?.container_instance));
        let tied = volume.or_else(|| self.pinned_to()).filter(|id| {
            let host = state.container_instances.get(*id);
            host.is_some_and(|host| state.may_use_hosts(self.demand.cluster, &host.cluster))
        });
        move |instance| {
            (instance.cluster == cluster || tied == Some(&instance.id))
                && chosen.as_ref().is_none_or(|chosen| instance.id == *chosen)
        }
    }

    fn ineligible(&self, instance: &ContainerInstance) -> Option<Ineligible> {
        let (state, demand) = (self.scratch.state, self.demand);
        if instance.status == InstanceStatus::Inactive {
            return Some(Ineligible::Inactive);
        }
        if self.exceeds_volume_limit {
            return Some(Ineligible::VolumeLimit);
        }
        let elsewhere = state.volume_elsewhere(&demand.volumes, &instance.id);
        if elsewhere.is_some() || self.begun.is_some_and(|begun| *begun != instance.id) {
            return Some(Ineligible::VolumeElsewhere);
        }
        if !demand.capacity.is_empty() && capacity::position(&demand.capacity, instance).is_none() {
            return Some(Ineligible::OtherCapacityProvider);
        }
        let as_active = state
            .is_stuck_on(&demand.volumes, instance)
            .then(|| ContainerInstance {
                status: InstanceStatus::Active,
                ..instance.clone()
            });
        let own = filter::ineligible(
            state,
            as_active.as_ref().unwrap_or(instance),
            &self.reserved(instance),
            &demand.needed,
            &demand.required,
        );
        let broken = demand
            .constraints
            .iter()
            .filter_map(|constraint| self.breaks(constraint, instance));
        let lacks = own
            .into_iter()
            .chain(self.lacks_disk(instance))
            .chain(self.lacks_subnet(instance));
        let farthest = broken.chain(lacks).min();
        farthest.or_else(|| self.overload(instance)).or_else(|| {
            self.scratch
                .awaits_daemon(instance)
                .then_some(Ineligible::AwaitsDaemon)
        })
    }

    /// A task whose data is on this host may start there anyway: it has nowhere else to go, and may be needed to free space.
    fn lacks_disk(&self, instance: &ContainerInstance) -> Option<Ineligible> {
        (instance.disk_pressure && !self.is_tied()).then_some(Ineligible::DiskPressure)
    }

    /// A task follows its data, even if that is outside its subnets' zones.
    fn lacks_subnet(&self, instance: &ContainerInstance) -> Option<Ineligible> {
        (!self.subnets.allows(instance) && !self.is_tied()).then_some(Ineligible::OtherZone)
    }

    pub(crate) fn is_tied(&self) -> bool {
        let mut volumes = self.demand.volumes.iter();
        volumes.any(|id| self.scratch.state.volumes.contains_key(id)) || self.pinned_to().is_some()
    }

    fn pinned_to(&self) -> Option<&'a ContainerInstanceId> {
        let Kind::Deployment(service, _) = self.demand.kind else {
            return None;
        };
        self.scratch.state.services.get(service)?.pinned_to.as_ref()
    }

    /// `ctl up` pins services that share files to one host. That pin ends when their volumes leave the host.
    fn pins_to_former_host(&self, expression: &str) -> bool {
        let volumes = self
            .demand
            .volumes
            .iter()
            .filter_map(|id| self.scratch.state.volumes.get(id));
        volumes
            .flat_map(|volume| &volume.protection.former_hosts)
            .any(|host| expression == crate::state::document::project::host_pin(host.as_str()))
    }

    fn breaks(&self, constraint: &Constraint, instance: &ContainerInstance) -> Option<Ineligible> {
        let placed = self.scratch.placed(instance);
        match constraint {
            Constraint::DistinctInstance => {
                let occupied = self.occupied.as_ref()?.contains(&instance.id)
                    && self.predecessor_on(instance).is_none();
                (occupied || placed.contains(&self.group)).then_some(Ineligible::DistinctInstance)
            }
            Constraint::SameInstance => {
                (*self.pinned_to()? != instance.id).then_some(Ineligible::PinnedElsewhere)
            }
            Constraint::MemberOf(query) if self.pins_to_former_host(query.as_str()) => None,
            Constraint::MemberOf(query) => {
                let groups = || {
                    let mut groups = groups_on(self.scratch.state, instance);
                    if let Some(predecessor) = self.predecessor_on(instance) {
                        groups.retain(|group| *group != predecessor.group);
                    }
                    groups.extend(placed.iter().map(|group| &**group));
                    groups
                };
                (!query.matches_with(instance, &groups)).then_some(Ineligible::MemberOf)
            }
        }
    }

    pub(crate) fn nowhere(&self) -> NoPlacement {
        let reasons = self.members().filter_map(|instance| {
            // Omit deregistered instances.
            let reason = self
                .ineligible(instance)
                .filter(|reason| *reason != Ineligible::Inactive)?;
            Some((instance.id.clone(), reason))
        });
        NoPlacement(reasons.collect())
    }

    fn on(&self, instance: &ContainerInstance) -> usize {
        self.counts.get(&instance.id).copied().unwrap_or(0)
    }

    fn rank(&self, instance: &'a ContainerInstance) -> Rank<'a> {
        let reserved = self.scratch.reserved(instance);
        let key = |strategy: &Strategy| match strategy {
            Strategy::Spread(SpreadField::Instance) => Some(self.on(instance)),
            Strategy::Spread(SpreadField::Attribute(_)) => None,
            Strategy::Binpack(field) => {
                Some(field.left(&self.scratch.state.capacity_of(instance), reserved))
            }
            Strategy::Random => Some(self.lot(instance)),
        };
        let keys = self.demand.strategy.iter().filter_map(key).collect();
        (
            keys,
            reserved
                .memory_mib
                .saturating_add(instance.load.excess_memory_mib),
            &instance.id,
        )
    }

    /// Returns a pseudorandom rank seeded by the state version. An instance that got a task in this pass waits for the
    /// next round.
    fn lot(&self, instance: &ContainerInstance) -> usize {
        let round = self.scratch.placed(instance).len();
        let seed = (self.scratch.state.version, round, &instance.id);
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(seed);
        (round << 16) | (hash & 0xffff) as usize
    }
}
