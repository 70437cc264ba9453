//! Converts a snapshot to a project, and reports every difference. It performs no IO.

mod access;
mod attributes;
mod definition;
mod fields;
mod routing;
mod rule;
mod scaling;
mod service;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use anyhow::Context as _;
use roadstead_client::proto::ecs::{
    ContainerDefinition, CreateServiceRequest, RegisterTaskDefinitionRequest,
};
use roadstead_project::scaling::Scaling;
use serde::Serialize;

use super::snapshot::Snapshot;
use super::{Report, text};
use crate::views::arn::last_part;
use definition::Definition;

const NEVER_IMPORTED: &str = "standalone and scheduled tasks, managed daemons, cluster settings, IAM, VPCs and network ACLs, DNS records, \
    KMS keys, resource policies of secrets, log groups, alarms other than for scaling, manually registered targets, aws: tags, and the tags of routing and scaling resources";

#[derive(Serialize)]
pub(super) struct Project {
    name: String,
    pub(super) cluster: String,
    #[serde(flatten)]
    pub(super) active: Workloads,
    #[serde(flatten)]
    routing: routing::Routing,
    /// Services that are unsafe to start unchanged. `ctl apply` ignores this section.
    #[serde(rename = "x-held")]
    pub(super) held: Workloads,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Workloads {
    pub(super) services: Vec<CreateServiceRequest>,
    task_definitions: Vec<RegisterTaskDefinitionRequest>,
    scaling: Vec<Scaling>,
}

impl Project {
    pub(super) fn containers(&mut self) -> impl Iterator<Item = &mut ContainerDefinition> {
        let definitions = self
            .active
            .task_definitions
            .iter_mut()
            .chain(&mut self.held.task_definitions);
        definitions.flat_map(|definition| &mut definition.container_definitions)
    }

    fn section(&mut self, is_active: bool) -> &mut Workloads {
        if is_active {
            &mut self.active
        } else {
            &mut self.held
        }
    }
}

pub(super) fn project(
    snapshot: &Snapshot,
    ignore_task_security_groups: bool,
    report: &mut Report,
) -> Project {
    let mut project = Project {
        name: snapshot.cluster.clone(),
        cluster: snapshot.cluster.clone(),
        active: Workloads::default(),
        routing: routing::convert(snapshot, report),
        held: Workloads::default(),
    };
    let definitions = definitions(snapshot, report);
    for source in &snapshot.services {
        let resource = format!("service {}", text(&source["serviceName"]));
        let definition = definitions
            .get(text(&source["taskDefinition"]))
            .context("it has no task definition that can be imported");
        let Some(definition) = report.keep(&resource, definition) else {
            continue;
        };
        let converted = service::convert(source, definition.request.family(), &resource, report);
        let Some(mut service) = report.keep(&resource, converted) else {
            continue;
        };

        let mut blockers = Vec::new();
        if !definition.is_supported {
            blockers.push("its task definition needs an unsupported feature".to_owned());
        }
        // Running the service without its target group would open its host port.
        if !service
            .load_balancers
            .iter()
            .all(|target| project.routing.reaches(target))
        {
            blockers.push("no imported route forwards to one of its target groups".to_owned());
        }
        match access::task_exposure(&service, &definition.request) {
            Some(exposure) if ignore_task_security_groups => {
                access::clear_security_groups(&mut service);
                report.note(&resource, exposure);
            }
            Some(exposure) => blockers.push(format!(
                "{exposure}; to accept this, use --ignore-task-security-groups"
            )),
            None => {}
        }
        for blocker in &blockers {
            report.note(&resource, format!("held back under x-held: {blocker}"));
        }
        let section = project.section(blockers.is_empty());
        section
            .scaling
            .extend(scaling::convert(snapshot, service.service_name(), report));
        section.services.push(service);
    }
    for definition in definitions.into_values() {
        project
            .section(definition.is_supported)
            .task_definitions
            .push(definition.request);
    }
    report.note("never imported", NEVER_IMPORTED);
    project
}

/// Returns the task definitions by source ARN. A project has one revision per family, so further revisions get their own family.
fn definitions(snapshot: &Snapshot, report: &mut Report) -> BTreeMap<String, Definition> {
    let mut all: BTreeMap<String, Definition> = BTreeMap::new();
    for (arn, source) in &snapshot.definitions {
        let resource = format!("task definition {}", last_part(arn));
        let converted = definition::convert(source, &resource, report);
        let Some(mut definition) = report.keep(&resource, converted) else {
            continue;
        };
        while all
            .values()
            .any(|other| other.request.family == definition.request.family)
        {
            let family = format!(
                "{}-{}",
                definition.request.family(),
                source["taskDefinition"]["revision"]
            );
            report.note(
                &resource,
                format!(
                    "renamed to {family}, because a service uses another revision of its family"
                ),
            );
            definition.request.family = Some(family);
        }
        all.insert(arn.clone(), definition);
    }
    all
}
