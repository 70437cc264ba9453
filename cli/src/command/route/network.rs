//! `ctl network`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{NetworkSettings, network_rpc};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show each host's subnet and links, and any network problems.
    Describe,
    /// Change the task network's settings.
    ///
    /// Changing the mode or a port interrupts traffic between tasks on different hosts for a few seconds.
    #[command(after_help = "\
Examples:
  ctl network update --mode wireguard
  ctl network update --range 10.96.0.0/14")]
    Update(Set),
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub(crate) struct Set {
    /// Type of link between hosts.
    ///
    /// `auto`, the initial mode, uses direct routes where they work and VXLAN elsewhere. `wireguard` encrypts the
    /// traffic.
    #[arg(long, ignore_case = true, value_parser = ["auto", "vxlan", "wireguard"])]
    mode: Option<String>,
    /// Address range for host subnets, such as 10.208.0.0/14, or `auto`.
    ///
    /// A new range applies only to new hosts.
    #[arg(long)]
    range: Option<String>,
    /// UDP port for VXLAN (initially 8472).
    #[arg(long, value_name = "PORT")]
    vxlan_port: Option<u16>,
    /// UDP port for WireGuard (initially 51820).
    #[arg(long, value_name = "PORT")]
    wireguard_port: Option<u16>,
    /// Offload VXLAN checksums to the network card (initially false).
    ///
    /// Offloading is faster, but breaks TCP with some kernels and drivers.
    #[arg(long, value_name = "BOOLEAN")]
    checksum_offload: Option<bool>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let response = match command {
        Command::Describe => connection.get(network_rpc::DescribeNetwork).await?,
        Command::Update(set) => {
            let settings = NetworkSettings {
                mode: set.mode,
                range: set.range,
                vxlan_port: set.vxlan_port.map(u32::from),
                wireguard_port: set.wireguard_port.map(u32::from),
                checksum_offload: set.checksum_offload,
            };
            connection
                .call(network_rpc::ConfigureNetwork, &settings)
                .await?
        }
    };
    connection.show(&response, views::network::describe)
}
