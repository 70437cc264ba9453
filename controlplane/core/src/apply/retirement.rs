//! Marks the revisions that releases register, and deletes them when they are due.

use std::sync::Arc;

use crate::id::TaskDefinitionId;
use crate::retirement::Users;
use crate::state::keys::{RevisionKey, short_repository};
use crate::state::registry::Reference;
use crate::state::release::{Kind, Release, Verb};
use crate::{ClusterState, Event, Timestamp};

impl ClusterState {
    /// Marks the revisions that a release has registered from its step `first` on.
    pub(super) fn mark_retirable(&mut self, release: &Release, first: usize) {
        let applied = release
            .steps
            .iter()
            .take(release.next)
            .skip(first)
            .filter(|_| release.retires_revisions);
        let registrations =
            applied.filter(|step| step.kind == Kind::TaskDefinition && step.verb == Verb::Register);

        for id in registrations.filter_map(|step| step.outcome.as_ref()?.revision.as_ref()) {
            if let Some(definition) = self.task_definitions.get_mut(id) {
                Arc::make_mut(definition).is_retirable = true;
            }
        }
    }

    pub(super) fn retire_revisions(
        &mut self,
        ids: &[TaskDefinitionId],
        at: Timestamp,
    ) -> Vec<Event> {
        let users = Users::new(self);
        let definitions = ids.iter().filter_map(|id| self.task_definitions.get(id));
        let due = Vec::from_iter(
            definitions
                .filter(|definition| users.is_due(definition))
                .cloned(),
        );

        let mut events = Vec::new();
        for mut definition in due {
            let retired = Arc::make_mut(&mut definition);
            retired.deregistered_at.get_or_insert(at);
            retired.deleted_at = Some(at);
            events.push(Event::TaskDefinitionDeleted(retired.id.clone()));
            self.task_definitions
                .insert(retired.id.clone(), Arc::clone(&definition));

            for container in &definition.content.containers {
                self.retire_image(&container.image);
            }
        }
        events
    }

    fn has_revision_with(&self, image: &str) -> bool {
        let candidates = self
            .task_definitions
            .find(RevisionKey::Image(short_repository(image).to_owned()));
        let kept = candidates.filter(|definition| definition.deleted_at.is_none());
        kept.flat_map(|definition| &definition.content.containers)
            .any(|container| container.image == image)
    }

    /// `ctl up` tags an image with its ID, and deploys it by its digest. Any other image is a user's.
    fn retire_image(&mut self, name: &str) {
        let Some(image) = self
            .registry
            .settings
            .own_image(name)
            .filter(|_| !self.has_revision_with(name))
        else {
            return;
        };
        let (Reference::Digest(digest), Some(contents)) = (
            &image.reference,
            self.registry.repositories.get_mut(&image.repository),
        ) else {
            return;
        };
        if !contents.tags.values().any(|tagged| tagged == digest)
            || !contents.has_only_build_tags(digest)
        {
            return;
        }

        let children = contents
            .images
            .get(digest)
            .into_iter()
            .flat_map(|index| &index.children);
        for digest in Vec::from_iter(children.map(|child| &child.digest).chain([digest]).cloned()) {
            if let Some(image) = contents.images.get_mut(&digest) {
                Arc::make_mut(image).is_retired = true;
            }
        }
    }
}
