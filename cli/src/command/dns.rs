//! `ctl dns`

use clap::Subcommand;
use roadstead_client::proto::console::dns_client::DnsClient;
use roadstead_client::proto::console::{
    DeleteRecordRequest, DeleteZoneRequest, DnsRecord, ListZonesRequest, PutRecordRequest,
    PutZoneRequest,
};

use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a zone, or change its name servers.
    SetZone {
        /// The name that is delegated, such as shop.example.
        zone: String,
        /// Name of a load balancer that runs with --dns; may be given several times.
        #[arg(long = "name-server", value_name = "NAME", required = true)]
        name_servers: Vec<String>,
    },
    /// Delete a zone that has no records.
    DeleteZone {
        /// Name of the zone.
        zone: String,
    },
    /// Add a record, or replace the one with this name and value.
    Set(Box<Record>),
    /// Delete a record.
    Delete {
        /// The whole name.
        name: String,
        /// The value, as `ctl dns list` shows it.
        value: String,
    },
    /// List the records of all zones, with the health of their addresses.
    List,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Record {
    /// The whole name, such as www.shop.example or *.shop.example.
    name: String,
    /// An IP address, or what --type says.
    value: String,
    /// CNAME or TXT [default: A or AAAA].
    #[arg(long = "type", value_name = "TYPE")]
    kind: Option<String>,
    /// How long resolvers may keep it [default: 30].
    #[arg(long, value_name = "SECONDS")]
    ttl: Option<u32>,
    /// Its share of the answers, 0 to 255 [default: 1].
    #[arg(long)]
    weight: Option<u32>,
    /// Give it only while no other address is healthy.
    #[arg(long)]
    standby: bool,
    /// Region that the address is in; the name servers of other regions prefer their own.
    #[arg(long = "in", value_name = "REGION")]
    home: Option<String>,
    /// Network whose resolvers get it first; may be given several times.
    #[arg(long, value_name = "CIDR")]
    near: Vec<String>,
    /// What is asked at this address, such as https://www.shop.example/health or tcp://www.shop.example:22.
    #[arg(long, value_name = "URL")]
    health_check: Option<String>,
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::SetZone { zone, name_servers } => {
            let request = PutZoneRequest {
                name: Some(zone.clone()),
                name_servers,
            };
            let call = async |to| DnsClient::new(to).put_zone(request.clone()).await;
            connection.show(&connection.call(call).await?, |_| {
                format!("zone {zone} is served by the load balancers that run with --dns")
            })
        }
        Command::DeleteZone { zone } => {
            let request = DeleteZoneRequest {
                name: Some(zone.clone()),
            };
            let call = async |to| DnsClient::new(to).delete_zone(request.clone()).await;
            connection.show(&connection.call(call).await?, |_| {
                format!("zone {zone} is deleted")
            })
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
            let call = async |to| DnsClient::new(to).put_record(request.clone()).await;
            connection.show(&connection.call(call).await?, |_| done)
        }
        Command::Delete { name, value } => {
            let done = format!("{name} no longer has {value}");
            let request = DeleteRecordRequest {
                name: Some(name),
                value: Some(value),
            };
            let call = async |to| DnsClient::new(to).delete_record(request.clone()).await;
            connection.show(&connection.call(call).await?, |_| done)
        }
        Command::List => {
            let call = async |to| DnsClient::new(to).list_zones(ListZonesRequest {}).await;
            connection.show(&connection.call(call).await?, output::dns::zones)
        }
    }
}
