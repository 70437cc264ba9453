//! One-shot jobs and schedules.

use roadstead_client::proto::console::PutScheduleRequest;
use roadstead_client::proto::ecs::RunTaskRequest;

use super::{Action, Change, prune, service};
use crate::command::apply::difference::{self, Scope};
use crate::command::apply::found::Found;
use crate::command::apply::project::Project;
use crate::output::arn::last_part;

pub(super) fn plan(project: &Project, found: &Found, prunes: bool) -> Vec<Change> {
    let mut changes = Vec::new();
    // What was a service before would otherwise keep running beside its job.
    let names = project
        .jobs
        .iter()
        .map(|job| job.run.task_definition())
        .chain(project.schedules.iter().map(PutScheduleRequest::name));
    let replaced = names.filter(|name| {
        found
            .services
            .get(*name)
            .is_some_and(|service| prune::belongs_to(service, project.record.project.name()))
    });
    for name in replaced {
        let action = if prunes || found.services[name].load_balancers.is_empty() {
            Action::DeleteService
        } else {
            Action::Impossible(
                "it serves requests, and the file makes it a job; pass --prune to delete it"
                    .to_owned(),
            )
        };
        changes.push(Change::of("service", name, action));
    }

    for job in &project.jobs {
        let family = job.run.task_definition();
        let has_run = project.record.project.completed_jobs.get(family)
            == Some(&service::revision(Some(family), found));
        changes.push(Change::of(
            "job",
            family,
            if has_run {
                Action::Keep
            } else {
                Action::RunJob(Box::new(job.clone()))
            },
        ));
    }
    for wanted in &project.schedules {
        let family = wanted
            .run_task
            .as_ref()
            .map(RunTaskRequest::task_definition);
        changes.push(match found.schedules.get(wanted.name()) {
            None => Change::of(
                "schedule",
                wanted.name(),
                Action::CreateSchedule(Box::new(wanted.clone())),
            ),
            Some(current) => {
                let before = summary(
                    current.schedule_expression(),
                    current.timezone.as_deref(),
                    current.run_task.as_ref(),
                    current
                        .run_task
                        .as_ref()
                        .map(RunTaskRequest::task_definition),
                );
                let differences = difference::between(
                    &before,
                    &summary(
                        wanted.schedule_expression(),
                        wanted.timezone.as_deref(),
                        wanted.run_task.as_ref(),
                        Some(service::revision(family, found).as_str()),
                    ),
                    Scope::Everything,
                );
                Change::unless_equal(
                    "schedule",
                    wanted.name(),
                    differences,
                    Action::ModifySchedule(Box::new(wanted.clone())),
                )
            }
        });
    }
    let removed = project.record.names("schedule").filter(|name| {
        found.schedules.contains_key(*name)
            && !project
                .schedules
                .iter()
                .any(|wanted| wanted.name() == *name)
    });
    // Without `--prune`, only if its service is still in the file: it may just be in another profile.
    let removed = removed.filter(|name| {
        prunes
            || project
                .task_definitions
                .iter()
                .any(|definition| definition.family() == *name)
    });
    changes.extend(removed.map(|name| Change::of("schedule", name, Action::DeleteSchedule)));
    changes
}

/// Returns the settings of a schedule that the file decides.
fn summary(
    expression: &str,
    timezone: Option<&str>,
    run: Option<&RunTaskRequest>,
    task_definition: Option<&str>,
) -> serde_json::Value {
    serde_json::json!({
        "schedule": expression,
        "timezone": timezone,
        "placementConstraints": run.map(|run| &run.placement_constraints),
        "taskDefinition": task_definition.map(last_part),
    })
}
