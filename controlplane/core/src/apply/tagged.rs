//! Adds and removes tags.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::document::project::express;
use crate::state::tag::{self, TagChange, TagPairs};
use crate::state::tagged::TaggedResource;
use crate::{Event, Rejection};

impl ClusterState {
    fn tags_to_change(&mut self, resource: &TaggedResource) -> Option<&mut TagPairs> {
        Some(match resource {
            TaggedResource::Cluster(name) => &mut Arc::make_mut(self.clusters.get_mut(name)?).tags,
            TaggedResource::Service(id) => {
                let service = Arc::make_mut(self.services.get_mut(id)?);
                &mut service.spec.settings.tags
            }
            TaggedResource::TaskDefinition(id) => {
                let definition = Arc::make_mut(self.task_definitions.get_mut(id)?);
                &mut definition.content.tags
            }
            TaggedResource::Task(_, id) => {
                &mut Arc::make_mut(self.tasks.get_mut(id)?).settings.tags
            }
            TaggedResource::ContainerInstance(_, id) => {
                &mut Arc::make_mut(self.container_instances.get_mut(id)?).tags
            }
            TaggedResource::LogGroup(name) => &mut self.log_groups.get_mut(name)?.tags,
            TaggedResource::LoadBalancer(name) => {
                &mut Arc::make_mut(self.load_balancers.get_mut(name)?).tags
            }
            TaggedResource::TargetGroup(name) => {
                &mut Arc::make_mut(self.target_groups.get_mut(name)?).tags
            }
            TaggedResource::Listener(id) => &mut Arc::make_mut(self.listeners.get_mut(id)?).tags,
            TaggedResource::Rule(listener, id) => {
                let listener = Arc::make_mut(self.listeners.get_mut(listener)?);
                let mut rules = listener.rules.iter_mut();
                &mut rules.find(|(other, _)| other == id)?.1.tags
            }
            TaggedResource::Secret(name) => &mut Arc::make_mut(self.secrets.get_mut(name)?).tags,
            TaggedResource::Parameter(name) => {
                &mut Arc::make_mut(self.parameters.get_mut(name)?).tags
            }
            TaggedResource::Certificate(id) => {
                &mut Arc::make_mut(self.certificates.get_mut(id)?).tags
            }
        })
    }

    /// Adds and removes tags. Added tags overwrite those with the same key.
    pub(super) fn tag(
        &mut self,
        resource: TaggedResource,
        added: TagPairs,
        removed: &[String],
    ) -> Result<Vec<Event>, Rejection> {
        let before = self.tags(&resource)?;
        let mut tags = before.to_vec();
        let removed = removed.to_vec();
        TagChange { added, removed }.apply(&mut tags)?;
        // Every version must decide a logged command alike, and this check has always covered the older tags too.
        tag::check(&tags)?;
        if let TaggedResource::Service(id) = &resource
            && tags.contains(&express::marker(id)) != before.contains(&express::marker(id))
        {
            let text = "The tag roadstead:project of an Express service cannot be changed.";
            return Err(Rejection::invalid(text));
        }
        if tags == before {
            return Ok(Vec::new());
        }
        if let Some(changed) = self.tags_to_change(&resource) {
            *changed = tags;
        }
        Ok(vec![Event::TagsChanged(resource)])
    }
}
