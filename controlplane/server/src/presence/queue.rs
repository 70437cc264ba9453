//! The queue of agents waiting for a task update.

use std::collections::{BTreeSet, VecDeque};

use roadstead_core::id::ContainerInstanceId;

/// A FIFO queue without duplicates. An agent that is already queued keeps its position.
#[derive(Debug, Default)]
pub(super) struct Queue {
    order: VecDeque<ContainerInstanceId>,
    members: BTreeSet<ContainerInstanceId>,
}

impl Queue {
    pub(super) fn push(&mut self, instance: &ContainerInstanceId) {
        if self.members.insert(instance.clone()) {
            self.order.push_back(instance.clone());
        }
    }

    pub(super) fn pop(&mut self) -> Option<ContainerInstanceId> {
        let first = self.order.pop_front()?;
        self.members.take(&first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_that_changes_again_keeps_its_one_place() {
        let [first, second] = ["b", "a"].map(ContainerInstanceId::new);
        let mut queue = Queue::default();
        for instance in [&first, &second, &first] {
            queue.push(instance);
        }
        assert_eq!(queue.pop().as_ref(), Some(&first));
        queue.push(&first);
        let rest = Vec::from_iter(std::iter::from_fn(|| queue.pop()));
        assert_eq!(rest, [second, first]);
    }
}
