//! Finds the users of a repository's images: services, their past revisions, tasks and active task definitions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Digest, Reference};
use crate::id::{ServiceId, TaskDefinitionId, TaskId};
use crate::state::keys::{RevisionKey, short_repository};
use crate::state::registry::Contents;
use crate::state::service::Deployment;
use crate::state::task::DesiredStatus;
use crate::{ClusterState, Exception, Rejection};

/// Maximum number of users listed in a message.
const MAX_USERS_LISTED: usize = 3;

/// A resource that depends on an image.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum User {
    Service(ServiceId),
    Task(TaskId),
    TaskDefinition(TaskDefinitionId),
    /// A past revision, which a rollback may need.
    PastRevision(ServiceId),
}

/// The users of each tag and each image of one repository.
#[derive(Debug, Default)]
pub struct Users {
    by_reference: BTreeMap<Reference, BTreeSet<User>>,
    /// Digests pulled by services' current deployments and tasks.
    deployed: BTreeSet<Digest>,
}

/// References to the repository, by task definition and container name.
type ImageReferences<'a> = BTreeMap<&'a TaskDefinitionId, BTreeMap<&'a str, Reference>>;

impl Users {
    /// Finds the users of a repository.
    #[must_use]
    pub fn for_repository(state: &ClusterState, repository: &str) -> Self {
        let (mut users, named) = (Self::default(), named(state, repository));
        for (id, containers) in named
            .iter()
            .filter(|(id, _)| state.task_definitions[**id].active())
        {
            users.add(
                containers.values().cloned(),
                &User::TaskDefinition((*id).clone()),
            );
        }
        for service in state.active_services() {
            for deployment in &service.deployments {
                users.add_deployment(&named, deployment, &User::Service(service.id.clone()));
                users.deployed.extend(resolved(&named, deployment));
            }
            let past = service.history.iter().map(|past| &past.deployment);
            for deployment in past.filter(|past| {
                service
                    .deployments
                    .iter()
                    .all(|current| current.id != past.id)
            }) {
                users.add_deployment(&named, deployment, &User::PastRevision(service.id.clone()));
            }
        }
        for task in state
            .tasks
            .values()
            .filter(|task| task.desired_status == DesiredStatus::Running && !task.stopped())
        {
            let Some(containers) = named.get(&task.task_definition) else {
                continue;
            };
            let pulled = task
                .containers
                .iter()
                .filter(|container| containers.contains_key(container.name.as_str()));
            let pulled =
                pulled.filter_map(|container| container.image_digest.as_ref()?.parse().ok());
            users
                .deployed
                .extend(pulled.clone().filter(|_| task.service.is_some()));
            let user = task
                .service_id()
                .map_or_else(|| User::Task(task.id.clone()), User::Service);
            users.add(
                containers
                    .values()
                    .cloned()
                    .chain(pulled.map(Reference::Digest)),
                &user,
            );
        }
        if let Some(contents) = state.registry.repositories.get(repository) {
            users.follow(contents);
        }
        users
    }

    /// Returns whether anything needs an image.
    #[must_use]
    pub fn uses(&self, digest: &Digest) -> bool {
        self.by_reference.contains_key(&digest.clone().into())
    }

    /// Returns whether a service runs an image already.
    #[must_use]
    pub fn is_deployed(&self, digest: &Digest) -> bool {
        self.deployed.contains(digest)
    }

    /// Names the users of a tag or an image, if it has any.
    #[must_use]
    pub fn describe(&self, reference: &Reference) -> Option<String> {
        let users = self.by_reference.get(reference)?;
        let named: Vec<_> = users
            .iter()
            .take(MAX_USERS_LISTED)
            .map(ToString::to_string)
            .collect();
        Some(match users.len().saturating_sub(MAX_USERS_LISTED) {
            0 => named.join(", "),
            more => format!("{} and {more} more", named.join(", ")),
        })
    }

    pub(crate) fn check_unused(&self, reference: &Reference) -> Result<(), Rejection> {
        self.describe(reference).map_or(Ok(()), |users| {
            let message = format!("Image '{reference}' is in use by {users}. It can be deleted once nothing references it.");
            Err(Rejection::new(Exception::ResourceInUse, message))
        })
    }

    fn add(&mut self, references: impl Iterator<Item = Reference>, user: &User) {
        for reference in references {
            self.by_reference
                .entry(reference)
                .or_default()
                .insert(user.clone());
        }
    }

    fn add_deployment(
        &mut self,
        named: &ImageReferences<'_>,
        deployment: &Deployment,
        user: &User,
    ) {
        if let Some(containers) = named.get(&deployment.task_definition) {
            self.add(
                containers
                    .values()
                    .cloned()
                    .chain(resolved(named, deployment).map(Reference::Digest)),
                user,
            );
        }
    }

    /// Propagates usage from tags to their images, and between manifests and their index, which holds the signature and
    /// the other platforms.
    fn follow(&mut self, contents: &Contents) {
        let tags = contents
            .tags
            .iter()
            .map(|(tag, digest)| (Reference::Tag(tag.clone()), digest));
        let children = || {
            contents.images.iter().flat_map(|(index, image)| {
                image
                    .children
                    .iter()
                    .map(move |child| (index, &child.digest))
            })
        };
        let up = children().map(|(index, child)| (child.clone().into(), index));
        let down = children().map(|(index, child)| (index.clone().into(), child));
        for (from, to) in tags.chain(up).chain(down) {
            if let Some(users) = self.by_reference.get(&from).cloned() {
                self.by_reference
                    .entry(to.clone().into())
                    .or_default()
                    .extend(users);
            }
        }
    }
}

fn named<'a>(state: &'a ClusterState, repository: &str) -> ImageReferences<'a> {
    let candidates = RevisionKey::Image(short_repository(repository).to_owned());
    let mut named = ImageReferences::new();
    for definition in state.task_definitions.find(candidates) {
        let id = &definition.id;
        for container in &definition.content.containers {
            let image = state.registry.settings.served_image(&container.image);
            if let Some(image) = image.filter(|image| image.repository == repository) {
                named
                    .entry(id)
                    .or_default()
                    .insert(&container.name, image.reference);
            }
        }
    }
    named
}

/// Returns the digests in this repository that a deployment's tags resolved to.
fn resolved(named: &ImageReferences<'_>, deployment: &Deployment) -> impl Iterator<Item = Digest> {
    let containers = named.get(&deployment.task_definition);
    let own = deployment.images.iter().filter(move |image| {
        containers.is_some_and(|all| all.contains_key(image.container.as_str()))
    });
    own.filter_map(|image| image.digest.parse().ok())
}

impl fmt::Display for User {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Service(id) => write!(formatter, "service {id}"),
            Self::Task(id) => write!(formatter, "task {id}"),
            Self::TaskDefinition(id) => write!(formatter, "task definition {id}"),
            Self::PastRevision(id) => write!(formatter, "a past revision of service {id}"),
        }
    }
}
