//! One-shot jobs and schedules.

use roadstead_core::state::document::project::ResourceKind;
use roadstead_core::state::release::Kind;
use roadstead_proto::console::PutScheduleRequest;

use super::merge::Resource;
use super::{Change, deployment, prune, revision};
use crate::spec::Job;
use crate::{Action, Current, Spec, live};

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
        let has_run =
            project.record.completed_jobs.get(family) == Some(&revision::resolve(family, current));
        let has_new_image = has_run && deployment::has_moved_image(project, family, current);
        changes.push(Change::of(
            Kind::Job,
            family,
            if has_run && !has_new_image {
                Action::Keep
            } else {
                Action::RunJob(Box::new(Job {
                    has_new_image,
                    ..job.clone()
                }))
            },
        ));
    }
    changes.extend(
        project
            .schedules
            .iter()
            .map(|file| schedule(project, file, current)),
    );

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

fn schedule(project: &Spec, file: &PutScheduleRequest, current: &Current) -> Change {
    let resource = Resource {
        adopted: &|path| path == "timezone" || path.starts_with("run_task.placement_"),
        ..Resource::new(project, current, Kind::Schedule, file.name())
    };
    let Some(live) = live::schedule(current, file.name()) else {
        return resource.create(file, Action::CreateSchedule(file.clone().into()));
    };

    let mut declared = file.clone();
    let run = declared.run_task.get_or_insert_default();
    let family = run
        .task_definition
        .replace(revision::resolve(run.task_definition(), current));
    let merge = resource.merge(&declared, &live);

    let mut request = merge.desired.clone();
    if project.rollback.is_none() {
        // `Action::pin` adds the revision.
        request.run_task.get_or_insert_default().task_definition = family;
    }
    merge.update(Action::ModifySchedule(request.into()))
}
