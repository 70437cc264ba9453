//! Zones: groups of instances with the same capacity provider and the same values for all spread attributes.
//!
//! Placement and scale-in both rank whole zones by the counts in a [`Tally`].

use std::collections::BTreeMap;

use super::{Demand, capacity};
use crate::state::container_instance::ContainerInstance;
use crate::state::placement::{SpreadField, Strategy};

/// The properties shared by a zone's instances.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Zone<'a> {
    /// Index into the demand's capacity providers.
    pub(super) provider: Option<usize>,
    /// For each strategy, the value if it spreads over an attribute.
    values: Vec<Option<&'a str>>,
}

impl<'a> Zone<'a> {
    pub(super) fn for_instance(demand: &Demand<'_>, instance: &'a ContainerInstance) -> Self {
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

    /// Returns sort keys in strategy order, merging the zone's attribute counts with an instance's `own` keys.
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
