//! Records the declarations and the removals of projects.

use std::sync::Arc;

use crate::id::ClusterName;
use crate::state::release::{Declarations, Kind, ProjectId, Release, Removal, Verb};
use crate::{ClusterState, Event, Rejection};

impl ClusterState {
    pub(super) fn declare(
        &mut self,
        project: ProjectId,
        additions: Declarations,
    ) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(&project.cluster)?;

        let stored = self.declarations.entry(project).or_default();
        stored.fields.extend(additions.fields);
        stored.depends_on.extend(additions.depends_on);
        stored.configuration = additions.configuration.or(stored.configuration.take());
        Ok(Vec::new())
    }

    /// Records the fields of a release's next steps, which this write applies.
    pub(super) fn declare_steps(&mut self, release: &Release, count: usize) {
        let project = ProjectId::new(&release.id.cluster, &release.id.project);
        let Some(stored) = self.declarations.get_mut(&project) else {
            return;
        };

        for step in release.steps.iter().skip(release.next).take(count) {
            let resource = (step.kind, step.name.clone());
            match &step.fields {
                Some(fields) => stored.fields.insert(resource, fields.declared.clone()),
                None => stored.fields.remove(&resource),
            };
            if (step.verb, step.kind) == (Verb::Delete, Kind::Service) {
                stored.depends_on.remove(&step.name);
            }
        }
    }

    pub(super) fn change_removal(
        &mut self,
        project: ProjectId,
        before: Option<&Arc<Removal>>,
        after: Option<Arc<Removal>>,
    ) -> Result<Vec<Event>, Rejection> {
        if self.removals.get(&project) != before {
            return Err(Rejection::stale(format!(
                "the deletion of project {} has advanced",
                project.name
            )));
        }

        match after {
            Some(removal) => self.removals.insert(project, removal),
            None => self.removals.remove(&project),
        };
        Ok(Vec::new())
    }

    pub(super) fn forget_declarations_in(&mut self, cluster: &ClusterName) {
        let all = std::mem::take(&mut self.declarations).into_iter();
        self.declarations = all
            .filter(|(project, _)| project.cluster != *cluster)
            .collect();
    }
}
