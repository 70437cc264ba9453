//! Reads what is there of that which a project names.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::console::{
    ListSchedulesRequest, Schedule, console_rpc, schedules_rpc,
};
use roadstead_client::proto::ecs::{
    ContainerDefinition, RegisterTaskDefinitionRequest, Service, Tag, TaskDefinition,
};
use roadstead_client::proto::elb::{Listener, LoadBalancer, Rule, TargetGroup};

use super::plan::prune::belongs_to;
use super::project::Project;
use super::record::Record;
use crate::command::{cluster, load_balancer, name, service, target_group, task_definition};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::arn::last_part;

/// A revision of a task definition, with its tags.
#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Revision {
    pub(super) task_definition: TaskDefinition,
    pub(super) tags: Vec<Tag>,
}

impl Revision {
    /// Returns `family:revision`.
    pub(super) fn name(&self) -> String {
        let arn = self.task_definition.task_definition_arn.as_deref();
        last_part(arn.unwrap_or_default()).to_owned()
    }
}

/// Everything by its name.
#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) has_cluster: bool,
    /// The newest active revision of each family.
    pub(super) newest: BTreeMap<String, Revision>,
    /// What each family of the project would get as its next revision.
    pub(super) next: BTreeMap<String, Revision>,
    pub(super) target_groups: BTreeMap<String, TargetGroup>,
    pub(super) load_balancers: BTreeMap<String, Vec<(Listener, Vec<Rule>)>>,
    pub(super) load_balancer_settings: Vec<LoadBalancer>,
    /// Those of the project's file, and all that bear its mark.
    pub(super) services: BTreeMap<String, Service>,
    /// The services whose desired count auto scaling manages.
    pub(super) scaled: BTreeSet<String>,
    pub(super) schedules: BTreeMap<String, Schedule>,
}

/// Asks the control plane, which also checks the task definitions. Changes nothing.
/// To prune, it also looks at load balancers that the project no longer names.
pub(super) async fn find(
    connection: &Connection,
    project: &Project,
    prune: bool,
) -> Result<Found, Error> {
    let mut found = Found {
        has_cluster: has_cluster(connection).await?,
        ..Found::default()
    };
    for definition in &project.task_definitions {
        let family = definition.family.clone().unwrap_or_default();
        let next = preview(connection, definition.clone()).await?;
        let is_extended = |containers: &[ContainerDefinition]| {
            containers
                .iter()
                .any(|container| container.roadstead.is_some())
        };
        let described = &next.task_definition;
        if (
            definition.roadstead.is_some(),
            is_extended(&definition.container_definitions),
        ) != (
            described.roadstead.is_some(),
            is_extended(&described.container_definitions),
        ) {
            return Err(Error::Unfit("the servers are too old for this file; run `ctl upgrade` first, or use the `ctl` of their version".to_owned()));
        }
        found.next.insert(family, next);
    }
    let named = project.services.iter().filter_map(|service| {
        let reference = service.task_definition.as_deref()?;
        (!reference.contains([':', '/'])).then(|| reference.to_owned())
    });
    let families: Vec<String> = found.next.keys().cloned().chain(named).collect();
    for family in families {
        if let Some(newest) = newest(connection, &family).await? {
            found.newest.insert(family, newest);
        }
    }
    if !project.target_groups.is_empty() {
        let groups = target_group::all(connection).await?.into_iter();
        let named = groups.filter_map(|one| Some((one.target_group_name.clone()?, one)));
        found.target_groups = named.collect();
    }
    if prune || project.is_up || !project.load_balancers.is_empty() {
        found.load_balancer_settings = load_balancer::list(connection, Vec::new())
            .await?
            .load_balancers;
        found.load_balancers = load_balancers(
            connection,
            found.load_balancer_settings.clone(),
            project,
            prune,
        )
        .await?;
    }
    if found.has_cluster {
        let services = service::all(connection).await?.into_iter();
        let active = services.filter(|one| one.status.as_deref() == Some("ACTIVE"));
        let named = active.filter_map(|one| Some((one.service_name.clone()?, one)));
        found.services = named.collect();
        found.scaled =
            super::record::unless_unavailable(Box::pin(scaled(connection, project)).await)?;
        if !project.schedules.is_empty() || project.record.names("schedule").next().is_some() {
            found.schedules = schedules(connection).await?;
        }
    }
    Ok(found)
}

async fn schedules(connection: &Connection) -> Result<BTreeMap<String, Schedule>, Error> {
    let request = ListSchedulesRequest {
        cluster: connection.cluster.clone(),
    };
    let listed = connection
        .call(schedules_rpc::ListSchedules, &request)
        .await?;
    Ok(listed
        .schedules
        .into_iter()
        .map(|schedule| (schedule.name().to_owned(), schedule))
        .collect())
}

