//! `ctl load-balancer`

use std::net::IpAddr;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{
    CreateLoadBalancerRequest, DeleteLoadBalancerRequest, DescribeLoadBalancersRequest,
    DescribeLoadBalancersResponse, SetLoadBalancerAddressesRequest, SetSecurityGroupsRequest,
    elb_rpc, load_balancer_addresses_rpc,
};

use crate::command::lookup::name;
use crate::views;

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
        /// Admit only the clients that this security group allows (repeatable).
        #[arg(long = "security-group", value_name = "ID")]
        security_groups: Vec<String>,
    },
    /// Change a load balancer's security groups or addresses.
    #[command(group = clap::ArgGroup::new("change").required(true))]
    Update {
        /// Name or ARN of the load balancer.
        #[arg(value_name = "LOAD_BALANCER")]
        load_balancer: String,
        /// Replace the security groups, which then restrict its clients (repeatable).
        #[arg(long = "security-group", value_name = "ID", group = "change")]
        security_groups: Vec<String>,
        /// Remove all security groups, so that they no longer restrict its clients.
        #[arg(long, group = "change")]
        no_security_groups: bool,
        /// Serve its listeners only at this address of the load balancer hosts (repeatable).
        ///
        /// Load balancers with different addresses can use the same port with any protocol. Add the address to the hosts yourself.
        #[arg(long = "address", value_name = "IP", group = "change")]
        addresses: Vec<IpAddr>,
        /// Serve its listeners at every address again.
        #[arg(long, group = "change")]
        no_addresses: bool,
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

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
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
                .call(elb_rpc::CreateLoadBalancer, &request)
                .await?;
            connection.show(&response, |response| {
                views::elb::load_balancers(&response.load_balancers)
            })
        }
        Command::Update {
            load_balancer,
            addresses,
            no_addresses,
            ..
        } if no_addresses || !addresses.is_empty() => {
            set_addresses(connection, &load_balancer, &addresses).await
        }
        Command::Update {
            load_balancer,
            security_groups,
            ..
        } => set_security_groups(connection, &load_balancer, security_groups).await,
        Command::List { names } => {
            let response = list(connection, names).await?;
            connection.show(&response, |response| {
                views::elb::load_balancers(&response.load_balancers)
            })
        }
        Command::Delete { load_balancer } => {
            let load_balancer_arn = name::load_balancer(connection, &load_balancer).await?;
            let request = DeleteLoadBalancerRequest {
                load_balancer_arn: Some(load_balancer_arn),
            };
            let response = connection
                .call(elb_rpc::DeleteLoadBalancer, &request)
                .await?;
            connection.show(&response, |_| {
                format!("load balancer {load_balancer} is deleted")
            })
        }
    }
}

async fn set_addresses(
    connection: &Connection,
    load_balancer: &str,
    addresses: &[IpAddr],
) -> Result<(), Error> {
    let request = SetLoadBalancerAddressesRequest {
        load_balancer_arn: Some(name::load_balancer(connection, load_balancer).await?),
        addresses: addresses.iter().map(ToString::to_string).collect(),
    };
    let response = connection
        .call(
            load_balancer_addresses_rpc::SetLoadBalancerAddresses,
            &request,
        )
        .await?;
    connection.show(&response, |_| match request.addresses.as_slice() {
        [] => format!("load balancer {load_balancer} is served at every address"),
        addresses => format!(
            "load balancer {load_balancer} is served only at {}",
            addresses.join(", ")
        ),
    })
}

async fn set_security_groups(
    connection: &Connection,
    load_balancer: &str,
    security_groups: Vec<String>,
) -> Result<(), Error> {
    let request = SetSecurityGroupsRequest {
        load_balancer_arn: Some(name::load_balancer(connection, load_balancer).await?),
        security_groups,
    };
    let response = connection
        .call(elb_rpc::SetSecurityGroups, &request)
        .await?;
    connection.show(&response, |response| match response.security_group_ids.as_slice() {
        [] => format!("load balancer {load_balancer} has no security groups, so none restricts its clients"),
        groups => format!("load balancer {load_balancer} admits only the clients of {}", groups.join(", ")),
    })
}

/// Returns the load balancers of these names or ARNs, or all of them.
pub(crate) async fn list(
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
        .call(elb_rpc::DescribeLoadBalancers, &request)
        .await
}
