//! Answers a DNS query from the names in a view.

use std::io;
use std::net::{IpAddr, Ipv4Addr};

use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::{A, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use rand::SeedableRng as _;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom as _;
use roadstead_client::proto::agent::{Names, Records};

use super::private_zone;
use super::upstream::Protocol;

/// Small enough to avoid fragmentation.
const MAX_DATAGRAM: u16 = 1232;
const MAX_CNAMES: usize = 8;

#[derive(Debug)]
pub(super) enum Answer {
    Own(Vec<u8>),
    /// Forward the query upstream. `failure` is the response to send if no server answers.
    PassOn {
        failure: Vec<u8>,
    },
    /// After an empty answer for `db.default.internal`, the C library asks for `db`. Unreachable name servers must not block the client
    /// until long after that service has restarted.
    PassOnBriefly {
        failure: Vec<u8>,
    },
    /// A private zone's CNAME leads to a name that is not ours. Clients expect their resolver to follow it.
    Follow {
        question: Vec<u8>,
        draft: Box<Draft>,
    },
}

/// A response that is not encoded yet.
#[derive(Debug)]
pub(super) struct Draft {
    message: Message,
    max_bytes: usize,
}

impl Draft {
    /// Adds the response of the host's name servers, if they gave one.
    pub(super) fn complete(mut self, response: Option<&[u8]>) -> io::Result<Vec<u8>> {
        if let Some(response) = response.and_then(|bytes| Message::from_vec(bytes).ok()) {
            self.message.metadata.response_code = response.metadata.response_code;
            self.message.metadata.truncation = response.metadata.truncation;
            self.message.answers.extend(response.answers);
        }
        self.encode()
    }

    fn encode(self) -> io::Result<Vec<u8>> {
        let Self {
            mut message,
            max_bytes,
        } = self;
        loop {
            let bytes = message.to_vec().map_err(io::Error::other)?;
            if bytes.len() <= max_bytes || message.answers.is_empty() {
                return Ok(bytes);
            }
            // Include as many records as fit, for clients that cannot retry over TCP.
            message
                .answers
                .truncate(message.answers.len() * max_bytes / bytes.len());
            message.metadata.truncation = true;
        }
    }
}

/// Answers a query. `lot` seeds the shuffling of records. Fails if the message is not a valid query.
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
    let mut message = empty_answer(&question);
    let mut last = query.clone();
    let code = match question.metadata.op_code {
        OpCode::Query => resolve(&mut last, &mut message.answers, names, client, lot),
        _ => Some(ResponseCode::NotImp),
    };
    message.metadata.response_code = code.unwrap_or(ResponseCode::ServFail);
    message.metadata.authoritative = code.is_some();
    let max_bytes = if protocol == Protocol::Tcp {
        u16::MAX
    } else {
        question.max_payload().min(MAX_DATAGRAM)
    };
    let mut draft = Draft {
        message,
        max_bytes: max_bytes.into(),
    };
    Ok(match code {
        Some(_) => Answer::Own(draft.encode()?),
        None if draft.message.answers.is_empty() && is_short_service_name(names, query) => {
            draft.message.metadata.response_code = ResponseCode::NXDomain;
            Answer::PassOnBriefly {
                failure: draft.encode()?,
            }
        }
        None if draft.message.answers.is_empty() => Answer::PassOn {
            failure: draft.encode()?,
        },
        None => {
            let mut question = question;
            question.queries = vec![last];
            Answer::Follow {
                question: question.to_vec().map_err(io::Error::other)?,
                draft: Box::new(draft),
            }
        }
    })
}

/// Collects the answers, and moves `query` along any CNAMEs. Returns `None` when it reaches a name that is not ours.
fn resolve(
    query: &mut Query,
    answers: &mut Vec<Record>,
    names: &Names,
    client: IpAddr,
    lot: u64,
) -> Option<ResponseCode> {
    for _ in 0..=MAX_CNAMES {
        let name = query.name.to_ascii().to_ascii_lowercase();
        let name = name.trim_end_matches('.');
        let found = if let Some(found) = find(names, name, client) {
            Some(records(
                query,
                found,
                u32::try_from(names.ttl_seconds).unwrap_or(0),
            ))
        } else if let Some(zone) = private_zone::find(names, name, client) {
            private_zone::records(zone, names, name, query)
        } else if names.zones.iter().any(|zone| within(name, zone).is_some()) {
            None
        } else {
            return None;
        };
        // Without an SOA record, clients do not cache this negative answer.
        let Some(mut found) = found else {
            return Some(ResponseCode::NXDomain);
        };
        found.shuffle(&mut SmallRng::seed_from_u64(lot));
        answers.extend_from_slice(&found);
        match found.first().map(|record| &record.data) {
            Some(RData::CNAME(target)) if query.query_type != RecordType::CNAME => {
                query.name = target.0.clone();
            }
            _ => return Some(ResponseCode::NoError),
        }
    }
    Some(ResponseCode::ServFail)
}

fn is_short_service_name(names: &Names, query: &Query) -> bool {
    let name = query.name.to_ascii().to_ascii_lowercase();
    names.records.contains_key(&(name + &names.search_domain))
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
            .set_max_payload(MAX_DATAGRAM);
    }
    answer
}

/// The client's aliases take precedence. Queries for a short alias arrive with the client's search domain appended.
fn find<'a>(names: &'a Names, name: &str, client: IpAddr) -> Option<&'a Records> {
    let is_client = |address: &u32| client == Ipv4Addr::from_bits(*address);
    let mut scopes = names
        .aliases
        .iter()
        .filter(|scope| scope.clients.iter().any(is_client));
    let alias = scopes.find_map(|scope| {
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

/// Strips the zone suffix from a name.
pub(super) fn within<'a>(name: &'a str, zone: &str) -> Option<&'a str> {
    name.strip_suffix(zone)?.strip_suffix('.')
}

