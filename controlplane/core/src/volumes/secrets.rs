//! Keeps a deleted project's secrets and variables for as long as its volumes, and recovers them together.
//!
//! The copies are not secrets of the API, so their names are free at once, and a new project starts with new passwords.

use crate::id::{ClusterName, SecretName};
use crate::state::document::project::{self, Project, Resource, ResourceKind};
use crate::state::document::{self, DocumentKind};
use crate::state::release::configuration::Configuration;
use crate::state::release::{Declarations, ProjectId, ReleaseChange};
use crate::state::secret::{CURRENT, PREVIOUS, Secret, SecretProtection};
use crate::state::tagged::TaggedResource;
use crate::state::volume::{DeletedProject, DeletedVolume, VolumeChange};
use crate::{ClusterState, Command, Rejection, Timestamp, delegation};

/// Returns the commands that copy a secret into a project's deleted volumes.
#[must_use]
pub fn keep(
    state: &ClusterState,
    cluster: &ClusterName,
    project: &Project,
    secret: &str,
    at: Timestamp,
) -> Vec<Command> {
    let owner = DeletedProject {
        name: project.name.clone(),
        preview_of: project.preview_of.clone(),
        is_delegated: project.is_delegated(),
    };

    let newest = project.names(ResourceKind::Volume).filter_map(|name| {
        let namesakes = state
            .deleted_volumes()
            .filter(|deleted| deleted.id.cluster == *cluster && deleted.id.name == name);
        namesakes.max_by_key(|deleted| deleted.deleted_at)
    });
    newest
        .filter(|deleted| deleted.project.as_ref().is_none_or(|known| *known == owner))
        .map(|deleted| {
            VolumeChange::KeepSecret(deleted.files(), owner.clone(), SecretName::new(secret)).at(at)
        })
        .collect()
}

/// The secrets' part in the recovery of a volume.
#[derive(Debug, Default)]
pub struct Recovery {
    pub commands: Vec<Command>,
    /// For the user.
    pub notes: Vec<String>,
}

/// Plans the recovery of a deleted volume's secrets. It never replaces a current value.
///
/// # Errors
/// Fails if the project's record cannot be read or written.
pub fn recover(
    state: &ClusterState,
    deleted: &DeletedVolume,
    at: Timestamp,
) -> Result<Recovery, Rejection> {
    let mut recovery = Recovery::default();
    let Some(owner) = &deleted.project else {
        return Ok(recovery);
    };
    let key = project::key(&deleted.id.cluster, &owner.name);
    let stored = document::find::<Project>(state, &key)?;

    if has_other_owner(state, &deleted.id.cluster, owner, stored.as_ref()) {
        let note = format!(
            "the secrets of project {} are not recovered, because its name now has another owner",
            owner.name
        );
        recovery.notes.push(note);
        return Ok(recovery);
    }

    // The record reserves the name, so that no project in another cluster gets the secrets.
    let mut record = stored.unwrap_or_else(|| Project {
        name: owner.name.clone(),
        preview_of: owner.preview_of.clone(),
        delegated: owner.is_delegated.then_some(true),
        ..Project::default()
    });
    record.resources.insert(Resource {
        kind: ResourceKind::Volume,
        name: deleted.id.name.clone(),
    });
    recovery
        .commands
        .push(document::replacement(state, &key, &record)?);

    for secret in deleted.secrets.values() {
        recovery.add(state, secret, at);
    }
    if let Some(variables) = &deleted.variables {
        recovery.add_variables(
            state,
            ProjectId::new(&deleted.id.cluster, &owner.name),
            variables,
            at,
        );
    }
    Ok(recovery)
}

fn has_other_owner(
    state: &ClusterState,
    cluster: &ClusterName,
    owner: &DeletedProject,
    stored: Option<&Project>,
) -> bool {
    if let Some(stored) = stored {
        return stored.is_delegated() != owner.is_delegated;
    }

    let slug = project::slug(&owner.name);
    let mut names = state
        .documents_of(DocumentKind::Project)
        .filter_map(|(key, _)| key.split_once(':'));
    names.any(|(_, name)| project::has_slug(name, &slug))
        || owner.is_delegated && !delegation::is_name_unused(state, cluster, &owner.name)
}

impl Recovery {
    fn add(&mut self, state: &ClusterState, secret: &Secret, at: Timestamp) {
        let (name, Some(version)) = (&secret.name, secret.staged(CURRENT).cloned()) else {
            return;
        };
        let note = match state.secrets.get(name) {
            // Another volume of the project has brought it back.
            Some(current) if current.version(&version.id).is_some() => return,
            Some(current) if current.policy != secret.policy || current.delete_at.is_some() => {
                format!(
                    "secret {name} is not recovered, because its successor has another policy or is being deleted"
                )
            }
            Some(_) => {
                let stages = vec![PREVIOUS.to_owned()];
                self.commands.push(Command::PutSecretValue {
                    name: name.clone(),
                    version,
                    stages,
                });
                format!(
                    "secret {name} has a newer value; `ctl secret rollback {name}` selects the one of this data"
                )
            }
            None => {
                self.commands.extend(creation(secret, at));
                format!("recovered secret {name}")
            }
        };
        if project::sealed_hash(name.as_str()).is_none() {
            self.notes.push(note);
        }
    }

    /// A project that was deployed again gets only the variables and the env files that it lacks.
    fn add_variables(
        &mut self,
        state: &ClusterState,
        project: ProjectId,
        kept: &Configuration,
        at: Timestamp,
    ) {
        let current = state.configuration(&project).map(AsRef::as_ref);
        let mut merged = current.unwrap_or(kept).clone();
        merged.variables = kept
            .variables
            .clone()
            .into_iter()
            .chain(merged.variables)
            .collect();
        merged.env_files = kept
            .env_files
            .clone()
            .into_iter()
            .chain(merged.env_files)
            .collect();
        if current == Some(&merged) {
            return;
        }

        self.notes.push(format!(
            "recovered the stored variables of project {}",
            project.name
        ));
        let declarations = Declarations {
            configuration: Some(merged.into()),
            ..Declarations::default()
        };
        self.commands.push(
            ReleaseChange::Declare {
                project,
                declarations,
            }
            .at(at),
        );
    }
}

/// Its key, policy and tags can all restrict access.
fn creation(secret: &Secret, at: Timestamp) -> [Command; 4] {
    let name = || secret.name.clone();
    let protect = |protection| Command::ProtectSecret {
        name: name(),
        protection,
    };
    [
        Command::CreateSecret {
            name: name(),
            description: secret.description.clone(),
            version: secret.staged(CURRENT).cloned(),
            at,
        },
        protect(SecretProtection::Policy(secret.policy.clone())),
        protect(SecretProtection::Key {
            kms_key_id: secret.kms_key_id.clone(),
            reencrypted: Default::default(),
        }),
        Command::Tag {
            resource: TaggedResource::Secret(name()),
            added: secret.tags.clone(),
            removed: Vec::new(),
        },
    ]
}
