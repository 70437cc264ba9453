//! The limits that all users of a control plane share. Only growth is rejected, so existing resources above a limit remain.
//! `health::limits` reports those that are nearly reached.
//!
//! Format 12 has no limit on projects, previews or volumes, and its logs must replay as they ran. `apply` therefore enforces the limits
//! only after a command from [`ClusterState::activations`]. The scheduler and the API always check them. The same command lifts
//! format 12's limit of 256 hosts in the task network.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::ClusterState;
use super::document::{DocumentKind, project};
use super::keys::SecretKey;
use super::settings::SettingChange;
use crate::advice::{DELETE_PROJECT, DELETE_VOLUME, LARGEST_USERS};
use crate::id::{SecretName, VolumeId};
use crate::{Command, Rejection};

pub const MAX_PROJECTS: usize = 1_000;
pub const MAX_PREVIEWS: usize = 2_000;
pub const MAX_VOLUMES: usize = 10_000;
pub(crate) const MAX_SECRETS: usize = 5_000;
/// ACM: 2,500 imported certificates in a region.
pub(crate) const MAX_CERTIFICATES: usize = 2_500;
pub(crate) const MAX_ACCESS_KEYS: usize = 5_000;
pub(crate) const MAX_ROLES: usize = 5_000;
pub(crate) const MAX_PARAMETERS: usize = 10_000;
/// Higher than any manually managed setup needs.
pub(crate) const MAX_LOG_GROUPS: usize = 10_000;
pub(crate) const MAX_ENVIRONMENT_FILES: usize = 1_000;
pub(crate) const MAX_SCHEDULES: usize = 1000;
/// Maximum number of documents of each kind.
pub(crate) const MAX_DOCUMENTS_PER_KIND: usize = 5_000;
const MAX_LOG_STREAMS: usize = 50_000;
/// Of secrets, parameters and environment files. Every server holds them in memory and in each snapshot, as it does uploads.
pub(crate) const MAX_SEALED_BYTES: usize = 32 << 20;
pub(crate) const MAX_UPLOADED_BYTES: usize = 256 << 20;
/// Each has up to 64 KiB.
pub(crate) const MAX_UPLOAD_PARTS: usize = 50_000;

/// The only part of a project's document that `apply` reads. It must never change.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProjectKind {
    preview_of: Option<String>,
}

/// Returns the project that a document is a preview of. An unreadable document counts as a project.
pub(crate) fn preview_parent(document: &str) -> Option<String> {
    let kind: ProjectKind = serde_json::from_str(document).ok()?;
    kind.preview_of
}

impl ClusterState {
    /// Returns the commands that turn on the rules that old logs replay without. The leader writes them as soon as it can.
    #[must_use]
    pub fn activations(&self) -> Vec<Command> {
        let switches = [
            (self.settings.enforces_limits, SettingChange::EnforceLimits),
            (self.settings.has_higher_limits, SettingChange::RaiseLimits),
            (
                self.settings.restarts_sources,
                SettingChange::RestartSources,
            ),
            (
                self.settings.has_safe_defaults,
                SettingChange::AdoptSafeDefaults,
            ),
        ];
        switches
            .into_iter()
            .filter(|(is_on, _)| !is_on)
            .map(|(_, change)| Command::ChangeSetting(change))
            .collect()
    }

    pub(crate) fn max_documents(&self, kind: DocumentKind) -> Option<usize> {
        if kind == DocumentKind::LogStream && self.settings.has_higher_limits {
            Some(MAX_LOG_STREAMS)
        } else if [DocumentKind::StackResource, DocumentKind::StackEvent].contains(&kind) {
            // Each stack has its own limits, and a shared one could stop a rollback.
            None
        } else {
            Some(MAX_DOCUMENTS_PER_KIND)
        }
    }

    /// Returns whether a secret counts towards the limits on uploads instead of those on secrets.
    pub(crate) fn counts_as_upload(&self, secret: &SecretName) -> bool {
        self.settings.has_higher_limits && project::uploader(secret.as_str()).is_some()
    }

    /// Returns the number and the bytes of the secrets that [count as uploads](Self::counts_as_upload).
    pub(crate) fn uploads(&self) -> [usize; 2] {
        [SecretKey::Upload, SecretKey::UploadedBytes].map(|key| {
            if self.settings.has_higher_limits {
                self.secrets.total(&key)
            } else {
                0
            }
        })
    }

    /// Returns the bytes that count towards [`MAX_SEALED_BYTES`].
    pub(crate) fn sealed_bytes(&self) -> usize {
        let parameters = self.parameters.values().map(|parameter| &parameter.value);
        let files = self.environment_files.values().map(|file| &file.content);
        let keys = self.access_keys.values().map(|key| &key.secret);
        let others: usize = parameters
            .chain(files)
            .chain(keys)
            .map(|value| value.bytes.len())
            .sum();

        let [_, uploaded] = self.uploads();
        self.secrets.total(&SecretKey::Bytes) - uploaded + others
    }

    /// Checks that one more secret with this name may be created.
    pub(crate) fn check_secret_limit(&self, name: &SecretName) -> Result<(), Rejection> {
        let [parts, _] = self.uploads();
        let message = if self.counts_as_upload(name) {
            (parts >= MAX_UPLOAD_PARTS).then(|| format!("Projects may upload {MAX_UPLOAD_PARTS} parts of files in total. {LARGEST_USERS}"))
        } else {
            (self.secrets.len() - parts >= MAX_SECRETS).then(|| {
                format!("The limit of {MAX_SECRETS} secrets has been reached; delete some.")
            })
        };
        message.map_or(Ok(()), |message| Err(Rejection::limit_exceeded(message)))
    }

