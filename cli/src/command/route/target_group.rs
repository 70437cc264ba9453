//! `ctl target-group`

mod settings;

use std::collections::HashMap;
use std::net::SocketAddr;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{DescribeTrafficResponse, console_rpc};
use roadstead_client::proto::elb::{
    DeleteTargetGroupRequest, DescribeTargetGroupsRequest, DescribeTargetGroupsResponse,
    DescribeTargetHealthRequest, TargetHealthDescription, elb_rpc,
};

use crate::command::lookup::name;
use crate::views;
use crate::views::arn::last_part;
use settings::{Settings, create_request, modify_request};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a target group.
    #[command(after_help = "\
Examples:
  ctl target-group create web --health-check-path /health --health-check-interval 5
  ctl target-group create db --tcp")]
    Create {
        /// Name of the new target group.
        name: String,
        /// Protocol version for targets: HTTP1, HTTP2 or GRPC [default: HTTP1].
        #[arg(long, value_name = "VERSION")]
        protocol_version: Option<String>,
        /// Create a group for TCP listeners, which forward connections unchanged.
        #[arg(long, conflicts_with = "protocol_version")]
        tcp: bool,
        /// Create a group for UDP listeners. Its health checks use TCP or HTTP.
        #[arg(long, conflicts_with_all = ["protocol_version", "tcp", "https"])]
        udp: bool,
        /// Use TLS for requests and health checks to targets.
        ///
        /// The targets' certificates are not verified.
        #[arg(long, conflicts_with = "tcp")]
        https: bool,
        #[command(flatten)]
        settings: Settings,
    },
    /// Change a target group's health check, balancing or draining settings.
    ///
    /// Settings that you omit keep their current values. The defaults shown apply to new target groups.
    #[command(after_help = "\
Examples:
  ctl target-group update web --algorithm least_outstanding_requests
  ctl target-group update web --requests-per-target 100 --wait 10s")]
    Update {
        /// Name or ARN of the target group.
        #[arg(value_name = "TARGET_GROUP")]
        target_group: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// List target groups.
    #[command(visible_alias = "describe")]
    List {
        /// Names or ARNs of target groups [default: all].
        names: Vec<String>,
    },
    /// Show the health of each target in a group.
    #[command(after_help = "Examples:\n  ctl target-group health web")]
    Health {
        /// Name or ARN of the target group.
        #[arg(value_name = "TARGET_GROUP")]
        target_group: String,
    },
    /// Delete a target group that is not in use.
    Delete {
        /// Name or ARN of the target group.
        #[arg(value_name = "TARGET_GROUP")]
        target_group: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create {
            name,
            protocol_version,
            tcp,
            udp,
            https,
            settings,
        } => {
            let protocol = match (tcp, https) {
                _ if udp => "UDP",
                (true, _) => "TCP",
                (false, true) => "HTTPS",
                (false, false) => "HTTP",
            };
            let request = create_request(name, protocol, protocol_version, settings)?;
            let response = connection
                .call(elb_rpc::CreateTargetGroup, &request)
                .await?;
            connection.show(&response, |response| {
                views::elb::target_groups(&response.target_groups)
            })
        }
        Command::Update {
            target_group,
            settings,
        } => {
            let mut request = modify_request(settings)?;
            request.target_group_arn = Some(name::target_group(connection, &target_group).await?);
            let response = connection
                .call(elb_rpc::ModifyTargetGroup, &request)
                .await?;
            connection.show(&response, |response| {
                views::elb::target_groups(&response.target_groups)
            })
        }
        Command::List { names } => connection.show(&list(connection, names).await?, |response| {
            views::elb::target_groups(&response.target_groups)
        }),
        Command::Health { target_group } => {
            let arn = name::target_group(connection, &target_group).await?;
            let request = DescribeTargetHealthRequest {
                target_group_arn: Some(arn.clone()),
                targets: Vec::new(),
            };
            let mut response = connection
                .call(elb_rpc::DescribeTargetHealth, &request)
                .await?;
            let traffic = connection.get(console_rpc::DescribeTraffic).await?;
            add_last_probes(&mut response.target_health_descriptions, &arn, traffic);
            connection.show(&response, |response| {
                views::elb::target_health(&response.target_health_descriptions)
            })
        }
        Command::Delete { target_group } => {
            let arn = name::target_group(connection, &target_group).await?;
            let request = DeleteTargetGroupRequest {
                target_group_arn: Some(arn),
            };
            let response = connection
                .call(elb_rpc::DeleteTargetGroup, &request)
                .await?;
            connection.show(&response, |_| {
                format!("target group {target_group} is deleted")
            })
        }
    }
}

/// Adds each load balancer's latest probe result to the targets.
fn add_last_probes(
    targets: &mut [TargetHealthDescription],
    group: &str,
    traffic: DescribeTrafficResponse,
) {
    let nodes = traffic.load_balancer_nodes.into_iter();
    let reports = nodes.flat_map(|node| node.targets);
    let of_group =
        reports.filter(|report| report.target_group_arn == group && !report.last_probe.is_empty());
    let mut probes: HashMap<String, Vec<String>> = HashMap::new();
    for report in of_group {
        let of_target = probes.entry(report.target_id).or_default();
        of_target.push(report.last_probe);
    }
    for target in targets {
        target.last_probes = target_id(target)
            .and_then(|id| probes.remove(&id))
            .unwrap_or_default();
    }
}

/// Load balancers identify a target by task ID, or by address if it is remote.
fn target_id(described: &TargetHealthDescription) -> Option<String> {
    if let Some(task) = &described.task_arn {
        return Some(last_part(task).to_owned());
    }
    let target = described.target.as_ref()?;
    let address = SocketAddr::new(target.id().parse().ok()?, target.port().try_into().ok()?);
    Some(address.to_string())
}

/// Describes the target groups with these names or ARNs, or all of them.
pub(crate) async fn list(
    connection: &Connection,
    named: Vec<String>,
) -> Result<DescribeTargetGroupsResponse, Error> {
    let (target_group_arns, names) = named.into_iter().partition(|text| text.starts_with("arn:"));
    let request = DescribeTargetGroupsRequest {
        target_group_arns,
        names,
        ..DescribeTargetGroupsRequest::default()
    };
    connection
        .call(elb_rpc::DescribeTargetGroups, &request)
        .await
}
