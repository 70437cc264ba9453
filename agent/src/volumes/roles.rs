//! Records when each copy of a volume became, or stopped being, current. A restored control plane uses these records to
//! detect the changes that it lost.

use std::collections::BTreeMap;
use std::path::PathBuf;

use prost::Message as _;
use roadstead_client::durable;
use roadstead_client::proto::agent::{CopyRecord, DesiredVolumes};
use tracing::warn;

use super::Volumes;
use super::copies::has_files;
use crate::task::Task;

type Records = BTreeMap<(String, u64), CopyRecord>;

impl Volumes {
    fn roles_file(&self) -> PathBuf {
        self.directory.join("roles")
    }

    /// Without the file, every copy that the control plane does not know counts as newer.
    fn load_roles(&self) -> Records {
        let bytes = std::fs::read(self.roles_file()).unwrap_or_default();
        let stored = DesiredVolumes::decode(bytes.as_slice()).unwrap_or_default();
        stored
            .copies
            .into_iter()
            .map(|copy| (key(&copy), copy))
            .collect()
    }

    /// Stores the roles that have changed. It must run before a task starts with a new copy.
    pub(crate) fn update_roles(&self, desired: &DesiredVolumes) {
        self.disputed.send_replace(desired.disputed_copies.clone());
        let stored = self.load_roles();
        let mut records = stored.clone();
        // A copy that the control plane has forgotten keeps its record for as long as it has files.
        let listed = BTreeMap::from_iter(desired.copies.iter().map(|copy| (key(copy), copy)));
        records.retain(|key, _| listed.contains_key(key) || self.shared(&key.0, key.1).exists());
        for (key, copy) in listed {
            if records
                .get(&key)
                .is_none_or(|old| old.is_current != copy.is_current)
            {
                records.insert(key, copy.clone());
            }
        }
        if records == stored {
            return;
        }
        let file = DesiredVolumes {
            copies: records.into_values().collect(),
            ..DesiredVolumes::default()
        };
        let saved = std::fs::create_dir_all(&self.directory)
            .and_then(|()| durable::replace(&self.roles_file(), &file.encode_to_vec()));
        if let Err(error) = saved {
            warn!(%error, "cannot record which copies of volumes are current");
        }
    }

    /// Returns the record of every copy that has files.
    pub(crate) fn roles(&self) -> Vec<CopyRecord> {
        let (mut stored, mut roles) = (self.load_roles(), Vec::new());
        for name in self.kept() {
            for (generation, _) in self.generations(&name).filter(|(_, path)| has_files(path)) {
                roles.push(
                    stored
                        .remove(&(name.clone(), generation))
                        .unwrap_or_else(|| CopyRecord {
                            name: name.clone(),
                            generation,
                            ..CopyRecord::default()
                        }),
                );
            }
        }
        roles
    }

    /// Returns whether a task uses a copy that is newer than the backup from which the control plane was restored.
    pub(crate) fn has_disputed_copy(&self, task: &Task) -> bool {
        let generations = &task.definition.volume_generations;
        self.disputed
            .borrow()
            .iter()
            .any(|copy| generations.get(&copy.name) == Some(&copy.generation))
    }
}

fn key(copy: &CopyRecord) -> (String, u64) {
    (copy.name.clone(), copy.generation)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_keeps_the_version_in_which_its_role_last_changed() {
        let directory = tempfile::tempdir().unwrap();
        let volumes = Volumes::new(directory.path().to_owned());
        let record = |is_current, version| CopyRecord {
            name: "data".to_owned(),
            generation: 7,
            cluster: "shop".to_owned(),
            is_current,
            version,
        };
        let update = |copies: &[CopyRecord]| {
            volumes.update_roles(&DesiredVolumes {
                copies: copies.to_vec(),
                ..DesiredVolumes::default()
            });
            Volumes::new(directory.path().to_owned()).roles()
        };
        assert_eq!(update(&[record(true, 10)]), []);
        std::fs::create_dir_all(volumes.shared("data", 7).join("tables")).unwrap();
        assert_eq!(update(&[record(true, 11)]), [record(true, 10)]);
        assert_eq!(update(&[record(false, 12)]), [record(false, 12)]);
        assert_eq!(update(&[]), [record(false, 12)]);

        std::fs::write(volumes.roles_file(), "damaged").unwrap();
        let [unrecorded] = update(&[]).try_into().unwrap();
        assert_eq!((unrecorded.generation, unrecorded.version), (7, 0));
    }
}
