//! The other tasks that keep a task from starting yet.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::task::{Definition, Task};

const FIRST_DELAY: Duration = Duration::from_secs(30);
const MAX_DELAY: Duration = Duration::from_mins(15);
/// After this long without an eviction, the delay starts over.
const MEMORY: Duration = Duration::from_hours(1);

/// Explains why a task waits for one that the control plane does not know, and so could not keep apart from it.
pub(super) fn for_unknown_task(task: &Task, unknown: &Task) -> Option<String> {
    let (own, other) = (&task.definition, &unknown.definition);
    if unknown.has_stopped() {
        return None;
    }
    let mut volumes = own.volume_generations.iter();
    let shared = match volumes
        .find(|(name, generation)| other.volume_generations.get(*name) == Some(generation))
    {
        Some((name, _)) => format!("volume {name}"),
        None => format!(
            "address {}",
            own.assigned_address
                .filter(|address| other.assigned_address == Some(*address))?
        ),
    };
    Some(format!(
        "task {}, which the control plane does not know, still uses {shared}",
        other.id
    ))
}

/// Delays the replacement of an evicted task, which would otherwise keep the disk full. A new revision starts at once.
#[derive(Debug, Default)]
pub(super) struct Evictions(BTreeMap<(String, String, String, u32), (Instant, Duration)>);

impl Evictions {
    pub(super) fn record(&mut self, task: &Definition, now: Instant) {
        self.0.retain(|_, (at, _)| now - *at < MEMORY);
        // Several tasks of one service are often evicted together.
        if task.group.starts_with("service:") && self.wait(task, now).is_none() {
            let delay = self
                .0
                .get(&key(task))
                .map_or(FIRST_DELAY, |(_, delay)| MAX_DELAY.min(2 * *delay));
            self.0.insert(key(task), (now, delay));
        }
    }

    pub(super) fn wait(&self, task: &Definition, now: Instant) -> Option<String> {
        let (_, delay) = self
            .0
            .get(&key(task))
            .filter(|(at, delay)| now < *at + *delay)?;
        Some(format!(
            "the previous task was evicted for its disk usage, so this one waits {}",
            humantime::format_duration(*delay)
        ))
    }
}

fn key(task: &Definition) -> (String, String, String, u32) {
    (
        task.cluster.clone(),
        task.group.clone(),
        task.family.clone(),
        task.revision,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::fixture::task;

    #[test]
    fn a_task_waits_for_an_unknown_one_with_the_same_copy_or_address() {
        let [mut new, mut old] = ["a1", "b2"].map(|id| task(id, &["db"]));
        assert_eq!(for_unknown_task(&new, &old), None);
        new.definition
            .volume_generations
            .insert("data".to_owned(), 1);
        old.definition
            .volume_generations
            .insert("data".to_owned(), 2);
        assert_eq!(for_unknown_task(&new, &old), None);
        for task in [&mut new, &mut old] {
            task.definition.assigned_address = Some([10, 0, 0, 1].into());
        }
        assert!(
            for_unknown_task(&new, &old)
                .unwrap()
                .ends_with("address 10.0.0.1")
        );
        old.definition
            .volume_generations
            .insert("data".to_owned(), 1);
        assert!(
            for_unknown_task(&new, &old)
                .unwrap()
                .ends_with("volume data")
        );
    }

    #[test]
    fn each_eviction_doubles_the_delay_of_its_revision() {
        let (mut evictions, start) = (Evictions::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut hog = task("a1", &["hog"]).definition;
        hog.group = "service:hog".to_owned();
        for (evicted, delay) in [(0, 30), (40, 60), (200, 120), (4000, 30)] {
            evictions.record(&hog, at(evicted));
            assert!(evictions.wait(&hog, at(evicted + delay - 1)).is_some());
            assert_eq!(evictions.wait(&hog, at(evicted + delay)), None);
        }
        hog.revision += 1;
        assert_eq!(evictions.wait(&hog, at(4001)), None);
    }
}
