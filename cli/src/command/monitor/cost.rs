//! `ctl cost`: shows monthly service costs, sets host prices and deploys proposed task sizes.

mod page;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    DescribeCostRequest, PutPriceRequest, SizeProposal, metrics_rpc,
};
use roadstead_client::proto::ecs::{RegisterTaskDefinitionRequest, UpdateServiceRequest};

use crate::command::deploy::{service, task_definition};
use crate::rollout::Follow;

#[derive(Debug, clap::Args)]
pub(crate) struct Cost {
    /// Period of past usage to analyze, up to 14d.
    #[arg(long, global = true, value_name = "DURATION", default_value = "7d")]
    since: String,
    /// Fargate's price for one vCPU-hour [default: 0.04048].
    #[arg(long, value_name = "PRICE")]
    fargate_vcpu_price: Option<f64>,
    /// Fargate's price for one GB-hour [default: 0.004445].
    #[arg(long, value_name = "PRICE")]
    fargate_gb_price: Option<f64>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Set the monthly price of hosts.
    #[command(after_help = "\
Examples:
  ctl cost set-price 40
  ctl cost set-price 95 big-1 big-2")]
    SetPrice {
        /// Monthly price of one host, such as 39.90.
        ///
        /// Use the same currency for all hosts.
        price: String,
        /// Host names or container instance IDs [default: all hosts in the cluster].
        #[arg(value_name = "HOST")]
        hosts: Vec<String>,
    },
    /// Deploy a service with the task size that `ctl cost` proposes.
    ///
    /// Registers a copy of the current revision with the new size, and follows its rollout. Undo it with `ctl service rollback`.
    Apply {
        /// Name or ARN of the service.
        service: String,
        #[command(flatten)]
        follow: Follow,
    },
}

pub(crate) async fn run(connection: &Connection, cost: Cost) -> Result<(), Error> {
    match cost.command {
        None => {
            let request = DescribeCostRequest {
                fargate_vcpu_price: cost.fargate_vcpu_price,
                fargate_gb_price: cost.fargate_gb_price,
                ..request(connection, &cost.since)?
            };
            let bill = connection.call(metrics_rpc::DescribeCost, &request).await?;
            connection.show(&bill, |bill| page::bill(bill, &cost.since))
        }
        Some(Command::SetPrice { price, hosts }) => {
            let request = PutPriceRequest {
                cluster: connection.cluster.clone(),
                hosts,
                price: Some(price),
            };
            let response = connection.call(metrics_rpc::PutPrice, &request).await?;
            connection.show(&response, |response| {
                let lines = response
                    .host_names
                    .iter()
                    .map(|host| format!("{host} costs {} a month", request.price()));
                lines.collect::<Vec<_>>().join("\n")
            })
        }
        Some(Command::Apply { service, follow }) => {
            Box::pin(apply(connection, &service, &cost.since, &follow)).await
        }
    }
}

fn request(connection: &Connection, since: &str) -> Result<DescribeCostRequest, Error> {
    Ok(DescribeCostRequest {
        cluster: connection.cluster.clone(),
        since_seconds: Some(config::duration("since", since)?.as_secs()),
        ..DescribeCostRequest::default()
    })
}

async fn apply(
    connection: &Connection,
    name: &str,
    since: &str,
    follow: &Follow,
) -> Result<(), Error> {
    let watch = follow.watch()?;
    let before = service::find(connection, name).await?;
    let bill = connection
        .call(metrics_rpc::DescribeCost, &request(connection, since)?)
        .await?;
    let mut groups = bill.groups.into_iter();
    let Some(proposal) = groups
        .find(|group| group.service == before.service_name)
        .and_then(|group| group.proposal)
    else {
        return Err(Error::InvalidInput(format!(
            "no size recommendation for service {name}: its size already fits, or there are too few samples in the last {since}; see `ctl cost`"
        )));
    };
    let current = task_definition::describe(connection, proposal.task_definition()).await?;
    let copy = sized(service::revision::copy(current), &proposal);
    let mut transaction = Transaction::default();
    let request = UpdateServiceRequest {
        cluster: connection.cluster.clone(),
        service: Some(name.to_owned()),
        task_definition: Some(task_definition::from_flags::register(
            &mut transaction,
            &copy,
        )),
        from_task_definition: proposal.task_definition,
        ..UpdateServiceRequest::default()
    };
    service::update::send(connection, &before, transaction, request, watch).await
}

fn sized(
    mut copy: RegisterTaskDefinitionRequest,
    proposal: &SizeProposal,
) -> RegisterTaskDefinitionRequest {
    copy.cpu = proposal.cpu.map(|units| units.to_string());
    copy.memory = proposal.memory.map(|mib| mib.to_string());
    for (container, size) in copy
        .container_definitions
        .iter_mut()
        .zip(&proposal.containers)
    {
        container.cpu = size.cpu.map(u32::cast_signed);
        container.memory = size.memory.map(u32::cast_signed);
        container.memory_reservation = size.memory_reservation.map(u32::cast_signed);
    }
    copy
}
