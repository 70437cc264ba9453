//! Answers DNS queries authoritatively, without recursion or zone transfers.

use std::cmp::Reverse;
use std::net::IpAddr;

use hickory_proto::op::{
    DEFAULT_MAX_PAYLOAD_LEN, Edns, Message, MessageType, Metadata, OpCode, ResponseCode,
};
use hickory_proto::rr::{DNSClass, Name, Record, RecordType};
use ipnet::IpNet;
use rand::seq::SliceRandom as _;

use super::{Entry, Zone, Zones};
use crate::balance::drawn;

/// The maximum number of addresses in a response, as in Route 53.
const MAX_ADDRESSES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DnsTransport {
    Udp,
    Tcp,
}

impl Zones {
    /// Returns `None` for anything but a query, so that two servers never reply to each other in a loop.
    pub(crate) fn respond(
        &self,
        query: &[u8],
        client: IpAddr,
        over: DnsTransport,
    ) -> Option<Vec<u8>> {
        let query = Message::from_vec(query).ok()?;
        if query.metadata.message_type != MessageType::Query {
            return None;
        }
        let mut response = Message::response(query.metadata.id, query.metadata.op_code);
        response.metadata = Metadata::response_from_request(&query.metadata);
        if query.edns.is_some() {
            response
                .edns
                .insert(Edns::new())
                .set_max_payload(DEFAULT_MAX_PAYLOAD_LEN);
        }
        response.metadata.response_code = self.fill(&mut response, &query, client.to_canonical());
        let bytes = response.to_vec().ok()?;
        let room = query.max_payload().min(DEFAULT_MAX_PAYLOAD_LEN);
        if over == DnsTransport::Udp && bytes.len() > usize::from(room) {
            return response.truncate().to_vec().ok();
        }
        Some(bytes)
    }

    fn fill(&self, response: &mut Message, query: &Message, client: IpAddr) -> ResponseCode {
        if query.metadata.op_code != OpCode::Query {
            return ResponseCode::NotImp;
        }
        let [question] = query.queries.as_slice() else {
            return ResponseCode::FormErr;
        };
        response.add_query(question.clone());
        if query.version() > 0 {
            return ResponseCode::BADVERS;
        }
        let (name, kind) = (question.name(), question.query_type());
        let is_served = question.query_class() == DNSClass::IN
            && ![RecordType::AXFR, RecordType::IXFR].contains(&kind);
        let zones = self.zones.iter().filter(|zone| zone.soa.name.zone_of(name));
        let zone = zones.max_by_key(|zone| zone.soa.name.iter().len());
        let Some(zone) = zone.filter(|_| is_served) else {
            return ResponseCode::Refused;
        };
        if let Some(servers) = zone.delegation(name) {
            response.add_authorities(servers);
            return ResponseCode::NoError;
        }
        response.metadata.authoritative = true;
        let entries = zone.find(name);
        let chosen = choose(entries.unwrap_or_default(), kind, client);
        // The records of one answer have one TTL (RFC 2181 5.2).
        if let Some(ttl) = chosen.iter().map(|entry| entry.ttl).min() {
            let record = |entry: &Entry| Record::from_rdata(name.clone(), ttl, entry.data.clone());
            response.add_answers(chosen.into_iter().map(record));
        } else {
            response.add_authority(zone.soa.clone());
        }
        entries.map_or(ResponseCode::NXDomain, |_| ResponseCode::NoError)
    }
}

impl Zone {
    /// Returns the NS records that delegate a name to other name servers.
    fn delegation(&self, name: &Name) -> Option<Vec<Record>> {
        for labels in self.soa.name.iter().len() + 1..=name.iter().len() {
            let cut = name.trim_to(labels);
            let servers = self
                .names
                .get(&cut)?
                .iter()
                .filter(|entry| entry.data.record_type() == RecordType::NS);
            let servers = Vec::from_iter(
                servers.map(|entry| Record::from_rdata(cut.clone(), entry.ttl, entry.data.clone())),
            );
            if !servers.is_empty() {
                return Some(servers);
            }
        }
        None
    }

    /// Returns the records of a name, or those of the wildcard below its closest ancestor that exists (RFC 4592).
    fn find(&self, name: &Name) -> Option<&[Entry]> {
        if let Some(own) = self.names.get(name) {
            return Some(own);
        }
        // From the apex down, so that a name of many labels costs no more than the zone is deep.
        let ancestors =
            (self.soa.name.iter().len()..name.iter().len()).map(|labels| name.trim_to(labels));
        let closest = ancestors
            .take_while(|ancestor| self.names.contains_key(ancestor))
            .last()?;
        Some(self.names.get(&closest.prepend_label("*").ok()?)?)
    }
}

fn choose(entries: &[Entry], query_type: RecordType, client: IpAddr) -> Vec<&Entry> {
    // An alias answers for every type, and ANY gets one type (RFC 8482).
    let first = entries.first().map(|entry| entry.data.record_type());
    let kind = first
        .filter(|first| *first == RecordType::CNAME || query_type == RecordType::ANY)
        .unwrap_or(query_type);
    let of_kind = entries
        .iter()
        .filter(|entry| entry.data.record_type() == kind);
    if !kind.is_ip_addr() {
        return of_kind.collect();
    }
    let ranked: Vec<_> = of_kind.map(|entry| (rank(entry, client), entry)).collect();
    let min = ranked.iter().map(|(rank, _)| rank).min();
    let best = ranked.iter().filter(|(rank, _)| Some(rank) == min);
    let mut best: Vec<&Entry> = best.map(|(_, entry)| *entry).collect();
    if best.iter().any(|entry| entry.weight != best[0].weight) {
        // Resolvers reorder records, so weights work only if a single address is returned.
        let weighted = best.iter().map(|entry| (*entry, entry.weight));
        return Vec::from_iter(drawn(rand::random(), weighted));
    }
    best.shuffle(&mut rand::rng());
    best.truncate(MAX_ADDRESSES);
    best
}

/// Ranks an address. The lowest-ranked addresses are returned, so a name still resolves if all its checks fail, in case
/// the checks are wrong.
fn rank(entry: &Entry, client: IpAddr) -> impl Ord + use<> {
    let fails = entry
        .check
        .as_ref()
        .is_some_and(|check| !check.is_healthy());
    let around = entry
        .near
        .iter()
        .filter(|network| network.contains(&client));
    let narrowest = Reverse(around.map(IpNet::prefix_len).max());
    (
        fails,
        entry.weight == 0,
        entry.standby,
        narrowest,
        entry.far,
    )
}