    /// Checks that one more project, or one more preview, may be created.
    ///
    /// # Errors
    /// Names the limit.
    pub fn check_project_limit(&self, as_preview: bool) -> Result<(), Rejection> {
        let (count, limit, noun) = if as_preview {
            (self.previews.len(), MAX_PREVIEWS, "previews")
        } else {
            let all = self.documents_of(DocumentKind::Project).count();
            (all - self.previews.len(), MAX_PROJECTS, "projects")
        };
        if count < limit {
            return Ok(());
        }
        Err(Rejection::limit_exceeded(format!(
            "The control plane has reached its limit of {limit} {noun}. {DELETE_PROJECT}"
        )))
    }

    /// Checks that those of the volumes that do not exist may be created.
    ///
    /// # Errors
    /// Names the limit.
    pub fn check_volume_limit<'a>(
        &'a self,
        volumes: impl IntoIterator<Item = &'a VolumeId>,
    ) -> Result<(), Rejection> {
        let is_new = |id: &&VolumeId| !self.volumes.contains_key(*id);
        let mut new = BTreeSet::from_iter(volumes.into_iter().filter(is_new));
        let Some(first) = new.first().copied() else {
            return Ok(());
        };
        // A restore creates its volume when it ends, and is not checked again then.
        let restores = self.volume_jobs().filter(|job| job.destination().is_some());
        new.extend(
            restores
                .flat_map(|job| &job.parts)
                .map(|part| &part.volume)
                .filter(is_new),
        );
        if self.volumes.len() + new.len() <= MAX_VOLUMES {
            return Ok(());
        }
        Err(Rejection::limit_exceeded(format!(
            "Volume {} would exceed the control plane's limit of {MAX_VOLUMES} volumes. {DELETE_VOLUME}",
            first.name
        )))
    }

    pub(crate) fn enforce_project_limit(&self, document: &str) -> Result<(), Rejection> {
        if self.settings.enforces_limits {
            self.check_project_limit(preview_parent(document).is_some())?;
        }
        Ok(())
    }

    pub(crate) fn enforce_volume_limit<'a>(
        &'a self,
        volumes: impl IntoIterator<Item = &'a VolumeId>,
    ) -> Result<(), Rejection> {
        if self.settings.enforces_limits {
            self.check_volume_limit(volumes)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::document::{DocumentId, removal};
    use crate::state::encoding::{decode_state, encode_state};

    const PROJECT: &str = r#"{"previewOf":null}"#;
    const PREVIEW: &str = r#"{"previewOf":"shop"}"#;

    fn put(state: &mut ClusterState, name: &str, after: &str) -> Result<(), Rejection> {
        let id = DocumentId {
            kind: DocumentKind::Project,
            name: name.to_owned(),
        };
        let before = state.documents.get(&id).map(ToString::to_string);
        let after = Some(after.to_owned());
        state
            .apply(Command::ChangeDocument { id, before, after })
            .map(drop)
    }

    #[test]
    fn the_text_of_a_stored_project_shows_its_parent() {
        for parent in [None, Some("shop")] {
            let record = project::Project {
                name: r#""previewOf":"other""#.to_owned(),
                preview_of: parent.map(str::to_owned),
                ..project::Project::default()
            };
            let text = serde_json::to_string(&record).unwrap();
            assert_eq!(preview_parent(&text).as_deref(), parent);
        }
    }

    #[test]
    fn the_index_of_previews_follows_every_change_and_survives_a_snapshot() {
        let mut state = ClusterState::default();
        for (name, text) in [
            ("kept", PREVIEW),
            ("deleted", PREVIEW),
            ("was-a-preview", PREVIEW),
            ("was-a-preview", PROJECT),
            ("was-a-project", PROJECT),
            ("was-a-project", PREVIEW),
            ("damaged", r#"{"previewOf":"shop""#),
        ] {
            put(&mut state, name, text).unwrap();
        }
        state
            .apply(removal::<project::Project>(&state, "deleted"))
            .unwrap();
        assert!(state.previews.keys().eq(["kept", "was-a-project"]));

        let mut loaded = decode_state(&encode_state(&state).unwrap()).unwrap();
        loaded.rebuild_indices();
        assert_eq!(loaded.previews, state.previews);
    }

    #[test]
    fn an_older_log_may_exceed_a_limit_and_keeps_its_projects() {
        for (full, count, other, message) in [
            (PROJECT, MAX_PROJECTS + 1, PREVIEW, "limit of 1000 projects"),
            (PREVIEW, MAX_PREVIEWS, PROJECT, "limit of 2000 previews"),
        ] {
            let mut state = ClusterState::default();
            for number in 0..count {
                put(&mut state, &number.to_string(), full).unwrap();
            }
            for activation in state.activations() {
                state.apply(activation).unwrap();
            }
            assert!(state.activations().is_empty());

            let rejection = put(&mut state, "new", full).unwrap_err();
            assert!(rejection.message.contains(message), "{rejection}");
            put(&mut state, "0", &format!("{full} ")).unwrap();
            put(&mut state, "new", other).unwrap();
        }
    }
}