/// Returns the revisions that a project's services, schedules and completed jobs use.
pub(super) async fn deployed_definitions(
    connection: &Connection,
    record: &Record,
) -> Result<Vec<TaskDefinition>, Error> {
    let mut references = BTreeSet::from_iter(record.project.completed_jobs.values().cloned());
    if has_cluster(connection).await? {
        let services = service::all(connection).await?.into_iter();
        let own = services.filter(|service| belongs_to(service, record.project.name()));
        references.extend(own.filter_map(|service| service.task_definition));
    }
    if record.names("schedule").next().is_some() {
        let mut schedules = schedules(connection).await?;
        let own = record
            .names("schedule")
            .filter_map(|name| schedules.remove(name));
        references.extend(own.filter_map(|schedule| schedule.run_task?.task_definition));
    }
    let mut definitions = Vec::new();
    for reference in references {
        match task_definition::describe(connection, &reference).await {
            Err(Error::Refused { exception, .. }) if exception == "ClientException" => {}
            response => definitions.extend(response?.task_definition),
        }
    }
    Ok(definitions)
}

async fn scaled(connection: &Connection, project: &Project) -> Result<BTreeSet<String>, Error> {
    let cluster = last_part(connection.cluster.as_deref().unwrap_or("default"));
    let mut scaled = BTreeSet::new();
    for services in project.services.chunks(50) {
        let ids = Vec::from_iter(
            services
                .iter()
                .map(|service| format!("service/{cluster}/{}", service.service_name())),
        );
        let response = connection
            .auto_scaling(
                "DescribeScalableTargets",
                serde_json::json!({"ResourceIds": ids}),
            )
            .await?;
        let targets = response["ScalableTargets"].as_array().into_iter().flatten();
        scaled.extend(targets.filter_map(|target| {
            Some(
                target["ResourceId"]
                    .as_str()?
                    .rsplit('/')
                    .next()?
                    .to_owned(),
            )
        }));
    }
    Ok(scaled)
}

async fn has_cluster(connection: &Connection) -> Result<bool, Error> {
    let named = connection.cluster.iter().cloned().collect();
    let described = cluster::describe(connection, named).await?;
    let mut clusters = described.clusters.iter();
    Ok(clusters.any(|one| one.status.as_deref() == Some("ACTIVE")))
}

async fn preview(
    connection: &Connection,
    request: RegisterTaskDefinitionRequest,
) -> Result<Revision, Error> {
    let family = request.family.clone().unwrap_or_default();
    let answer = connection
        .call(console_rpc::PreviewTaskDefinition, &request)
        .await;
    match answer {
        Ok(answer) => Ok(Revision {
            task_definition: answer.task_definition.unwrap_or_default(),
            tags: answer.tags,
        }),
        Err(Error::Refused { message, exception }) => Err(Error::Refused {
            message: format!("task definition {family}: {message}"),
            exception,
        }),
        Err(error) => Err(error),
    }
}

/// Returns the newest active revision of a family, if it has one.
pub(super) async fn newest(
    connection: &Connection,
    family: &str,
) -> Result<Option<Revision>, Error> {
    match task_definition::describe(connection, family).await {
        Ok(answer) => Ok(Some(Revision {
            task_definition: answer.task_definition.unwrap_or_default(),
            tags: answer.tags,
        })),
        Err(Error::Refused { exception, .. }) if exception == "ClientException" => Ok(None),
        Err(error) => Err(error),
    }
}

async fn load_balancers(
    connection: &Connection,
    all: Vec<LoadBalancer>,
    project: &Project,
    all_of_them: bool,
) -> Result<BTreeMap<String, Vec<(Listener, Vec<Rule>)>>, Error> {
    let mut found = BTreeMap::new();
    for balancer in all {
        let name = balancer.load_balancer_name.unwrap_or_default();
        let is_recorded = project
            .record
            .names("load balancer")
            .any(|recorded| recorded == name);
        if !all_of_them
            && !is_recorded
            && !project.load_balancers.iter().any(|one| one.name == name)
        {
            continue;
        }
        let arn = balancer.load_balancer_arn.unwrap_or_default();
        let mut listeners = Vec::new();
        for listener in name::listeners(connection, arn).await?.listeners {
            let arn = listener.listener_arn.clone().unwrap_or_default();
            let mut rules = name::rules(connection, arn).await?.rules;
            rules.retain(|rule| rule.is_default != Some(true));
            listeners.push((listener, rules));
        }
        found.insert(name, listeners);
    }
    Ok(found)
}
