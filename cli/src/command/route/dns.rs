//! `ctl dns`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    DeleteRecordRequest, DeleteZoneRequest, DnsRecord, PutRecordRequest, PutZoneRequest, dns_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a zone, or change its name servers.
    #[command(
        after_help = "Examples:\n  ctl dns set-zone shop.example --name-server ns1.shop.example --name-server ns2.shop.example"
    )]
    SetZone {
        /// Domain that you delegate to the load balancers, such as shop.example.
        zone: String,
        /// DNS name of a load balancer that runs with --dns.
        ///
        /// Can be repeated.
        #[arg(long = "name-server", value_name = "NAME", required = true)]
        name_servers: Vec<String>,
    },
    /// Delete a zone that has no records.
    DeleteZone {
        /// Name of the zone.
        zone: String,
    },
    /// Add a record, or replace the record with the same name and value.
    #[command(after_help = "\
Examples:
  ctl dns set shop.example 192.0.2.1 --health-check https://shop.example/health
  ctl dns set www.shop.example shop.example --type CNAME")]
    Set(Box<Record>),
    /// Delete a record.
    Delete {
        /// Fully qualified name of the record.
        name: String,
        /// Value of the record, as shown by `ctl dns list`.
        value: String,
    },
    /// List the records of all zones, and the health of their addresses.
    List,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Record {
    /// Fully qualified name, such as www.shop.example or *.shop.example.
    name: String,
    /// IP address, or the value of a CNAME or TXT record.
    value: String,
    /// Record type: CNAME or TXT [default: A or AAAA, from the address].
    #[arg(long = "type", value_name = "TYPE")]
    kind: Option<String>,
    /// Seconds for which resolvers can cache the record [default: 30].
    #[arg(long, value_name = "SECONDS")]
    ttl: Option<u32>,
    /// Relative share of answers, from 0 to 255 [default: 1].
    #[arg(long)]
    weight: Option<u32>,
    /// Return this address only when no other address is healthy.
    #[arg(long)]
    standby: bool,
    /// Region that the address is in.
    ///
    /// Name servers prefer addresses in their own region.
    #[arg(long = "in", value_name = "REGION")]
    home: Option<String>,
    /// Prefer this address for resolvers in this network.
    ///
    /// Can be repeated.
    #[arg(long, value_name = "CIDR")]
    near: Vec<String>,
    /// Check the health of the address with this URL.
    ///
    /// For example, `https://www.shop.example/health` or `tcp://www.shop.example:22`. Unhealthy addresses are left out of answers, unless
    /// all are unhealthy.
    #[arg(long, value_name = "URL")]
    health_check: Option<String>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::SetZone { zone, name_servers } => {
            let request = PutZoneRequest {
                name: Some(zone.clone()),
                name_servers,
            };
            connection.show(&connection.call(dns_rpc::PutZone, &request).await?, |_| {
                format!("zone {zone} is served by the load balancers that run with --dns")
            })
        }
        Command::DeleteZone { zone } => {
            let request = DeleteZoneRequest {
                name: Some(zone.clone()),
            };
            let response = connection.call(dns_rpc::DeleteZone, &request).await?;
            connection.show(&response, |_| format!("zone {zone} is deleted"))
        }
        Command::Set(record) => {
            let done = format!("{} has {}", record.name, record.value);
            let record = Some(DnsRecord {
                name: Some(record.name),
                r#type: record.kind.map(|kind| kind.to_ascii_uppercase()),
                value: Some(record.value),
                ttl: record.ttl,
                weight: record.weight,
                standby: record.standby.then_some(true),
                region: record.home,
                near: record.near,
                health_check: record.health_check,
            });
            let request = PutRecordRequest { record };
            let response = connection.call(dns_rpc::PutRecord, &request).await?;
            connection.show(&response, |_| done)
        }
        Command::Delete { name, value } => {
            let done = format!("removed {value} from {name}");
            let request = DeleteRecordRequest {
                name: Some(name),
                value: Some(value),
            };
            let response = connection.call(dns_rpc::DeleteRecord, &request).await?;
            connection.show(&response, |_| done)
        }
        Command::List => connection.show(
            &connection.get(dns_rpc::ListZones).await?,
            views::dns::zones,
        ),
    }
}
