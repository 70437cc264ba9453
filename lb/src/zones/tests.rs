use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::RecordType;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

const CLIENT: [u8; 4] = [192, 0, 2, 1];

/// Records are addresses of `www.shop.test`, unless they say otherwise.
fn zones(records: &[Value]) -> Zones {
    let zone = json!({"name": "shop.test", "nameServers": ["ns.shop.test"], "records": records});
    let mut zone: console::Zone = serde_json::from_value(zone).unwrap();
    for (at, record) in zone.records.iter_mut().enumerate() {
        record.name.get_or_insert("www.shop.test".to_owned());
        record.r#type.get_or_insert("A".to_owned());
        record.value.get_or_insert(format!("10.0.0.{at}"));
    }
    let table = Table {
        zones: vec![zone],
        region: "here".to_owned(),
        ..Table::default()
    };
    Zones::default().next(&table).unwrap()
}

fn query(query_name: &str, kind: RecordType) -> Vec<u8> {
    let question = Query::query(name(query_name).unwrap(), kind);
    Message::query().add_query(question).to_vec().unwrap()
}

fn ask(zones: &Zones, query_name: &str, kind: RecordType, over: DnsTransport) -> Message {
    let answer = zones.respond(&query(query_name, kind), CLIENT.into(), over);
    Message::from_vec(&answer.unwrap()).unwrap()
}

fn addresses(zones: &Zones) -> Vec<String> {
    let answers = ask(zones, "www.shop.test", RecordType::A, DnsTransport::Udp).answers;
    answers
        .iter()
        .map(|record| record.data.to_string())
        .collect()
}

#[test]
fn each_kind_of_address_goes_before_the_next() {
    let worst_first = [
        json!({"weight": 0}),
        json!({"standby": true}),
        json!({"region": "there", "near": ["198.51.100.0/24"]}),
        json!({"region": "here"}),
        json!({"region": "there", "near": ["192.0.0.0/8"]}),
        json!({"region": "there", "near": ["192.0.2.0/24"]}),
    ];
    for best in 0..worst_first.len() {
        assert_eq!(
            addresses(&zones(&worst_first[..=best])),
            [format!("10.0.0.{best}")]
        );
    }
}

#[test]
fn equal_weights_give_several_addresses_and_others_give_one() {
    assert_eq!(addresses(&zones(&vec![json!({}); 20])).len(), 8);
    let zones = zones(&[json!({"weight": 1}), json!({"weight": 3})]);
    let light = (0..2000).filter(|_| addresses(&zones) == ["10.0.0.0"]);
    // Seven standard deviations around 500.
    assert!((360..640).contains(&light.count()));
}

#[test]
fn a_missing_name_is_distinguished_from_a_foreign_zone() {
    use RecordType::{A, AAAA, AXFR, NS};
    use ResponseCode::{NXDomain, NoError, Refused};
    let zones = zones(&[
        json!({}),
        json!({"name": "*.apps.shop.test"}),
        json!({"name": "own.apps.shop.test", "type": "CNAME", "value": "other.test"}),
    ]);
    for (query_name, kind, expected) in [
        ("wWw.Shop.test", A, (NoError, 1, 0)),
        ("www.shop.test", AAAA, (NoError, 0, 1)),
        ("shop.test", NS, (NoError, 1, 0)),
        ("apps.shop.test", A, (NoError, 0, 1)),
        ("a.b.apps.shop.test", A, (NoError, 1, 0)),
        ("own.apps.shop.test", AAAA, (NoError, 1, 0)),
        ("a.own.apps.shop.test", A, (NXDomain, 0, 1)),
        ("none.shop.test", A, (NXDomain, 0, 1)),
        ("workshop.test", A, (Refused, 0, 0)),
        ("shop.test", AXFR, (Refused, 0, 0)),
    ] {
        let got = ask(&zones, query_name, kind, DnsTransport::Udp);
        assert_eq!(got.queries[0].name().to_ascii(), format!("{query_name}."));
        let got = (
            got.metadata.response_code,
            got.answers.len(),
            got.authorities.len(),
        );
        assert_eq!(got, expected, "{query_name} {kind}");
    }
}

#[test]
fn a_long_answer_needs_tcp() {
    let zones =
        zones(&["a", "b", "c"].map(|letter| json!({"type": "TXT", "value": letter.repeat(255)})));
    let over = |over| ask(&zones, "www.shop.test", RecordType::TXT, over);
    assert!(over(DnsTransport::Udp).metadata.truncation);
    assert_eq!(over(DnsTransport::Tcp).answers.len(), 3);
}

proptest! {
    #[test]
    fn the_answer_to_a_damaged_query_is_small_and_gets_no_answer(at in 0..31_usize, byte: u8) {
        let (zones, mut query) = (zones(&[json!({})]), query("www.shop.test", RecordType::A));
        query[at] = byte;
        if let Some(answer) = zones.respond(&query, CLIENT.into(), DnsTransport::Udp) {
            prop_assert!(answer.len() <= 512);
            prop_assert_eq!(zones.respond(&answer, CLIENT.into(), DnsTransport::Udp), None);
        }
    }
}

#[test]
fn a_delegated_name_gets_a_referral() {
    let zones = zones(&[json!({"name": "eu.shop.test", "type": "NS", "value": "ns.other.test"})]);
    let response = ask(&zones, "www.eu.shop.test", RecordType::A, DnsTransport::Udp);
    assert!(!response.metadata.authoritative && response.answers.is_empty());
    assert_eq!(response.authorities[0].data.to_string(), "ns.other.test.");
}

#[test]
fn a_long_text_is_served_whole() {
    let text = "k".repeat(600);
    let zones = zones(&[json!({"type": "TXT", "value": text})]);
    let response = ask(&zones, "www.shop.test", RecordType::TXT, DnsTransport::Tcp);
    assert_eq!(response.answers[0].data.to_string(), text);
}

#[test]
fn fuzz_zone_queries() {
    let zones = zones(&[
        json!({"near": ["192.0.2.0/24"]}),
        json!({"name": "*.apps.shop.test", "type": "TXT", "value": "k".repeat(600)}),
        json!({"name": "eu.shop.test", "type": "NS", "value": "ns.other.test"}),
    ]);
    let seeds = ["www.shop.test", "a.b.apps.shop.test", "a.eu.shop.test"]
        .map(|name| query(name, RecordType::ANY));
    roadstead_fuzz::run(&seeds, |input| {
        if let Some(response) = zones.respond(input, CLIENT.into(), DnsTransport::Udp) {
            assert_eq!(response[..2], input[..2]);
            assert!(response.len() <= hickory_proto::op::DEFAULT_MAX_PAYLOAD_LEN.into());
            assert_eq!(
                zones.respond(&response, CLIENT.into(), DnsTransport::Udp),
                None
            );
        }
    });
}
