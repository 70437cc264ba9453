//! Fetches the task definitions that a project has deployed.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ListSchedulesRequest, Schedule, schedules_rpc};
use roadstead_client::proto::ecs::TaskDefinition;
use roadstead_compose::project::record::Record;

use super::record;
use crate::command::deploy::{service, task_definition};
use crate::command::hosts::cluster;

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
pub(super) async fn definitions(
    connection: &Connection,
    record: &Record,
) -> Result<Vec<TaskDefinition>, Error> {
    let mut references = BTreeSet::from_iter(record.project.completed_jobs.values().cloned());
    if let Some(name) = &record.project.name
        && has_cluster(connection).await?
    {
        let workloads = record::get(connection, name).await?.workloads.into_iter();
        let own = workloads.filter(|workload| workload.kind() == "service");
        let names = Vec::from_iter(own.filter_map(|workload| workload.name));
        let services = service::describe(connection, &names).await?.services;
        references.extend(
            services
                .into_iter()
                .filter_map(|service| service.task_definition),
        );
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
        definitions.extend(find(connection, &reference).await?);
    }
    Ok(definitions)
}

async fn has_cluster(connection: &Connection) -> Result<bool, Error> {
    let named = connection.cluster.iter().cloned().collect();
    let described = cluster::describe(connection, named).await?;
    let mut clusters = described.clusters.iter();
    Ok(clusters.any(|cluster| cluster.status.as_deref() == Some("ACTIVE")))
}

/// Returns a revision, or the newest active one of a family.
pub(super) async fn find(
    connection: &Connection,
    reference: &str,
) -> Result<Option<TaskDefinition>, Error> {
    match task_definition::describe(connection, reference).await {
        Err(Error::Rejected { exception, .. }) if exception == "ClientException" => Ok(None),
        response => Ok(response?.task_definition),
    }
}
