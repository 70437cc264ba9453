//! From a question and the names of a view to the answer.

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::{A, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use roadstead_client::proto::agent::{Names, Records};

use super::upstream::Protocol;

/// Fits any network without fragments.
const LARGEST_DATAGRAM: u16 = 1232;

#[derive(Debug)]
pub(super) enum Answer {
    Own(Vec<u8>),
    /// The name is not ours. `failure` is the answer when no name server has one.
    PassOn {
        failure: Vec<u8>,
    },
}

/// Answers a question; `lot` decides the order of the records. Fails for what is no question.
pub(super) fn to(
    question: &[u8],
    names: &Names,
    client: IpAddr,
    protocol: Protocol,
    lot: u64,
) -> io::Result<Answer> {
    let question = Message::from_vec(question).map_err(io::Error::other)?;
    let ([query], MessageType::Query) =
        (question.queries.as_slice(), question.metadata.message_type)
    else {
        return Err(io::Error::other("a message must have one question"));
    };
    let encode = |message: &Message| message.to_vec().map_err(io::Error::other);
    let mut answer = empty_answer(&question);
    let name = query.name.to_ascii().to_ascii_lowercase();
    let name = name.trim_end_matches('.');
    match find(names, name, client) {
        _ if question.metadata.op_code != OpCode::Query => {
            answer.metadata.response_code = ResponseCode::NotImp;
        }
        Some(found) => {
            answer.answers = records(query, found, u32::try_from(names.ttl_seconds).unwrap_or(0));
        }
        // Without a record of authority nobody keeps this answer.
        None if names.zones.iter().any(|zone| within(name, zone).is_some()) => {
            answer.metadata.response_code = ResponseCode::NXDomain;
        }
        None => {
            answer.metadata.response_code = ResponseCode::ServFail;
            return Ok(Answer::PassOn {
                failure: encode(&answer)?,
            });
        }
    }
    answer.metadata.authoritative = true;
    answer.answers.shuffle(&mut SmallRng::seed_from_u64(lot));
    let room = question.max_payload().min(LARGEST_DATAGRAM).into();
    loop {
        let bytes = encode(&answer)?;
        if protocol == Protocol::Tcp || bytes.len() <= room || answer.answers.is_empty() {
            return Ok(Answer::Own(bytes));
        }
        // A client that cannot ask again by TCP still gets some.
        answer
            .answers
            .truncate(answer.answers.len() * room / bytes.len());
        answer.metadata.truncation = true;
    }
}

fn empty_answer(question: &Message) -> Message {
    let mut answer = Message::response(question.metadata.id, question.metadata.op_code);
    answer.metadata.recursion_desired = question.metadata.recursion_desired;
    answer.metadata.recursion_available = true;
    answer.queries.clone_from(&question.queries);
    if question.edns.is_some() {
        answer
            .edns
            .insert(Edns::new())
            .set_max_payload(LARGEST_DATAGRAM);
    }
    answer
}

/// A client's aliases come first. It asks for a short one with its search domain behind it.
fn find<'a>(names: &'a Names, name: &str, client: IpAddr) -> Option<&'a Records> {
    let is_client = |address: &u32| client == Ipv4Addr::from_bits(*address);
    let scope = names
        .aliases
        .iter()
        .find(|scope| scope.clients.iter().any(is_client));
    let alias = scope.and_then(|scope| {
        let domain = match scope.search_domain.as_str() {
            "" => &names.search_domain,
            own => own,
        };
        let records = &scope.records;
        records
            .get(name)
            .or_else(|| records.get(within(name, domain)?))
    });
    alias.or_else(|| names.records.get(name))
}

/// Returns what a name has before a zone.
fn within<'a>(name: &'a str, zone: &str) -> Option<&'a str> {
    name.strip_suffix(zone)?.strip_suffix('.')
}

