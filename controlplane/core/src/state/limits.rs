//! Limits the numbers of projects, previews and volumes. Only creation is rejected, so existing resources above a limit
//! remain.
//!
//! Format 12 has none of these limits, and its commands must have the same result on every server. `apply` therefore
//! enforces the limits only after the command from [`ClusterState::limits_activation`]. The scheduler and the API
//! always check them. The same command lifts format 12's limit of 256 hosts in the task network.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::ClusterState;
use super::document::DocumentKind;
use super::settings::SettingChange;
use crate::advice::{DELETE_PROJECT, DELETE_VOLUME};
use crate::id::VolumeId;
use crate::{Command, Exception, Rejection};

pub const MAX_PROJECTS: usize = 1_000;
pub const MAX_PREVIEWS: usize = 2_000;
pub const MAX_VOLUMES: usize = 10_000;

/// The only part of a project's document that `apply` reads. It must never change.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProjectKind {
    preview_of: Option<String>,
}

fn is_preview(document: &str) -> bool {
    serde_json::from_str(document).is_ok_and(|kind: ProjectKind| kind.preview_of.is_some())
}

impl ClusterState {
    /// Returns the command that makes `apply` enforce the limits, once the state is halfway to one of them.
    ///
    /// Smaller installations never write it, so it cannot stop an older server that the leader has not heard from yet.
    #[must_use]
    pub fn limits_activation(&self) -> Option<Command> {
        let is_needed = !self.settings.enforces_limits
            && (self.volumes.len() >= MAX_VOLUMES / 2
                || self.network.hosts.len() >= super::network::MESH_HOSTS / 2
                || self.documents_of(DocumentKind::Project).count() >= MAX_PROJECTS / 2);
        is_needed.then_some(Command::ChangeSetting(SettingChange::EnforceLimits))
    }

    /// Checks that one more project, or one more preview, may be created.
    ///
    /// # Errors
    /// Names the limit.
    pub fn check_project_limit(&self, as_preview: bool) -> Result<(), Rejection> {
        let (limit, noun) = if as_preview {
            (MAX_PREVIEWS, "previews")
        } else {
            (MAX_PROJECTS, "projects")
        };
        let documents = || self.documents_of(DocumentKind::Project);
        // The first count avoids parsing.
        if documents().count() < limit
            || documents()
                .filter(|(_, text)| is_preview(text) == as_preview)
                .count()
                < limit
        {
            return Ok(());
        }
        Err(Rejection::new(
            Exception::LimitExceeded,
            format!("The control plane has reached its limit of {limit} {noun}. {DELETE_PROJECT}"),
        ))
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
        Err(Rejection::new(
            Exception::LimitExceeded,
            format!(
                "Volume {} would exceed the control plane's limit of {MAX_VOLUMES} volumes. {DELETE_VOLUME}",
                first.name
            ),
        ))
    }

    pub(crate) fn enforce_project_limit(&self, document: &str) -> Result<(), Rejection> {
        if self.settings.enforces_limits {
            self.check_project_limit(is_preview(document))?;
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
    use crate::state::document::DocumentId;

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
    fn an_older_log_may_exceed_a_limit_and_keeps_its_projects() {
        for (full, count, other, message) in [
            (PROJECT, MAX_PROJECTS + 1, PREVIEW, "limit of 1000 projects"),
            (PREVIEW, MAX_PREVIEWS, PROJECT, "limit of 2000 previews"),
        ] {
            let mut state = ClusterState::default();
            assert!(state.limits_activation().is_none());
            for number in 0..count {
                put(&mut state, &number.to_string(), full).unwrap();
            }
            let activation = state.limits_activation().unwrap();
            assert!(crate::format::unknown_to(12, &activation).is_some());
            state.apply(activation).unwrap();
            assert!(state.limits_activation().is_none());

            let rejection = put(&mut state, "new", full).unwrap_err();
            assert!(rejection.message.contains(message), "{rejection}");
            put(&mut state, "0", &format!("{full} ")).unwrap();
            put(&mut state, "new", other).unwrap();
        }
    }
}
