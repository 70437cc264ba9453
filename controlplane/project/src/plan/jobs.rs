//! One-shot jobs and schedules.

use roadstead_core::state::document::project::ResourceKind;
use roadstead_core::state::release::Kind;
use roadstead_proto::console::PutScheduleRequest;
use roadstead_proto::ecs::RunTaskRequest;

use super::{Change, prune, service};
use crate::Action;
use crate::arn::last_part;
use crate::current::Current;
use crate::difference::{self, Scope};
use crate::spec::Spec;

pub(super) fn plan(project: &Spec, current: &Current) -> Vec<Change> {
    let prunes = project.prunes;
    let mut changes = Vec::new();
    // A service that has become a job would otherwise keep running alongside it.
    let names = project
        .jobs
        .iter()
        .map(|job| job.run.task_definition())
        .chain(project.schedules.iter().map(PutScheduleRequest::name));
    let replaced = names.filter(|name| {
        current
            .services
            .get(*name)
            .is_some_and(|service| prune::belongs_to(service, &project.record.name))
    });
    for name in replaced {
        let action = if prunes || current.services[name].load_balancers.is_empty() {
            Action::DeleteService
        } else {
            Action::Impossible(
                "it serves requests, and the file makes it a job; pass --prune to delete it"
                    .to_owned(),
            )
        };
        changes.push(Change::of(Kind::Service, name, action));
    }

    for job in &project.jobs {
        let family = job.run.task_definition();
        let has_run = project.record.completed_jobs.get(family)
            == Some(&service::revision(Some(family), current));
        changes.push(Change::of(
            Kind::Job,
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
        changes.push(match current.schedules.get(wanted.name()) {
            None => Change::of(
                Kind::Schedule,
                wanted.name(),
                Action::CreateSchedule(Box::new(wanted.clone())),
            ),
            Some(existing) => {
                let before = summary(
                    existing.schedule_expression(),
                    existing.timezone.as_deref(),
                    existing.run_task.as_ref(),
                    existing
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
                        Some(service::revision(family, current).as_str()),
                    ),
                    Scope::Everything,
                );
                Change::unless_equal(
                    Kind::Schedule,
                    wanted.name(),
                    differences,
                    Action::ModifySchedule(Box::new(wanted.clone())),
                )
            }
        });
    }
    let removed = project.record.names(ResourceKind::Schedule).filter(|name| {
        current.schedules.contains_key(*name)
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
    changes.extend(removed.map(|name| Change::of(Kind::Schedule, name, Action::DeleteSchedule)));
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