fn records(query: &Query, found: &Records, ttl: u32) -> Vec<Record> {
    let record = |data| Record::from_rdata(query.name.clone(), ttl, data);
    match query.query_type {
        RecordType::A | RecordType::ANY => found
            .addresses
            .iter()
            .map(|address| record(RData::A(A((*address).into()))))
            .collect(),
        RecordType::SRV => {
            let services = found.services.iter().filter_map(|service| {
                let target =
                    Name::from_labels(service.target.split('.').map(str::as_bytes)).ok()?;
                Some(SRV::new(1, 1, u16::try_from(service.port).ok()?, target))
            });
            services
                .map(|service| record(RData::SRV(service)))
                .collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use hickory_proto::serialize::binary::BinEncodable as _;
    use roadstead_client::proto::agent::{AliasScope, PrivateRecord, PrivateZone};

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
            private_zones: vec![PrivateZone {
                name: "corp".to_owned(),
                clients: vec![5],
                all_except: false,
                records: [
                    ("*.app.corp", "db.default.internal."),
                    ("loop.corp", "loop.corp."),
                    ("rds.corp", "db.example."),
                ]
                .map(|(name, target)| PrivateRecord {
                    name: name.to_owned(),
                    r#type: u16::from(RecordType::CNAME).into(),
                    data: Name::from_ascii(target).unwrap().to_bytes().unwrap(),
                    ..PrivateRecord::default()
                })
                .into(),
            }],
            aliases: vec![AliasScope {
                needs_virtual_addresses: false,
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
            Answer::PassOn { .. } | Answer::PassOnBriefly { .. } | Answer::Follow { .. } => None,
        }
    }

    #[test]
    fn the_short_name_of_a_service_is_passed_on_only_briefly() {
        for (name, is_brief) in [("DB.", true), ("other.", false), ("db.example.", false)] {
            let answer = to(
                &question(name, RecordType::A),
                &names(),
                Ipv4Addr::LOCALHOST.into(),
                Protocol::Udp,
                0,
            );
            assert_eq!(
                matches!(answer.unwrap(), Answer::PassOnBriefly { .. }),
                is_brief,
                "{name}"
            );
        }
    }

    #[test]
    fn a_private_cname_to_an_outside_name_is_followed() {
        let private_query = question("rds.corp.", RecordType::A);
        let answer = to(
            &private_query,
            &names(),
            Ipv4Addr::from_bits(5).into(),
            Protocol::Udp,
            0,
        )
        .unwrap();
        let Answer::Follow { question, draft } = answer else {
            panic!("{answer:?}")
        };
        let mut upstream = empty_answer(&Message::from_vec(&question).unwrap());
        let target = upstream.queries[0].name.clone();
        upstream.add_answer(Record::from_rdata(
            target,
            5,
            RData::A(A::new(192, 0, 2, 1)),
        ));
        let response =
            Message::from_vec(&draft.complete(Some(&upstream.to_vec().unwrap())).unwrap()).unwrap();
        assert_eq!(response.metadata.response_code, ResponseCode::NoError);
        assert_eq!(
            Vec::from_iter(response.answers.iter().map(ToString::to_string)),
            [
                "rds.corp. 0 IN CNAME db.example.",
                "db.example. 5 IN A 192.0.2.1"
            ]
        );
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
            ("x.y.app.corp.", RecordType::A, 5, Some((NoError, 3))),
            ("x.y.app.corp.", RecordType::A, 1, None),
            ("app.corp.", RecordType::A, 5, Some((NoError, 0))),
            ("other.corp.", RecordType::A, 5, Some((NXDomain, 0))),
            (
                "loop.corp.",
                RecordType::A,
                5,
                Some((ResponseCode::ServFail, 9)),
            ),
            ("db.", RecordType::A, 9, Some((NoError, 1))),
            ("db.default.internal.", RecordType::A, 9, Some((NoError, 1))),
        ] {
            let answer = ask(&question(name, kind), client, Protocol::Udp, 0);
            assert_eq!(
                answer.map(|message| (message.metadata.response_code, message.answers.len())),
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

    /// Each input is used as a question, and as the response of the host's name servers.
    #[test]
    fn fuzz_resolver_messages() {
        let (names, client) = (names(), Ipv4Addr::from_bits(5).into());
        let respond =
            |question: &[u8], upstream: &[u8]| match to(question, &names, client, Protocol::Udp, 0)
                .ok()?
            {
                Answer::Own(bytes) => Some(bytes),
                Answer::PassOn { failure } | Answer::PassOnBriefly { failure } => Some(failure),
                Answer::Follow { draft, .. } => draft.complete(Some(upstream)).ok(),
            };
        let followed = question("rds.corp.", RecordType::A);
        let seeds = [
            question("db.default.internal.", RecordType::SRV),
            question("db.", RecordType::A),
            respond(&question("a.app.corp.", RecordType::A), &[]).unwrap(),
            question("loop.corp.", RecordType::AAAA),
        ];
        roadstead_fuzz::run(&seeds, |input| {
            for question in [input, &followed] {
                if let Some(response) = respond(question, input) {
                    assert_eq!(response[..2], question[..2]);
                    assert!(response.len() <= MAX_DATAGRAM.into());
                }
            }
        });
    }
}