fn records(query: &Query, found: &Records, ttl: u32) -> Vec<Record> {
    let record = |data| Record::from_rdata(query.name.clone(), ttl, data);
    match query.query_type {
        RecordType::A | RecordType::ANY => found
            .addresses
            .iter()
            .map(|one| record(RData::A(A((*one).into()))))
            .collect(),
        RecordType::SRV => {
            let services = found.services.iter().filter_map(|one| {
                let target = Name::from_labels(one.target.split('.').map(str::as_bytes)).ok()?;
                Some(SRV::new(1, 1, u16::try_from(one.port).ok()?, target))
            });
            services.map(|one| record(RData::SRV(one))).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::RngExt as _;
    use roadstead_client::proto::agent::AliasScope;

    use super::*;

    fn names() -> Names {
        let of = |name: &str, addresses: std::ops::Range<u32>| {
            (
                name.to_owned(),
                Records {
                    addresses: addresses.collect(),
                    services: Vec::new(),
                },
            )
        };
        Names {
            zones: vec!["default.internal".to_owned()],
            records: [
                of("db.default.internal", 1..3),
                of("many_more.default.internal", 0..1000),
            ]
            .into(),
            search_domain: "default.internal".to_owned(),
            ttl_seconds: 1,
            aliases: vec![AliasScope {
                search_domain: String::new(),
                clients: vec![9],
                records: [of("db", 7..8)].into(),
            }],
        }
    }

    fn question(name: &str, kind: RecordType) -> Vec<u8> {
        let query = Query::query(Name::from_ascii(name).unwrap(), kind);
        Message::query().add_query(query).to_vec().unwrap()
    }

    fn ask(question: &[u8], client: u32, protocol: Protocol, lot: u64) -> Option<Message> {
        match to(
            question,
            &names(),
            Ipv4Addr::from_bits(client).into(),
            protocol,
            lot,
        )
        .ok()?
        {
            Answer::Own(bytes) => Some(Message::from_vec(&bytes).unwrap()),
            Answer::PassOn { .. } => None,
        }
    }

    #[test]
    fn only_names_outside_the_zones_are_passed_on_and_aliases_are_for_their_clients() {
        use ResponseCode::{NXDomain, NoError};
        for (name, kind, client, expected) in [
            ("DB.Default.internal.", RecordType::A, 1, Some((NoError, 2))),
            (
                "db.default.internal.",
                RecordType::AAAA,
                1,
                Some((NoError, 0)),
            ),
            (
                "gone.default.internal.",
                RecordType::A,
                1,
                Some((NXDomain, 0)),
            ),
            ("db.nodefault.internal.", RecordType::A, 1, None),
            ("db.", RecordType::A, 1, None),
            ("db.", RecordType::A, 9, Some((NoError, 1))),
            ("db.default.internal.", RecordType::A, 9, Some((NoError, 1))),
        ] {
            let answer = ask(&question(name, kind), client, Protocol::Udp, 0);
            assert_eq!(
                answer.map(|one| (one.metadata.response_code, one.answers.len())),
                expected,
                "{name} {client}"
            );
        }
    }

    #[test]
    fn a_large_answer_is_whole_by_tcp_and_a_changing_part_by_udp() {
        let question = question("many_more.default.internal.", RecordType::A);
        assert_eq!(
            ask(&question, 1, Protocol::Tcp, 0).unwrap().answers.len(),
            1000
        );
        let firsts = (0..5).map(|lot| {
            let answer = ask(&question, 1, Protocol::Udp, lot).unwrap();
            assert!(answer.metadata.truncation && answer.to_vec().unwrap().len() <= 512);
            answer.answers[0].to_string()
        });
        assert!(firsts.collect::<BTreeSet<_>>().len() > 1);
    }

    #[test]
    fn a_damaged_question_gets_a_sound_answer_or_none() {
        let mut random = SmallRng::seed_from_u64(21);
        for _ in 0..2000 {
            let mut question = question("db.default.internal.", RecordType::A);
            let place = random.random_range(0..question.len());
            question[place] = random.random();
            if let Some(answer) = ask(&question, 1, Protocol::Udp, 0) {
                assert_eq!(answer.metadata.id.to_be_bytes(), question[..2]);
            }
        }
    }
}
