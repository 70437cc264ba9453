//! `ctl network`

use clap::Subcommand;
use roadstead_client::proto::console::network_client::NetworkClient;
use roadstead_client::proto::console::{DescribeNetworkRequest, NetworkSettings};

use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show each host's subnet and links, and what is wrong.
    Describe,
    /// Change settings. Another mode or port interrupts tasks on different hosts for some seconds.
    Set(Set),
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub(crate) struct Set {
    /// How hosts are linked; auto takes routes where they work, else VXLAN.
    #[arg(long, ignore_case = true, value_parser = ["auto", "vxlan", "wireguard"])]
    mode: Option<String>,
    /// Where the subnets of new hosts come from, such as 10.208.0.0/14, or auto.
    #[arg(long)]
    range: Option<String>,
    /// UDP port of VXLAN; 8472 at first.
    #[arg(long, value_name = "PORT")]
    vxlan_port: Option<u16>,
    /// UDP port of WireGuard; 51820 at first.
    #[arg(long, value_name = "PORT")]
    wireguard_port: Option<u16>,
    /// Leave the checksums of VXLAN to the network card. That is faster, and breaks TCP with some kernels and drivers.
    #[arg(long, value_name = "BOOLEAN")]
    checksum_offload: Option<bool>,
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let response = connection.call(async |channel| {
        let mut network = NetworkClient::new(channel);
        match &command {
            Command::Describe => network.describe_network(DescribeNetworkRequest {}).await,
            Command::Set(set) => {
                let settings = NetworkSettings {
                    mode: set.mode.clone(),
                    range: set.range.clone(),
                    vxlan_port: set.vxlan_port.map(u32::from),
                    wireguard_port: set.wireguard_port.map(u32::from),
                    checksum_offload: set.checksum_offload,
                };
                network.configure_network(settings).await
            }
        }
    });
    connection.show(&response.await?, output::network::describe)
}
