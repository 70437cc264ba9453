//! Replaces the families in a plan with exact revisions.
//!
//! Families belong to no cluster, and any operator can add a revision to one. A request that named only the family would run
//! whichever revision is the newest at that moment.

use std::collections::BTreeMap;

use super::found::Found;
use super::plan::Action;
use crate::output::arn::last_part;

/// `FAMILY:REVISION` by family.
#[derive(Debug)]
pub(super) struct Revisions(BTreeMap<String, String>);

impl Revisions {
    /// Starts with the revisions that the plan compared with the file. A family that differs is registered before its first use.
    pub(super) fn from_found(found: &Found) -> Self {
        let newest = found.newest.iter();
        Self(BTreeMap::from_iter(
            newest.map(|(family, revision)| (family.clone(), revision.name())),
        ))
    }

    pub(super) fn add_registered(&mut self, family: &str, arn: &str) {
        self.0.insert(family.to_owned(), last_part(arn).to_owned());
    }

    pub(super) fn pin(&self, action: &mut Action) {
        let reference = match action {
            Action::CreateService(request) => &mut request.task_definition,
            Action::UpdateService(request) => &mut request.task_definition,
            Action::RunJob(job) => &mut job.run.task_definition,
            Action::CreateSchedule(request) | Action::ModifySchedule(request) => {
                &mut request.run_task.get_or_insert_default().task_definition
            }
            Action::Keep
            | Action::CreateCluster
            | Action::Register(_)
            | Action::CreateTargetGroup(_)
            | Action::ModifyTargetGroup(_)
            | Action::CreateLoadBalancer(_)
            | Action::CreateListener(_)
            | Action::ModifyListener(_)
            | Action::CreateRule(_)
            | Action::ModifyRule(_)
            | Action::DeleteListener(_)
            | Action::DeleteRule(_)
            | Action::DeleteService
            | Action::CreateScaling(_)
            | Action::ModifyScaling(_)
            | Action::SwitchProtocol(..)
            | Action::CreateSecret(_)
            | Action::RequestCertificate(_)
            | Action::DeleteSchedule
            | Action::Impossible(_) => return,
        };
        let family = last_part(reference.as_deref().unwrap_or_default());
        if let Some(revision) = self.0.get(family) {
            *reference = Some(revision.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::console::Schedule;
    use roadstead_client::proto::ecs::{KeyValuePair, RunTaskRequest, TaskDefinition};

    use super::*;
    use crate::command::apply::compose::tests::convert;
    use crate::command::apply::found::Revision;
    use crate::command::apply::{plan, view};

    const REPORT: &str = "services: {report: {image: a, x-roadstead: {schedule: '0 3 * * *'}}}";

    fn arn(family: &str, number: i32) -> String {
        format!("arn:aws:ecs:r:1:task-definition/{family}:{number}")
    }

    fn revision(family: &str, number: i32, variables: &[&str]) -> (String, Revision) {
        let mut task_definition = TaskDefinition {
            task_definition_arn: Some(arn(family, number)),
            container_definitions: vec![Default::default()],
            ..TaskDefinition::default()
        };
        task_definition.container_definitions[0].environment =
            Vec::from_iter(variables.iter().map(|name| KeyValuePair {
                name: Some((*name).to_owned()),
                value: Some("1".to_owned()),
            }));
        let revision = Revision {
            task_definition,
            tags: Vec::new(),
        };
        (family.to_owned(), revision)
    }

    /// Plans `REPORT`, whose variables are A and B, against a schedule that runs `scheduled` and a newest revision 4.
    fn replan(scheduled: &str, newest_variables: &[&str]) -> String {
        let (project, _) = convert(REPORT).unwrap();
        let wanted = project.schedules[0].clone();
        let schedule = Schedule {
            schedule_expression: wanted.schedule_expression,
            timezone: wanted.timezone,
            run_task: Some(RunTaskRequest {
                task_definition: Some(scheduled.to_owned()),
                ..wanted.run_task.unwrap()
            }),
            ..Schedule::default()
        };
        let found = Found {
            newest: [revision("shop-report", 4, newest_variables)].into(),
            next: [revision("shop-report", 5, &["A", "B"])].into(),
            schedules: [("shop-report".to_owned(), schedule)].into(),
            ..Found::default()
        };
        view::text(&plan::plan(&project, &found, false))
    }

    #[test]
    fn services_jobs_and_schedules_use_the_verified_or_registered_revision() {
        let file = "services:
  web: {image: a, x-roadstead: {release: migrate}}
  report: {image: a, x-roadstead: {schedule: '0 3 * * *'}}";
        let (project, _) = convert(file).unwrap();
        let found = Found {
            newest: ["shop-web", "shop-web-release", "shop-report"]
                .map(|family| revision(family, 4, &[]))
                .into(),
            ..Found::default()
        };
        let mut revisions = Revisions::from_found(&found);
        revisions.add_registered("shop-report", &arn("shop-report", 6));
        let mut used = Vec::new();
        for mut change in plan::plan(&project, &found, false) {
            revisions.pin(&mut change.action);
            used.extend(match change.action {
                Action::RunJob(job) => job.run.task_definition,
                Action::CreateService(request) => request.task_definition,
                Action::CreateSchedule(request) => request.run_task.unwrap().task_definition,
                _ => None,
            });
        }
        assert_eq!(used, ["shop-web-release:4", "shop-web:4", "shop-report:6"]);
    }

    #[test]
    fn a_schedule_changes_unless_it_is_pinned_to_the_files_revision() {
        assert!(replan("shop-report:4", &["A", "B"]).starts_with("no changes"));
        let unpinned = replan("shop-report", &["A", "B"]);
        assert!(
            unpinned.contains("taskDefinition: shop-report → shop-report:4"),
            "{unpinned}"
        );
    }

    #[test]
    fn a_newest_revision_that_is_not_identical_is_not_adopted() {
        for variables in [&["A", "B", "LD_PRELOAD"][..], &["B", "A"][..]] {
            let plan = replan("shop-report:3", variables);
            assert!(
                plan.starts_with("register   task definition shop-report")
                    && plan.contains("taskDefinition: shop-report:3 → shop-report:5"),
                "{plan}"
            );
        }
    }
}
