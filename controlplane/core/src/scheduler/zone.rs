//! Zones: instances that are in one capacity provider and agree in every attribute that tasks are spread over.
//!
//! Placing a task and choosing one to stop both rank whole zones by what a [`Tally`] has counted.

use std::collections::BTreeMap;

use super::{Demand, SpreadField, Strategy, capacity};
use crate::state::container_instance::ContainerInstance;

/// What the instances of a zone have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Zone<'a> {
    /// Its place among the capacity providers of the demand.
    pub(super) provider: Option<usize>,
    /// For each strategy, the value if it spreads over an attribute.
    values: Vec<Option<&'a str>>,
}

impl<'a> Zone<'a> {
    pub(super) fn of(demand: &Demand<'_>, instance: &'a ContainerInstance) -> Self {
        let value = |strategy: &Strategy| match strategy {
            Strategy::Spread(SpreadField::Attribute(name)) => instance.attribute(name),
            Strategy::Spread(SpreadField::Instance) | Strategy::Binpack(_) | Strategy::Random => {
                None
            }
        };
        Self {
            provider: capacity::position(&demand.capacity, instance),
            values: demand.strategy.iter().map(value).collect(),
        }
    }
}

/// Tasks of one kind, counted by capacity provider and by the value of each strategy.
#[derive(Debug, Default)]
pub(super) struct Tally<'a> {
    by_provider: BTreeMap<Option<usize>, usize>,
    by_value: BTreeMap<(usize, Option<&'a str>), usize>,
}

impl<'a> Tally<'a> {
    /// Changes every count that a zone is part of.
    pub(super) fn change(&mut self, zone: &Zone<'a>, change: impl Fn(&mut usize)) {
        change(self.by_provider.entry(zone.provider).or_default());
        for key in zone.values.iter().copied().enumerate() {
            change(self.by_value.entry(key).or_default());
        }
    }

    pub(super) fn of_provider(&self, zone: &Zone<'a>) -> usize {
        self.by_provider.get(&zone.provider).copied().unwrap_or(0)
    }

    pub(super) fn of_value(&self, strategy: usize, value: Option<&'a str>) -> usize {
        self.by_value.get(&(strategy, value)).copied().unwrap_or(0)
    }

    /// Returns the keys of all strategies in their order: the counts of the zone's attributes between an instance's `own` keys.
    pub(super) fn keys(
        &self,
        strategies: &[Strategy],
        zone: &Zone<'a>,
        own: &[usize],
    ) -> Vec<usize> {
        let mut own = own.iter().copied();
        let keys = strategies
            .iter()
            .enumerate()
            .map(|(at, strategy)| match strategy {
                Strategy::Spread(SpreadField::Attribute(_)) => self.of_value(at, zone.values[at]),
                Strategy::Spread(SpreadField::Instance)
                | Strategy::Binpack(_)
                | Strategy::Random => own.next().unwrap_or(0),
            });
        keys.collect()
    }
}
