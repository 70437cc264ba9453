//! `ctl up SERVICE`: deploys selected services and their dependencies.

use std::collections::BTreeSet;

use roadstead_base::error::Error;
use roadstead_client::proto::console::PutScheduleRequest;
use roadstead_client::proto::ecs::CreateServiceRequest;
use roadstead_compose::project::Project;

use crate::command::lookup::project::full_name;

/// Selects the named workloads, their dependencies and the jobs that use their images. Other images are not built.
pub(super) fn select(project: &mut Project, names: &[String]) -> Result<(), Error> {
    if names.is_empty() {
        return Ok(());
    }
    let jobs = Vec::from_iter(project.jobs.iter().map(|job| job.run.task_definition()));
    let mut all = BTreeSet::from_iter(
        project
            .services
            .iter()
            .map(CreateServiceRequest::service_name),
    );
    all.extend(
        project
            .schedules
            .iter()
            .map(PutScheduleRequest::name)
            .chain(jobs.iter().copied()),
    );
    let mut pending = Vec::new();
    for name in names {
        let full = full_name(project.record.project.name(), name, |name| {
            all.contains(name)
        });
        let unknown = || {
            Error::InvalidInput(format!(
                "the project has no service {name}; --environment selects an environment, and the services are {}",
                Vec::from_iter(all.iter().copied()).join(", ")
            ))
        };
        pending.push(
            *full
                .and_then(|full| all.get(full.as_str()))
                .ok_or_else(unknown)?,
        );
    }
    let (mut selected, mut used) = (BTreeSet::new(), BTreeSet::new());
    while let Some(name) = pending.pop() {
        if selected.insert(name.to_owned()) {
            used.extend(images(project, name));
            pending.extend(
                project
                    .depends_on
                    .get(name)
                    .into_iter()
                    .flatten()
                    .map(String::as_str),
            );
            // New code must not run without its migration. A project file has only one job, which precedes every service.
            pending.extend(
                jobs.iter()
                    .filter(|job| !project.is_compose || !used.is_disjoint(&images(project, job))),
            );
        }
    }
    project.builds.retain(|build| used.contains(&build.image));
    project.only = selected;
    Ok(())
}

fn images(project: &Project, workload: &str) -> BTreeSet<String> {
    let service = project
        .services
        .iter()
        .find(|service| service.service_name() == workload);
    let family = service.map_or(workload, CreateServiceRequest::task_definition);
    let definitions = project
        .task_definitions
        .iter()
        .filter(|definition| definition.family() == family);
    definitions
        .flat_map(|definition| &definition.container_definitions)
        .map(|container| container.image().to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::deploy::apply::tests::{lines, plan};
    use roadstead_compose::fixture::convert;

    #[test]
    fn a_service_brings_its_dependencies_and_its_migration() {
        let file = "services:
  web: {image: app, ports: ['80:80'], x-roadstead: {release: migrate}}
  worker: {image: app, ports: ['81:81'], depends_on: [queue]}
  queue: {image: redis}
  docs: {build: .}";
        let (mut project, _) = convert(file).unwrap();
        let error = select(&mut project, &["wroker".to_owned()]).unwrap_err();
        assert!(error.to_string().ends_with("shop-worker"), "{error}");
        select(&mut project, &["worker".to_owned()]).unwrap();
        assert_eq!(project.builds, []);
        expect_test::expect![[r"
            register   task definition shop-web-release
            run        job shop-web-release
            register   task definition shop-queue
            register   task definition shop-worker
            create     target group shop-worker-81
            create     load balancer shop
            create     listener shop:81
            create     service shop-queue
            create     service shop-worker"]]
        .assert_eq(&lines(&plan(&project, &Default::default(), false)));
    }
}
