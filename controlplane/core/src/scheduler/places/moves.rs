//! Finds moves that spread a deployment's tasks more evenly.
//!
//! Each move lowers the sum of squared counts for one `spread` strategy, without raising it for any earlier strategy.
//! These sums cannot fall forever, so tasks never move back and forth.

use std::cmp::Ordering;

use super::Places;
use crate::id::ContainerInstanceId;
use crate::scheduler::capacity;
use crate::scheduler::zone::Zone;
use crate::state::container_instance::ContainerInstance;
use crate::state::placement::{SpreadField, Strategy};

impl<'a> Places<'_, 'a> {
    /// Leaves out the instances that are not `wanted`.
    pub(crate) fn retain(&mut self, mut wanted: impl FnMut(&ContainerInstance) -> bool) {
        let instances = &self.scratch.state.container_instances;
        for (_, fitting) in &mut self.zones {
            fitting.retain(|rank| wanted(&instances[rank.0.2]));
        }
    }

    /// Takes a better place for a task on the most crowded instance that `can_give` accepts. Returns the source and
    /// destination.
    pub(crate) fn take_better(
        &mut self,
        can_give: impl Fn(&ContainerInstanceId) -> bool,
    ) -> Option<(&'a ContainerInstanceId, &'a ContainerInstanceId)> {
        let instances = &self.scratch.state.container_instances;
        let givers = self.counts.keys().filter(|id| can_give(id));
        let givers: Vec<&'a ContainerInstance> = givers
            .filter_map(|id| instances.get(*id).map(AsRef::as_ref))
            .collect();
        let mut heads: Vec<_> = self.heads().collect();
        heads.sort();
        let (from, zone) = heads.into_iter().find_map(|((_, (.., to)), zone)| {
            let to = &instances[to];
            let better = givers.iter().filter(|from| self.improves(from, to));
            let from = better.max_by_key(|from| {
                self.crowds(from)
                    .map(|(count, _)| count)
                    .collect::<Vec<_>>()
            })?;
            Some((*from, zone))
        })?;
        self.counts.entry(&from.id).and_modify(|count| *count -= 1);
        self.tally
            .change(&Zone::for_instance(self.demand, from), |count| *count -= 1);
        Some((&from.id, self.take_in(zone)))
    }

    fn improves(&self, from: &'a ContainerInstance, to: &'a ContainerInstance) -> bool {
        let provider = |instance| capacity::position(&self.demand.capacity, instance);
        let pairs = self.crowds(from).zip(self.crowds(to));
        let differing = pairs.filter(|((_, left), (_, joined))| left != joined);
        let mut gains = differing.map(|((left, _), (joined, _))| left.cmp(&(joined + 1)));
        provider(from) == provider(to) && gains.find(|gain| gain.is_ne()) == Some(Ordering::Greater)
    }

    /// Returns for each leading `spread` strategy how many tasks share an instance's value, and that value.
    fn crowds(
        &self,
        instance: &'a ContainerInstance,
    ) -> impl Iterator<Item = (usize, Option<&'a str>)> {
        self.demand
            .strategy
            .iter()
            .enumerate()
            .map_while(move |(at, strategy)| {
                let Strategy::Spread(field) = strategy else {
                    return None;
                };
                let value = field.of(instance);
                let count = match field {
                    SpreadField::Instance => self.on(instance),
                    SpreadField::Attribute(_) => self.tally.of_value(at, value),
                };
                Some((count, value))
            })
    }
}
