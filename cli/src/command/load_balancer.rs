//! `ctl load-balancer`

use clap::Subcommand;
use roadstead_client::proto::elb::{
    CreateLoadBalancerRequest, DeleteLoadBalancerRequest, DescribeLoadBalancersRequest,
    DescribeLoadBalancersResponse,
};

use super::name;
use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a load balancer.
    ///
    /// A load balancer is a named set of listeners, which every load balancer node serves. Add listeners with
    /// `ctl listener create`.
    #[command(after_help = "\
Examples:
  ctl load-balancer create shop
  ctl load-balancer create orders --internal")]
    Create {
        /// Name of the new load balancer.
        name: String,
        /// Create an internal load balancer, for requests from tasks.
        ///
        /// Containers reach it at `NAME.elb.internal`. By default, its listeners accept only clients in private address
        /// ranges and the cluster's hosts.
        #[arg(long)]
        internal: bool,
        /// Add the load balancer to a security group (repeatable).
        #[arg(long = "security-group", value_name = "ID")]
        security_groups: Vec<String>,
    },
    /// List load balancers.
    #[command(visible_alias = "describe")]
    List {
        /// Names or ARNs of load balancers [default: all].
        names: Vec<String>,
    },
    /// Delete a load balancer and its listeners.
    #[command(after_help = "Examples:\n  ctl load-balancer delete shop")]
    Delete {
        /// Name or ARN of the load balancer.
        #[arg(value_name = "LOAD_BALANCER")]
        load_balancer: String,
    },
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create {
            name,
            internal,
            security_groups,
        } => {
            let request = CreateLoadBalancerRequest {
                name: Some(name),
                scheme: internal.then(|| "internal".to_owned()),
                security_groups,
                ..CreateLoadBalancerRequest::default()
            };
            let response = connection
                .elb(async |mut elb| elb.create_load_balancer(request.clone()).await)
                .await?;
            connection.show(&response, |response| {
                output::elb::load_balancers(&response.load_balancers)
            })
        }
        Command::List { names } => {
            let response = list(connection, names).await?;
            connection.show(&response, |response| {
                output::elb::load_balancers(&response.load_balancers)
            })
        }
        Command::Delete { load_balancer } => {
            let load_balancer_arn = name::load_balancer(connection, &load_balancer).await?;
            let request = DeleteLoadBalancerRequest {
                load_balancer_arn: Some(load_balancer_arn),
            };
            let response = connection
                .elb(async |mut elb| elb.delete_load_balancer(request.clone()).await)
                .await?;
            connection.show(&response, |_| {
                format!("load balancer {load_balancer} is deleted")
            })
        }
    }
}

/// Returns the load balancers of these names or ARNs, or all of them.
pub(super) async fn list(
    connection: &Connection,
    named: Vec<String>,
) -> Result<DescribeLoadBalancersResponse, Error> {
    let (load_balancer_arns, names) = named.into_iter().partition(|text| text.starts_with("arn:"));
    let request = DescribeLoadBalancersRequest {
        load_balancer_arns,
        names,
        ..DescribeLoadBalancersRequest::default()
    };
    connection
        .elb(async |mut elb| elb.describe_load_balancers(request.clone()).await)
        .await
}
