//! The parsed DNS zones of the newest table. `answer` builds responses, and `check` probes addresses.

mod answer;
mod check;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::error::Error;
use std::sync::Arc;

use hickory_proto::rr::rdata::{A, AAAA, CNAME, NS, SOA, TXT};
use hickory_proto::rr::{Name, RData, Record};
use ipnet::IpNet;
use roadstead_proto::console::{self, AddressHealth, DnsRecord};
use roadstead_proto::lb::Table;

use crate::table::TableError;
pub(crate) use answer::DnsTransport;
use check::Check;

const NAME_SERVER_TTL: u32 = 3600;
/// The TTL for negative responses.
const NEGATIVE_TTL: u32 = 30;

#[derive(Debug, Default)]
pub(crate) struct Zones {
    zones: Vec<Zone>,
    /// By address and URL.
    checks: BTreeMap<(String, String), Arc<Check>>,
}

#[derive(Debug)]
struct Zone {
    soa: Record,
    /// Has every name between a record and the apex, if only with an empty list (RFC 8020).
    names: HashMap<Name, Vec<Entry>>,
}

/// A record and its routing policy.
#[derive(Debug)]
struct Entry {
    data: RData,
    ttl: u32,
    weight: u32,
    standby: bool,
    /// Whether the address is in a different region from this load balancer.
    far: bool,
    near: Vec<IpNet>,
    check: Option<Arc<Check>>,
}

impl Entry {
    fn plain(data: RData, ttl: u32) -> Self {
        Self {
            data,
            ttl,
            weight: 1,
            standby: false,
            far: false,
            near: Vec::new(),
            check: None,
        }
    }
}

impl Zones {
    /// Builds the zones of a new table. Unchanged health checks keep their state.
    pub(crate) fn next(&self, table: &Table) -> Result<Self, TableError> {
        let mut next = Self::default();
        for zone in &table.zones {
            next.add(zone, table, self)
                .map_err(|why| TableError::Zone {
                    zone: zone.name().to_owned(),
                    why: why.to_string(),
                })?;
        }
        Ok(next)
    }

    pub(crate) fn report(&self) -> Vec<AddressHealth> {
        let each = self
            .checks
            .iter()
            .map(|((address, url), check)| AddressHealth {
                address: Some(address.clone()),
                health_check: Some(url.clone()),
                healthy: Some(check.is_healthy()),
                last_probe: check.last_probe(),
            });
        each.collect()
    }

    fn add(
        &mut self,
        zone: &console::Zone,
        table: &Table,
        before: &Self,
    ) -> Result<(), Box<dyn Error>> {
        let apex = name(zone.name())?;
        let primary = name(zone.name_servers.first().ok_or("it has no name server")?)?;
        // The serial and timers matter only for zone transfers, which are not supported.
        let soa = SOA::new(
            primary,
            apex.prepend_label("hostmaster")?,
            1,
            7200,
            900,
            1_209_600,
            NEGATIVE_TTL,
        );
        let soa = Record::from_rdata(apex.clone(), NEGATIVE_TTL, RData::SOA(soa));
        let mut top = vec![Entry::plain(soa.data.clone(), NEGATIVE_TTL)];
        for server in &zone.name_servers {
            top.push(Entry::plain(RData::NS(NS(name(server)?)), NAME_SERVER_TTL));
        }
        let mut names = HashMap::from([(apex.clone(), top)]);
        for record in &zone.records {
            let owner = name(record.name())?;
            for labels in apex.iter().len()..owner.iter().len() {
                names.entry(owner.trim_to(labels)).or_default();
            }
            let near = record.near.iter().map(|network| network.parse());
            names.entry(owner).or_default().push(Entry {
                data: data(record)?,
                ttl: record.ttl(),
                weight: record.weight.unwrap_or(1),
                standby: record.standby(),
                far: record
                    .region
                    .as_ref()
                    .is_some_and(|own| *own != table.region),
                near: near.collect::<Result<_, _>>()?,
                check: self.check(record, before)?,
            });
        }
        self.zones.push(Zone { soa, names });
        Ok(())
    }

    fn check(
        &mut self,
        record: &DnsRecord,
        before: &Self,
    ) -> Result<Option<Arc<Check>>, Box<dyn Error>> {
        let Some(url) = &record.health_check else {
            return Ok(None);
        };
        let key = (record.value().to_owned(), url.clone());
        let check = match self.checks.get(&key).or(before.checks.get(&key)) {
            Some(known) => Arc::clone(known),
            None => Arc::new(Check::start(record.value().parse()?, &url.parse()?)),
        };
        self.checks.insert(key, Arc::clone(&check));
        Ok(Some(check))
    }
}

fn name(text: &str) -> Result<Name, Box<dyn Error>> {
    Ok(Name::from_labels(text.split('.').map(str::as_bytes))?)
}

fn data(record: &DnsRecord) -> Result<RData, Box<dyn Error>> {
    let value = record.value();
    Ok(match record.r#type() {
        "A" => RData::A(A(value.parse()?)),
        "AAAA" => RData::AAAA(AAAA(value.parse()?)),
        "CNAME" => RData::CNAME(CNAME(name(value)?)),
        "TXT" => RData::TXT(
            TXT::try_from(value.to_owned())
                .or_else(|_| TXT::try_new(value.as_bytes().chunks(255)))?,
        ),
        "NS" => RData::NS(NS(name(value)?)),
        kind @ ("CAA" | "MX" | "SRV") => RData::try_from_str(kind.parse()?, value)?,
        other => return Err(format!("the type {other} is not known").into()),
    })
}
