//! The copies of shared volumes on this host.
//!
//! A volume normally has one. After the control plane is restored from a backup, it may ask for a copy that a later volume restore
//! replaced, or may not know the volume at all. The host's copy is then the only one that has data.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use roadstead_client::proto::console::VolumeCopy;

use super::Volumes;
use crate::host::size::directory_size;
use crate::task::Task;

/// The leader waits three seconds for the answer.
const MEASURING_TIMEOUT: Duration = Duration::from_secs(2);

impl Volumes {
    /// Explains why a task must not start: it would get an empty volume, although this host has data under that name.
    pub(crate) fn conflict(&self, task: &Task) -> Option<String> {
        task.definition
            .volume_generations
            .iter()
            .find_map(|(name, generation)| self.misplaced_data(name, *generation))
    }

    /// Explains where a volume's data is, if its directory does not exist but another copy does.
    pub(crate) fn misplaced_data(&self, name: &str, generation: u64) -> Option<String> {
        if self.shared(name, generation).exists() {
            return None;
        }
        if let Ok(host) = fs::read_to_string(self.move_marker(name, generation)) {
            return Some(format!(
                "volume {name} would be empty, because its data was moved to host {host}. Find its copy with `ctl volume copies`, then run `ctl volume use {name} COPY`"
            ));
        }
        let namesakes = self.namesakes.borrow();
        let is_another_volume = |copy: u64| {
            namesakes
                .iter()
                .any(|volume| volume.name == name && volume.generation == copy)
        };
        let (other, _) = self
            .generations(name)
            .find(|(copy, path)| !is_another_volume(*copy) && has_files(path))?;
        Some(format!(
            "volume {name} would be empty, but this host has its data in copy {other}. Compare the copies with \
             `ctl volume copies`, then run `ctl volume use {name} {other}` or delete that copy"
        ))
    }

    /// Records which copies are in use, from all tasks of this host.
    pub(crate) fn set_users<'a>(&self, tasks: impl Iterator<Item = &'a Task>) {
        let live = tasks.filter(|task| !task.has_stopped());
        let copies = live.flat_map(|task| task.definition.volume_generations.clone());
        self.in_use.send_replace(copies.collect());
    }

    /// Waits until every task that uses one of the copies has stopped.
    pub(crate) async fn wait_until_unused(&self, copies: &[(String, u64)]) {
        let mut in_use = self.in_use.subscribe();
        let unused = in_use.wait_for(|in_use| !copies.iter().any(|copy| in_use.contains(copy)));
        // This fails only without a sender, and `self` has one.
        drop(unused.await);
    }

    /// Measures every copy. It reads directories, so it blocks.
    pub(crate) fn copies(&self) -> Vec<VolumeCopy> {
        let names = self.kept();
        let all = names
            .iter()
            .flat_map(|name| self.generations(name).map(move |copy| (name, copy)));
        let all: Vec<_> = all.collect();
        let each = MEASURING_TIMEOUT / u32::try_from(all.len().max(1)).unwrap_or(u32::MAX);
        let describe = |(name, (generation, path)): (&String, (u64, PathBuf))| {
            let size = directory_size(&path, Instant::now() + each);
            VolumeCopy {
                name: Some(name.clone()),
                copy: Some(generation.to_string()),
                size_bytes: i64::try_from(size.bytes).ok(),
                partial: Some(size.partial),
                modified_at: Some(size.modified_at.into()),
                ..VolumeCopy::default()
            }
        };
        all.into_iter().map(describe).collect()
    }

    pub(super) fn generations(&self, name: &str) -> impl Iterator<Item = (u64, PathBuf)> + use<> {
        let entries = fs::read_dir(self.directory.join("shared").join(name));
        let entries = entries.into_iter().flatten().flatten();
        entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
    }
}

pub(super) fn has_files(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::fixture::{desired, now};

    #[test]
    fn a_task_waits_while_only_another_copy_of_its_volume_has_data() {
        let directory = tempfile::tempdir().unwrap();
        let volumes = Volumes::new(directory.path().to_owned());
        let mut desired = desired("a1", &["db"]);
        desired.volume_generations = [("data".to_owned(), 7)].into();
        let task = Task::admit(&desired, now()).unwrap();
        assert_eq!(volumes.conflict(&task), None);

        fs::create_dir_all(volumes.shared("data", 9)).unwrap();
        assert_eq!(
            volumes.conflict(&task),
            None,
            "an empty copy has nothing to lose"
        );
        fs::write(volumes.shared("data", 9).join("rows"), vec![1; 100_000]).unwrap();
        assert!(
            volumes
                .conflict(&task)
                .unwrap()
                .contains("`ctl volume use data 9`")
        );
        let [copy] = volumes.copies().try_into().unwrap();
        assert_eq!(
            (copy.name(), copy.copy(), copy.partial()),
            ("data", "9", false)
        );
        assert!(copy.size_bytes() >= 100_000);

        fs::create_dir_all(volumes.shared("data", 7)).unwrap();
        assert_eq!(volumes.conflict(&task), None);
    }
}
