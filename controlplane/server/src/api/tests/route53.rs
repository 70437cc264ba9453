//! Hosted zones, and certificates with DNS validation.

use roadstead_core::network::zones;
use serde_json::{Value, json};

use super::server::Server;

const CHANGE: &str = "route53:ChangeResourceRecordSets";

async fn create_zone(server: &Server) -> String {
    server
        .field(
            "route53:CreateHostedZone",
            json!({"Name": "Shop.Test.", "CallerReference": "1"}),
            "/HostedZone/Id",
        )
        .await
}

fn record(name: &str, kind: &str, value: &str) -> Value {
    json!({"Name": name, "Type": kind, "TTL": 60, "ResourceRecords": [{"Value": value}]})
}

fn alias(name: &str, zone: &str, target: &str) -> Value {
    json!({"Name": name, "Type": "A", "AliasTarget": {"HostedZoneId": zone, "DNSName": target}})
}

fn batch(zone: &str, sets: &[Value]) -> Value {
    let changes = sets
        .iter()
        .map(|set| json!({"Action": "CREATE", "ResourceRecordSet": set}));
    json!({"Id": zone, "ChangeBatch": {"Changes": Vec::from_iter(changes)}})
}

#[tokio::test]
async fn a_batch_with_an_invalid_record_changes_nothing() {
    let server = Server::start().await;
    let zone = create_zone(&server).await;
    let valid = record("www.shop.test", "A", "192.0.2.1");
    for (invalid, expected) in [
        (valid.clone(), "already exists"),
        (
            record("www.shop.test", "CNAME", "other.test"),
            "only record",
        ),
        (record("workshop.test", "A", "192.0.2.1"), "not in the zone"),
        (record("shop.test", "A", "::1"), "not valid"),
        (record("shop.test", "MX", "ten mail.test"), "not valid"),
        (
            record("shop.test", "MX", "10 a.test 20 b.test"),
            "number of fields",
        ),
        (record("shop.test", "TXT", "bare"), "double quotes"),
        (record("shop.test", "DS", "1"), "supported types"),
        (alias("shop.test", "Z2", "cdn.example"), "Use a CNAME"),
        (alias("shop.test", &zone, "missing.shop.test"), "no record"),
    ] {
        server
            .rejects(CHANGE, batch(&zone, &[valid.clone(), invalid]), expected)
            .await;
    }
    assert!(
        zones::public(&server.api.newest()).unwrap()[0]
            .records
            .is_empty()
    );
}

#[tokio::test]
async fn records_are_listed_in_pages_as_they_were_written() {
    let server = Server::start().await;
    let zone = create_zone(&server).await;
    let sets = [
        record("*.shop.test", "CNAME", "Other.Test."),
        record("a.shop.test", "TXT", r#""a" "b""#),
    ];
    server.aws(CHANGE, batch(&zone, &sets)).await.unwrap();
    let (mut page, mut values) = (json!({"IsTruncated": true}), Vec::new());
    while page["IsTruncated"] == true {
        let request = json!({"Id": zone, "maxitems": 1, "name": page["NextRecordName"], "type": page["NextRecordType"]});
        page = server
            .aws("route53:ListResourceRecordSets", request)
            .await
            .unwrap();
        values.push(page["ResourceRecordSets"][0]["ResourceRecords"][0]["Value"].clone());
    }
    assert_eq!(values[2..], ["Other.Test.", r#""a" "b""#]);
    server
        .rejects(
            "route53:DeleteHostedZone",
            json!({"Id": zone}),
            "HostedZoneNotEmpty",
        )
        .await;
}

#[tokio::test]
async fn an_alias_selects_its_load_balancer_even_if_the_dns_name_is_a_shared_address() {
    let server = Server::start().await;
    let zone = create_zone(&server).await;
    for name in ["blog", "web"] {
        let id = server
            .field(
                "elasticloadbalancing:CreateLoadBalancer",
                json!({"Name": name}),
                "/LoadBalancers/0/CanonicalHostedZoneId",
            )
            .await;
        server
            .aws(
                CHANGE,
                batch(
                    &zone,
                    &[alias(&format!("{name}.shop.test"), &id, "192.0.2.1")],
                ),
            )
            .await
            .unwrap();
    }
    let indirect = [
        alias("shop.test", &zone, "web.shop.test"),
        record("a.shop.test", "CNAME", "blog.shop.test"),
    ];
    server.aws(CHANGE, batch(&zone, &indirect)).await.unwrap();
    assert_eq!(
        json!(zones::names_pointing_to_balancers(&server.api.newest())),
        json!({"a.shop.test": "blog", "blog.shop.test": "blog", "shop.test": "web", "web.shop.test": "web"})
    );
}

#[tokio::test]
async fn certificates_are_separate_unless_a_token_repeats_and_cannot_impersonate_a_server() {
    let server = Server::start().await;
    let request = |name, token| json!({"DomainName": name, "ValidationMethod": "DNS", "IdempotencyToken": token});
    let mut arns = Vec::new();
    for token in ["1", "1", "2"] {
        arns.push(
            server
                .field(
                    "acm:RequestCertificate",
                    request("*.shop.test", token),
                    "/CertificateArn",
                )
                .await,
        );
    }
    assert!(arns[0] == arns[1] && arns[0] != arns[2], "{arns:?}");
    for name in ["Server.Roadstead.", "*.roadstead"] {
        server
            .rejects("acm:RequestCertificate", request(name, "3"), "reserved")
            .await;
    }
}

#[tokio::test]
async fn a_new_zone_cannot_hide_a_record_of_its_parent() {
    let server = Server::start().await;
    let zone = create_zone(&server).await;
    server
        .field(
            CHANGE,
            batch(&zone, &[record("v1.api.shop.test", "A", "192.0.2.1")]),
            "/ChangeInfo/Id",
        )
        .await;
    let child = |name| json!({"Name": name, "CallerReference": name});
    server
        .rejects(
            "route53:CreateHostedZone",
            child("api.shop.test"),
            "hide the record v1.api.shop.test",
        )
        .await;
    server
        .field(
            "route53:CreateHostedZone",
            child("dev.shop.test"),
            "/HostedZone/Id",
        )
        .await;
}

#[tokio::test]
async fn the_values_behind_aliases_count_towards_the_record_limit() {
    let server = Server::start().await;
    let zone = create_zone(&server).await;
    let mut target = record("shop.test", "A", "");
    target["ResourceRecords"] = (1..50)
        .map(|host| json!({"Value": format!("192.0.2.{host}")}))
        .collect();
    let mut sets = vec![target];
    sets.extend((1..50).map(|name| alias(&format!("a{name}.shop.test"), &zone, "shop.test")));
    server
        .rejects(CHANGE, batch(&zone, &sets), "each value that an alias")
        .await;
}
