//! `ctl cluster`

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::ecs::{
    CapacityProviderStrategyItem, CreateClusterRequest, DeleteClusterRequest,
    DescribeClustersRequest, DescribeClustersResponse, ListClustersRequest, ListClustersResponse,
    SetBorrowsHostsRequest, SetDefaultStrategyRequest, ecs_rpc, placement_rpc,
};

use super::host;
use crate::command::deploy::placement;
use crate::command::show_found;
use crate::views;

/// The maximum number of clusters per DescribeClusters call (an ECS limit).
const DESCRIBE_BATCH_SIZE: usize = 100;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Install a new control plane and cluster on hosts over SSH, and log in to it.
    ///
    /// Every host runs an agent. The first three also run a server and a load balancer.
    ///
    /// Checks all hosts before it changes any. If a step fails, run the same command again to continue.
    #[command(after_help = "\
Examples:
  ctl cluster bootstrap admin@10.0.0.11 admin@10.0.0.12 admin@10.0.0.13
  ctl cluster bootstrap web-1 --address web-1=10.0.0.11 --dry-run")]
    Bootstrap(Box<host::bootstrap::Args>),
    /// Create a cluster.
    ///
    /// Until a host joins it, the cluster runs its tasks on the hosts of the host pool.
    #[command(after_help = "Examples:\n  ctl cluster create staging")]
    Create {
        /// Name of the new cluster.
        name: String,
    },
    /// Set a cluster's default capacity provider strategy, or let it borrow hosts.
    ///
    /// The strategy applies to tasks that specify neither a capacity provider nor a launch type.
    #[command(after_help = "\
Examples:
  ctl cluster update --capacity-provider own:1:2 --capacity-provider spot:3
  ctl cluster update staging --any-host
  ctl cluster update staging --borrow-hosts true")]
    Update {
        /// Name or ARN of the cluster [default: the current cluster].
        name: Option<String>,
        /// Place tasks on hosts whose capacity-provider attribute is NAME.
        ///
        /// Can be repeated. The provider gets the first BASE tasks, and the rest are divided by WEIGHT, which defaults to 1.
        #[arg(long = "capacity-provider", value_name = "NAME[:WEIGHT[:BASE]]", value_parser = placement::capacity_provider)]
        #[arg(required_unless_present_any = ["any_host", "borrow_hosts"])]
        strategy: Vec<CapacityProviderStrategyItem>,
        /// Remove the default strategy, so that tasks can run on any host.
        #[arg(long, conflicts_with = "strategy")]
        any_host: bool,
        /// Whether the cluster runs its tasks on the host pool while it has no hosts of its own.
        ///
        /// `ctl setting list` shows the pool. Tasks that already run there are not stopped.
        #[arg(long, value_name = "BOOL", conflicts_with_all = ["strategy", "any_host"])]
        borrow_hosts: Option<bool>,
    },
    /// List clusters.
    List,
    /// Show the details of clusters.
    Describe {
        /// Names or ARNs of the clusters [default: the current cluster].
        clusters: Vec<String>,
    },
    /// Delete an empty cluster.
    ///
    /// The cluster must have no services, tasks or container instances.
    Delete {
        /// Name or ARN of the cluster.
        name: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Bootstrap(_) => unreachable!("a bootstrap runs without a connection"),
        Command::Create { name } => {
            let request = CreateClusterRequest {
                cluster_name: Some(name),
                ..Default::default()
            };
            let response = connection.call(ecs_rpc::CreateCluster, &request).await?;
            connection.show(&response, |response| {
                views::cluster::described(response.cluster.as_slice())
            })
        }
        Command::Update {
            name,
            borrow_hosts: Some(borrows),
            ..
        } => set_borrows_hosts(connection, name, borrows).await,
        Command::Update { name, strategy, .. } => {
            let request = SetDefaultStrategyRequest {
                cluster: name.or_else(|| connection.cluster.clone()),
                strategy,
            };
            let response = connection
                .call(placement_rpc::SetDefaultStrategy, &request)
                .await?;
            connection.show(&response, |response| {
                views::cluster::described(response.cluster.as_slice())
            })
        }
        Command::List => list(connection).await,
        Command::Describe { clusters } => {
            let named = if clusters.is_empty() {
                connection.cluster.iter().cloned().collect()
            } else {
                clusters
            };
            let response = describe(connection, named).await?;
            let found = (response.clusters.len(), response.failures.as_slice());
            show_found(connection, &response, found, |response| {
                views::cluster::described(&response.clusters)
            })
        }
        Command::Delete { name } => {
            let request = DeleteClusterRequest {
                cluster: Some(name),
            };
            let response = connection.call(ecs_rpc::DeleteCluster, &request).await?;
            connection.show(&response, |response| {
                views::cluster::clusters(response.cluster.as_slice())
            })
        }
    }
}

async fn set_borrows_hosts(
    connection: &Connection,
    name: Option<String>,
    borrows: bool,
) -> Result<(), Error> {
    let request = SetBorrowsHostsRequest {
        cluster: name.or_else(|| connection.cluster.clone()),
        borrows_hosts: Some(borrows),
    };
    let response = connection
        .call(placement_rpc::SetBorrowsHosts, &request)
        .await?;
    connection.show(&response, |response| {
        views::cluster::described(response.cluster.as_slice())
    })
}

pub(crate) async fn all_arns(connection: &Connection) -> Result<Vec<String>, Error> {
    every_page(async |next_token| {
        let request = ListClustersRequest {
            next_token,
            max_results: None,
        };
        let page = connection.call(ecs_rpc::ListClusters, &request).await?;
        Ok((page.cluster_arns, page.next_token))
    })
    .await
}

async fn list(connection: &Connection) -> Result<(), Error> {
    let cluster_arns = all_arns(connection).await?;
    if connection.format == Format::Json {
        let all = ListClustersResponse {
            cluster_arns,
            next_token: None,
        };
        return output::write_json(&all);
    }
    let mut clusters = Vec::with_capacity(cluster_arns.len());
    for some in cluster_arns.chunks(DESCRIBE_BATCH_SIZE) {
        clusters.extend(describe(connection, some.to_vec()).await?.clusters);
    }
    output::write_line(&views::cluster::clusters(&clusters))
}

/// Describes the named clusters, or the default cluster if `clusters` is empty.
pub(crate) async fn describe(
    connection: &Connection,
    clusters: Vec<String>,
) -> Result<DescribeClustersResponse, Error> {
    let request = DescribeClustersRequest {
        clusters,
        ..Default::default()
    };
    connection.call(ecs_rpc::DescribeClusters, &request).await
}
