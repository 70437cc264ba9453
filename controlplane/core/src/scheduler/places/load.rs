//! The room on a host that no reservation shows: holds for other tasks, and memory that tasks use beyond their reservations.

use std::borrow::Cow;

use super::Places;
use crate::resources::Resources;
use crate::scheduler::holds::Hold;
use crate::scheduler::{Ineligible, Kind};
use crate::state::container_instance::{ContainerInstance, Shortage};
use crate::state::task::Task;

impl<'a> Places<'_, 'a> {
    pub(super) fn predecessor_on(&self, host: &ContainerInstance) -> Option<&'a Task> {
        self.predecessor
            .filter(|task| task.container_instance == host.id)
    }

    /// Returns the reservations on a host once the predecessor has stopped.
    pub(super) fn reserved<'s>(&'s self, host: &'s ContainerInstance) -> Cow<'s, Resources> {
        let mut reserved = Cow::Borrowed(self.scratch.reserved(host));
        if let Some(predecessor) = self.predecessor_on(host) {
            reserved.to_mut().release(&predecessor.reserved);
        }
        reserved
    }

    /// Returns everything on a host that the task cannot have.
    pub(super) fn unavailable<'s>(&'s self, host: &'s ContainerInstance) -> Cow<'s, Resources> {
        let mut taken = self.reserved(host);
        for hold in self.foreign_holds(host) {
            taken.to_mut().reserve(&hold.room);
        }
        if host.load.excess_memory_mib > 0 && !self.belongs_on(host) {
            taken.to_mut().memory_mib =
                taken.memory_mib.saturating_add(host.load.excess_memory_mib);
        }
        taken
    }

    /// Returns why a host does not fit although its reservations leave room.
    pub(super) fn overload(&self, host: &ContainerInstance) -> Option<Ineligible> {
        if let Some(shortage) = self.shortage(host) {
            return Some(Ineligible::Short(shortage));
        }
        if host.load.excess_memory_mib == 0 && self.scratch.holds_on(host).is_empty() {
            return None;
        }

        let lack = self
            .unavailable(host)
            .lack(&self.scratch.state.capacity_of(host), &self.demand.needed)?;
        let is_held = self.foreign_holds(host).next().is_some();
        Some(if is_held {
            Ineligible::Held(lack)
        } else {
            Ineligible::MemoryInUse
        })
    }

    pub(super) fn shortage(&self, host: &ContainerInstance) -> Option<Shortage> {
        host.load
            .shortage
            .filter(|shortage| *shortage != Shortage::Connections && !self.belongs_on(host))
    }

    pub(super) fn foreign_holds<'s>(
        &'s self,
        host: &'s ContainerInstance,
    ) -> impl Iterator<Item = &'s Hold<'a>> {
        let holds = self.scratch.holds_on(host).iter();
        holds.filter(|hold| !self.owns(hold) && hold.priority >= self.demand.priority)
    }

    /// Takes room for one task, which ends one of its holds.
    pub(super) fn reserve(&mut self, host: &'a ContainerInstance, needed: &Resources) {
        let (kind, predecessor) = (self.demand.kind, self.predecessor);
        self.scratch
            .end_hold(host, |hold| is_own(hold, kind, predecessor));
        self.scratch.take(host, self.group.clone(), needed);
    }

    /// A task whose data or predecessor is on a host gets its place back, whatever its neighbours use.
    fn belongs_on(&self, host: &ContainerInstance) -> bool {
        self.is_tied()
            || self.predecessor_on(host).is_some()
            || self
                .scratch
                .holds_on(host)
                .iter()
                .any(|hold| self.owns(hold))
    }

    fn owns(&self, hold: &Hold<'_>) -> bool {
        is_own(hold, self.demand.kind, self.predecessor)
    }
}

fn is_own(hold: &Hold<'_>, kind: Kind<'_>, predecessor: Option<&Task>) -> bool {
    hold.is_for(kind) && predecessor.is_none_or(|task| task.id == hold.predecessor.id)
}
