//! Puts a plan's changes in an order in which a failed job leaves the running application untouched.

use std::collections::BTreeSet;

use super::{Action, Change};
use crate::command::apply::project::Project;
use crate::command::apply::writers::successors;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Prerequisites,
    /// A job, or a service that a job depends on.
    Release(usize),
    Rollout,
    /// A listener can leave a target group only after the group's service has left it.
    Cleanup,
    /// A target group can return to TCP only after its HTTPS listener is deleted.
    BackToTcp,
}

pub(super) fn sort(project: &Project, changes: &mut [Change]) {
    let (mut release, mut seen) = (Vec::new(), BTreeSet::new());
    for job in &project.jobs {
        visit(project, job.run.task_definition(), &mut seen, &mut release);
    }
    changes.sort_by_cached_key(|change| stage(project, &release, change));
}

fn visit<'a>(
    project: &'a Project,
    name: &'a str,
    seen: &mut BTreeSet<&'a str>,
    order: &mut Vec<&'a str>,
) {
    if seen.insert(name) {
        for dependency in project.depends_on.get(name).into_iter().flatten() {
            visit(project, dependency, seen, order);
        }
        order.push(name);
    }
}

fn stage(project: &Project, release: &[&str], change: &Change) -> Stage {
    // A deleted service goes just before the first service that takes over its data.
    let successors = match change.action {
        Action::DeleteService => successors(project, &change.name),
        _ => BTreeSet::new(),
    };
    let belongs_to = |name: &&str| {
        let service = project
            .services
            .iter()
            .find(|service| service.service_name() == *name);
        match change.kind {
            "service" | "job" => change.name == *name || successors.contains(*name),
            "task definition" => {
                change.name == service.map_or(*name, |service| service.task_definition())
            }
            "target group" => service.is_some_and(|service| {
                service
                    .load_balancers
                    .iter()
                    .any(|target| target.target_group_arn() == change.name)
            }),
            _ => false,
        }
    };
    let mut differences = change.differences.iter();
    match &change.action {
        Action::CreateCluster | Action::CreateSecret(_) => Stage::Prerequisites,
        _ if differences
            .clone()
            .any(|field| field.path == "protocol" && field.to.as_deref() == Some("TCP")) =>
        {
            Stage::BackToTcp
        }
        Action::DeleteListener(_) | Action::DeleteRule(_) => Stage::Cleanup,
        Action::ModifyListener(_) | Action::ModifyRule(_)
            if project.is_compose
                && differences.any(|field| field.path.ends_with("targetGroupArn")) =>
        {
            Stage::Cleanup
        }
        _ => release
            .iter()
            .position(belongs_to)
            .map_or(Stage::Rollout, Stage::Release),
    }
}
