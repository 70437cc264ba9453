//! `depends_on`: services are deployed after those that they need.

use std::collections::BTreeSet;

use roadstead_base::input::Problem;

use super::fields::Fields;
use super::workload::Workload;
use super::{Scope, entries};

/// Returns the names of the services, each after its dependencies.
pub(super) fn sorted<'a>(scope: &Scope<'a>) -> Vec<&'a str> {
    let mut waiting = BTreeSet::from_iter(scope.services().map(|(name, _)| name.as_str()));
    let mut sorted = Vec::new();
    while !waiting.is_empty() {
        let is_ready = |name: &&str| {
            entries(&scope.document["services"][*name]["depends_on"])
                .all(|(other, _)| !waiting.contains(other.as_str()))
        };
        let ready = Vec::from_iter(waiting.iter().copied().filter(is_ready));
        if ready.is_empty() {
            let message = format!(
                "depends_on has a dependency cycle, among {}",
                Vec::from_iter(waiting).join(", ")
            );
            scope
                .notes
                .borrow_mut()
                .errors
                .push(Problem::new("services", message));
            break;
        }
        waiting.retain(|name| !ready.contains(name));
        sorted.extend(ready);
    }
    sorted
}

/// Returns whether another service waits for this one to finish.
pub(super) fn is_awaited_job(scope: &Scope<'_>, name: &str) -> bool {
    scope.services().any(|(_, service)| {
        service["depends_on"][name]["condition"] == "service_completed_successfully"
    })
}

/// Returns the dependencies of a service's release step. Services with the same image are excluded, because they depend
/// on the step.
pub(super) fn release_dependencies<'a>(
    scope: &Scope<'a>,
    name: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let services = &scope.document["services"];
    let image = |name: &str| super::build::builder_of(scope, name).ok_or(&services[name]["image"]);
    let (mut needed, mut seen, mut pending) = (Vec::new(), BTreeSet::new(), vec![name]);
    while let Some(next) = pending.pop() {
        for (dependency, _) in entries(&services[next]["depends_on"])
            .filter(|(dependency, _)| seen.insert(*dependency))
        {
            if image(dependency) == image(name) && !is_awaited_job(scope, dependency) {
                pending.push(dependency);
            } else {
                needed.push(dependency.as_str());
            }
        }
    }
    needed.into_iter()
}

/// The loader adds a dependency with `restart` for each link and shared namespace.
fn is_implied(scope: &Scope<'_>, workload: &Workload, dependency: &str) -> bool {
    let links = super::items(&scope.document["services"][&workload.name]["links"]);
    let linked = links
        .iter()
        .filter_map(|link| link.as_str()?.split(':').next());
    linked
        .chain(workload.joins.as_deref())
        .any(|name| name == dependency)
}

pub(super) fn convert(scope: &Scope<'_>, fields: &mut Fields<'_>, workload: &mut Workload) {
    let mut dependencies = fields.child("depends_on");
    for name in dependencies.keys() {
        let mut dependency = dependencies.child(&name);
        let condition = dependency.one_of(
            "condition",
            &[
                "service_started",
                "service_healthy",
                "service_completed_successfully",
            ],
        );
        // The loader has rejected a required service that is missing.
        dependency.skip(&["required"]);
        if dependency.flag("restart") == Some(true) && !is_implied(scope, workload, &name) {
            dependency.remark("restart", format!("{name} keeps its address when it is redeployed, so this service is not restarted"));
        }
        if scope.referenced_service(&name).is_some() {
            workload
                .dependencies
                .insert(name, condition == Some("service_healthy"));
        }
    }
}
