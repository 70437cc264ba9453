//! Applies the steps of a rotation of the sealing key.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::state::sealed::Sealed;
use crate::state::sealed::rotation::{KeyRotation, Replacement, RotationStep};
use crate::{ClusterState, Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn rotate_sealing_key(
        &mut self,
        step: RotationStep,
    ) -> Result<Vec<Event>, Rejection> {
        match step {
            RotationStep::Start {
                fingerprint,
                replaces,
                retired_keys,
                at,
            } => self.start_key_rotation(fingerprint, &replaces, retired_keys, at),
            RotationStep::Reseal { values, remaining } => self.reseal(&values, remaining),
            RotationStep::Finish { at } => self.finish_key_rotation(at),
        }
    }

    fn start_key_rotation(
        &mut self,
        fingerprint: String,
        replaces: &str,
        retired_keys: BTreeMap<String, Sealed>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if self.is_rotating_key() || self.sealing_key.as_deref() != Some(replaces) {
            return Err(Rejection::stale("another rotation has started"));
        }
        let earlier = self
            .key_rotation
            .iter()
            .flat_map(|rotation| rotation.retired_keys.keys());
        if !earlier
            .map(String::as_str)
            .chain([replaces])
            .all(|key| retired_keys.contains_key(key))
        {
            return Err(Rejection::client(
                "The rotation would lose a key that older volume snapshots need.",
            ));
        }
        let job_key = |job: &u64| {
            (
                *job,
                self.volume_job_key(*job).unwrap_or(replaces).to_owned(),
            )
        };
        let volume_job_keys = self.storage.jobs.keys().map(job_key).collect();
        // A repository records its key after its first snapshot, but an agent may already have its password.
        let repositories = &mut Arc::make_mut(&mut self.storage).repositories;
        for (id, mut repository) in repositories.clone() {
            if repository.sealing_key.is_none() {
                Arc::make_mut(&mut repository).sealing_key = Some(replaces.to_owned());
                repositories.insert(id, repository);
            }
        }
        self.sealing_key = Some(fingerprint);
        self.key_rotation = Some(Arc::new(KeyRotation {
            started_at: at,
            finished_at: None,
            resealed: 0,
            remaining: 0,
            retired_keys,
            volume_job_keys,
        }));
        Ok(vec![Event::SealingKeyRotationStarted])
    }

    /// A value that was overwritten or deleted in the meantime is skipped.
    fn reseal(&mut self, values: &[Replacement], remaining: u32) -> Result<Vec<Event>, Rejection> {
        let mut by_nonce = BTreeMap::new();
        for Replacement { nonce, value } in values {
            if self.sealing_key.as_ref() != Some(&value.with) {
                return Err(Rejection::stale("the sealing key has changed"));
            }
            by_nonce.insert(nonce.clone(), value);
        }
        let mut state = self.with_sealed_replaced(&mut |old: &Sealed| {
            self.retired_key(&old.with)?;
            by_nonce.get(old.nonce()).copied().cloned()
        })?;
        if let Some(rotation) = state.key_rotation.as_mut().map(Arc::make_mut) {
            let count = u32::try_from(values.len()).unwrap_or(u32::MAX);
            rotation.resealed = rotation.resealed.saturating_add(count);
            rotation.remaining = remaining;
        }
        // The key of a listener's login cookies is derived from the key of its client secret.
        state.note_routes_changed();
        *self = state;
        Ok(vec![Event::SecretsReencrypted])
    }

    fn finish_key_rotation(&mut self, at: Timestamp) -> Result<Vec<Event>, Rejection> {
        if !self.is_rotating_key() || !self.values_to_reseal()?.is_empty() {
            return Err(Rejection::stale("the rotation cannot finish now"));
        }
        if let Some(rotation) = self.key_rotation.as_mut().map(Arc::make_mut) {
            (rotation.finished_at, rotation.remaining) = (Some(at), 0);
        }
        Ok(vec![Event::SealingKeyRotationFinished])
    }
}
