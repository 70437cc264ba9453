//! `ctl instance`

use std::collections::BTreeMap;

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::network_rpc;
use roadstead_client::proto::ecs::{
    Attribute, ChangeAttributesRequest, ContainerInstance, DeregisterContainerInstanceRequest,
    DescribeContainerInstancesRequest, DescribeContainerInstancesResponse,
    ListContainerInstancesRequest, ListContainerInstancesResponse, MoveContainerInstanceRequest,
    UpdateContainerInstancesStateRequest, ecs_rpc, placement_rpc,
};
use roadstead_client::proto::rpc::Unary;

use super::cluster;
use crate::command::lookup::short_id;
use crate::command::show_found;
use crate::views;

/// The maximum number of instances per DescribeContainerInstances call (an ECS limit).
const DESCRIBE_BATCH_SIZE: usize = 100;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List container instances.
    #[command(after_help = "\
Examples:
  ctl instance list
  ctl instance list --filter 'attribute:disk == ssd'")]
    List {
        /// Show only instances with this status: ACTIVE or DRAINING.
        #[arg(long)]
        status: Option<String>,
        /// Show only instances that match this expression.
        ///
        /// The syntax is that of placement constraints, such as 'attribute:disk == ssd'.
        #[arg(long, value_name = "EXPRESSION")]
        filter: Option<String>,
    },
    /// Show the details, resources and attributes of container instances.
    #[command(after_help = "Examples:\n  ctl instance describe 3f2a")]
    Describe {
        /// Host names, IDs, ID prefixes or ARNs of the container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Set attributes on a container instance, for placement constraints.
    #[command(after_help = "\
Examples:
  ctl instance set 3f2a disk=ssd
  ctl instance set 3f2a capacity-provider=spot")]
    Set {
        /// Host name, ID, ID prefix or ARN of the container instance.
        instance: String,
        /// Attributes to set.
        ///
        /// The capacity-provider attribute adds the instance to the capacity provider with that name.
        #[arg(required = true, value_name = "NAME[=VALUE]")]
        attributes: Vec<String>,
    },
    /// Remove attributes that were set with `ctl instance set`.
    Unset {
        /// Host name, ID, ID prefix or ARN of the container instance.
        instance: String,
        /// Names of the attributes to remove.
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// Move service tasks off container instances, and place no new tasks there.
    ///
    /// Volumes move to other hosts with their services. Standalone tasks keep running. Preview the effect with `ctl plan drain`.
    #[command(after_help = "Examples:\n  ctl instance drain 3f2a")]
    Drain {
        /// Host names, IDs, ID prefixes or ARNs of the container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Let drained container instances accept tasks again.
    #[command(after_help = "Examples:\n  ctl instance activate 3f2a")]
    Activate {
        /// Host names, IDs, ID prefixes or ARNs of the container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Move a container instance to another cluster.
    ///
    /// Drain the instance first if it runs tasks of its current cluster. Its agent needs no restart and no new settings.
    #[command(after_help = "Examples:\n  ctl instance move host-3 --to production")]
    Move {
        /// Host name, ID, ID prefix or ARN of the container instance.
        instance: String,
        /// Cluster to move it to.
        #[arg(long, value_name = "CLUSTER")]
        to: String,
    },
    /// Remove a container instance from the cluster.
    #[command(after_help = "Examples:\n  ctl instance deregister 3f2a")]
    Deregister {
        /// Host name, ID, ID prefix or ARN of the container instance.
        instance: String,
        /// Deregister the instance even if it has running tasks.
        ///
        /// Services replace their tasks on other instances.
        #[arg(long)]
        force: bool,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List { status, filter } => list(connection, status, filter).await,
        Command::Set {
            instance,
            attributes,
        } => change_attributes(connection, instance, &attributes, Vec::new()).await,
        Command::Unset { instance, names } => {
            change_attributes(connection, instance, &[], names).await
        }
        Command::Describe { instances } => {
            let instances = short_id::instances(connection, instances).await?;
            let response = describe(connection, instances).await?;
            let found = (
                response.container_instances.len(),
                response.failures.as_slice(),
            );
            show_found(connection, &response, found, |response| {
                let views = response
                    .container_instances
                    .iter()
                    .map(views::instance::instance);
                views.collect::<Vec<_>>().join("\n\n")
            })
        }
        Command::Drain { instances } => set_status(connection, instances, "DRAINING").await,
        Command::Activate { instances } => set_status(connection, instances, "ACTIVE").await,
        Command::Move { instance, to } => move_to(connection, instance, to).await,
        Command::Deregister { instance, force } => {
            let instances = short_id::instances(connection, vec![instance]).await?;
            let request = DeregisterContainerInstanceRequest {
                cluster: connection.cluster.clone(),
                container_instance: instances.into_iter().next(),
                force: Some(force),
            };
            let response = connection
                .call(ecs_rpc::DeregisterContainerInstance, &request)
                .await?;
            connection.show(&response, |response| {
                views::instance::instances(response.container_instance.as_slice(), &BTreeMap::new())
            })
        }
    }
}

async fn move_to(connection: &Connection, instance: String, to: String) -> Result<(), Error> {
    let request = MoveContainerInstanceRequest {
        cluster: connection.cluster.clone(),
        container_instance: short_id::instances(connection, vec![instance.clone()])
            .await?
            .pop(),
        to_cluster: Some(to.clone()),
    };
    let response = connection
        .call(placement_rpc::MoveContainerInstance, &request)
        .await?;
    connection.show(&response, |_| {
        format!("container instance {instance} is now in cluster {to}")
    })?;
    if response
        .container_instance
        .is_some_and(|moved| moved.status() == "DRAINING")
    {
        eprintln!(
            "hint: it is still drained; run `ctl --cluster {to} instance activate {instance}`"
        );
    }
    Ok(())
}

/// Returns the ARNs of all container instances that have this status.
pub(crate) async fn arns(
    connection: &Connection,
    status: Option<String>,
) -> Result<Vec<String>, Error> {
    chosen(connection, ecs_rpc::ListContainerInstances, status, None).await
}

pub(crate) async fn chosen(
    connection: &Connection,
    method: Unary<ListContainerInstancesRequest, ListContainerInstancesResponse>,
    status: Option<String>,
    filter: Option<String>,
) -> Result<Vec<String>, Error> {
    every_page(async |next_token| {
        let request = ListContainerInstancesRequest {
            cluster: connection.cluster.clone(),
            status: status.clone(),
            filter: filter.clone(),
            next_token,
            max_results: None,
        };
        let page = connection.call(method.clone(), &request).await?;
        Ok((page.container_instance_arns, page.next_token))
    })
    .await
}

async fn list(
    connection: &Connection,
    status: Option<String>,
    filter: Option<String>,
) -> Result<(), Error> {
    let container_instance_arns =
        chosen(connection, ecs_rpc::ListContainerInstances, status, filter).await?;
    if connection.format == Format::Json {
        let all = ListContainerInstancesResponse {
            container_instance_arns,
            next_token: None,
        };
        return output::write_json(&all);
    }
    if container_instance_arns.is_empty()
        && let Some(pool) = pool(connection).await
    {
        eprintln!("hint: this cluster borrows its hosts; run `ctl --cluster {pool} instance list`");
    }
    let instances = describe_all(connection, &container_instance_arns).await?;
    output::write_line(&views::instance::instances(
        &instances,
        &addresses(connection).await,
    ))
}

/// Returns the cluster whose hosts the selected cluster borrows, if the caller is allowed to know.
pub(crate) async fn pool(connection: &Connection) -> Option<String> {
    let described = cluster::describe(connection, Vec::from_iter(connection.cluster.clone())).await;
    described.ok()?.clusters.pop()?.borrows_hosts_from
}

pub(crate) async fn describe_all(
    connection: &Connection,
    arns: &[String],
) -> Result<Vec<ContainerInstance>, Error> {
    let mut instances = Vec::with_capacity(arns.len());
    for some in arns.chunks(DESCRIBE_BATCH_SIZE) {
        instances.extend(
            describe(connection, some.to_vec())
                .await?
                .container_instances,
        );
    }
    Ok(instances)
}

/// Returns the hosts' addresses by instance ID. ECS's description has none, and a policy may deny reading the network.
async fn addresses(connection: &Connection) -> BTreeMap<String, String> {
    let network = connection.get(network_rpc::DescribeNetwork).await;
    let hosts = network.into_iter().flat_map(|network| network.hosts);
    hosts
        .filter_map(|host| host.container_instance_id.zip(host.address))
        .collect()
}

async fn describe(
    connection: &Connection,
    container_instances: Vec<String>,
) -> Result<DescribeContainerInstancesResponse, Error> {
    let request = DescribeContainerInstancesRequest {
        cluster: connection.cluster.clone(),
        container_instances,
        ..Default::default()
    };
    connection
        .call(ecs_rpc::DescribeContainerInstances, &request)
        .await
}

async fn change_attributes(
    connection: &Connection,
    instance: String,
    added: &[String],
    removed: Vec<String>,
) -> Result<(), Error> {
    let attribute = |text: &String| {
        let (name, value) = text.split_once('=').unwrap_or((text, ""));
        Attribute {
            name: Some(name.to_owned()),
            value: Some(value.to_owned()),
        }
    };
    let request = ChangeAttributesRequest {
        cluster: connection.cluster.clone(),
        container_instance: short_id::instances(connection, vec![instance]).await?.pop(),
        added: added.iter().map(attribute).collect(),
        removed,
    };
    let response = connection
        .call(placement_rpc::ChangeAttributes, &request)
        .await?;
    connection.show(&response, |response| {
        response
            .container_instance
            .iter()
            .map(views::instance::instance)
            .collect()
    })
}

async fn set_status(
    connection: &Connection,
    container_instances: Vec<String>,
    status: &str,
) -> Result<(), Error> {
    let container_instances = short_id::instances(connection, container_instances).await?;
    let request = UpdateContainerInstancesStateRequest {
        cluster: connection.cluster.clone(),
        container_instances,
        status: Some(status.to_owned()),
    };
    let response = connection
        .call(ecs_rpc::UpdateContainerInstancesState, &request)
        .await?;
    let found = (
        response.container_instances.len(),
        response.failures.as_slice(),
    );
    if status == "DRAINING" {
        crate::command::data::volume::drain::explain(connection, &response.container_instances)
            .await;
    }
    let addresses = addresses(connection).await;
    show_found(connection, &response, found, |response| {
        views::instance::instances(&response.container_instances, &addresses)
    })
}
