//! Finds orphaned containers.

use std::collections::{BTreeMap, BTreeSet};

use crate::task::{ContainerId, TaskId};

/// Returns the tasks whose containers should be removed, each with its container count.
///
/// A record is written before a task's first container is created and deleted after the last is removed. Containers
/// without a record are therefore left over from an interrupted removal. `recorded` includes unreadable records,
/// because their containers still belong to a real task.
#[must_use]
pub(crate) fn strays<'a>(
    found: impl Iterator<Item = &'a ContainerId>,
    recorded: &BTreeSet<&TaskId>,
) -> BTreeMap<TaskId, usize> {
    let mut strays = BTreeMap::new();
    for id in found.filter(|id| !recorded.contains(id.task())) {
        let containers = strays.entry(id.task().clone()).or_insert(0);
        *containers = (*containers).max(id.index() + 1);
    }
    strays
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_containers_without_a_record_are_ended() {
        let id = |text| TaskId::parse(text).unwrap();
        let found = ["a1-0", "a1-1", "b2-2"].map(|text| ContainerId::parse(text).unwrap());
        let recorded = id("a1");
        let strays = strays(found.iter(), &BTreeSet::from([&recorded]));
        assert_eq!(strays, BTreeMap::from([(id("b2"), 3)]));
    }
}
