//! The resources of ECS requests.

use std::sync::Arc;

use roadstead_core::id::{ClusterName, ServiceId, ServiceName, TaskDefinitionId, TaskId};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{ClusterState, arn};

use super::Subject;
use crate::convert::name;

fn cluster_name(subject: &Subject<'_>) -> ClusterName {
    name::cluster(subject.members.text(&["cluster"]))
}

pub(in crate::api::table) fn request_cluster(subject: &Subject<'_>) -> String {
    subject.state.arns().cluster(&cluster_name(subject))
}

/// Returns the ARN of the cluster that an ECS resource is in.
pub(in crate::api::table) fn cluster_of(state: &ClusterState, resource: &str) -> Option<String> {
    match arn::resource(resource)?[..] {
        ["cluster", cluster] | [_, cluster, _, ..] if resource.contains(":ecs:") => {
            Some(state.arns().cluster(&ClusterName::new(cluster)))
        }
        _ => None,
    }
}

/// Resolves a task definition reference. A bare family means its newest active revision.
pub(in crate::api::table) fn registered<'a>(
    state: &'a ClusterState,
    name: &str,
) -> Option<&'a Arc<TaskDefinition>> {
    let (family, revision) = name::revision(state, Some(name)).ok()?;
    match revision {
        Some(revision) => {
            let id = TaskDefinitionId { family, revision };
            state.task_definitions.get(&id)
        }
        None => state
            .revisions(&family)
            .rev()
            .find(|definition| definition.active()),
    }
}

fn ecs_arn(subject: &Subject<'_>, resource: &str) -> String {
    subject.state.arns().of("ecs", resource)
}

/// Handlers read only the last part of an ARN, and look for it in the request's cluster.
fn by_name(subject: &Subject<'_>, fields: &[&str], to_arn: &dyn Fn(&str) -> String) -> Vec<String> {
    subject.each(fields, |text| Some(to_arn(arn::short_name(text))))
}

fn instance_arn(subject: &Subject<'_>, id: &str) -> String {
    ecs_arn(
        subject,
        &format!("container-instance/{}/{id}", cluster_name(subject)),
    )
}

pub(crate) fn cluster(subject: &Subject<'_>) -> Vec<String> {
    by_name(subject, &["clusters", "clusterName", "cluster"], &|name| {
        subject.state.arns().cluster(&ClusterName::new(name))
    })
}

pub(crate) fn task(subject: &Subject<'_>) -> Vec<String> {
    by_name(subject, &["task", "tasks"], &|id| {
        subject
            .state
            .arns()
            .task(&cluster_name(subject), &TaskId::new(id))
    })
}

pub(crate) fn service(subject: &Subject<'_>) -> Vec<String> {
    by_name(subject, &["service", "services", "serviceName"], &|name| {
        let id = ServiceId::new(&cluster_name(subject), ServiceName::new(name));
        subject.state.arns().service(&id)
    })
}

pub(crate) fn instance(subject: &Subject<'_>) -> Vec<String> {
    by_name(
        subject,
        &["containerInstance", "containerInstances"],
        &|id| instance_arn(subject, id),
    )
}

pub(crate) fn definition(subject: &Subject<'_>) -> Vec<String> {
    // The whole text is resolved, because a service's ARN stands for its revision.
    subject.each(&["taskDefinition", "taskDefinitions"], |text| {
        Some(match registered(subject.state, text) {
            Some(known) => subject.state.arns().task_definition(&known.id),
            None => ecs_arn(
                subject,
                &format!("task-definition/{}", arn::short_name(text)),
            ),
        })
    })
}

pub(crate) fn family(subject: &Subject<'_>) -> Vec<String> {
    by_name(subject, &["family"], &|name| {
        ecs_arn(subject, &format!("task-definition/{name}:*"))
    })
}

pub(crate) fn attribute_target(subject: &Subject<'_>) -> Vec<String> {
    let targets = subject.members.within("attributes", "targetId").into_iter();
    targets
        .map(|text| instance_arn(subject, arn::short_name(text)))
        .collect()
}

/// For fields that take only an ARN.
pub(crate) fn arn(subject: &Subject<'_>) -> Vec<String> {
    let fields = [
        "resourceArn",
        "serviceArn",
        "serviceDeploymentArn",
        "serviceDeploymentArns",
        "serviceRevisionArns",
    ];
    subject.each(&fields, |text| {
        Some(ecs_arn(subject, &arn::resource(text)?.join("/")))
    })
}

fn text<'a>(subject: &Subject<'a>, field: &str) -> &'a str {
    subject.members.text(&[field]).unwrap_or_default()
}

pub(crate) fn daemon(subject: &Subject<'_>) -> Vec<String> {
    let arns = subject
        .members
        .texts(&["daemonArn", "daemonDeploymentArns", "daemonRevisionArns"]);
    let resources = arns.into_iter().filter_map(arn::resource);
    resources
        .map(|parts| ecs_arn(subject, &parts.join("/")))
        .collect()
}

pub(crate) fn new_daemon(subject: &Subject<'_>) -> Vec<String> {
    let cluster = name::cluster(Some(text(subject, "clusterArn")));
    let name = text(subject, "daemonName");
    vec![ecs_arn(subject, &format!("daemon/{cluster}/{name}"))]
}

pub(crate) fn daemon_cluster(subject: &Subject<'_>) -> Vec<String> {
    let cluster = name::cluster(Some(text(subject, "clusterArn")));
    vec![subject.state.arns().cluster(&cluster)]
}

pub(crate) fn daemon_family(subject: &Subject<'_>) -> Vec<String> {
    let family = text(subject, "family");
    vec![ecs_arn(
        subject,
        &format!("daemon-task-definition/{family}:*"),
    )]
}

pub(crate) fn daemon_definition(subject: &Subject<'_>) -> Vec<String> {
    let name = arn::short_name(text(subject, "daemonTaskDefinition"));
    let known = registered(subject.state, name).map(|known| known.id.to_string());
    let name = known.as_deref().unwrap_or(name);
    vec![ecs_arn(subject, &format!("daemon-task-definition/{name}"))]
}
