//! Service discovery and access control between tasks.

use std::io::{ErrorKind, Read as _, Write as _};
use std::num::NonZeroU32;
use std::time::Duration;

use anyhow::Context as _;
use roadstead_tests::cluster::Role;
use roadstead_tests::eventually;
use roadstead_tests::http::Url;
use roadstead_tests::load::{Load, Options};
use serde_json::{Value, json};

use super::shop::{DB, DEADLINE, FRONT, Shop, WEB};

/// The Service Connect alias `postgres`, for a client that resolved it only once.
const VIA_ALIAS_ADDRESS: &str = "/via/245.74.21.155:5432/";

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn only_the_web_application_reaches_its_database_by_name() -> anyhow::Result<()> {
    let mut shop = Shop::new(&[0, 1, 2], &[WEB, DB]).await?;
    for host in [FRONT, DB] {
        shop.hosts.start_load_balancer(host).await?;
    }
    let made = shop.aws("create")?;
    create_services(&shop, &made).await?;
    shop.links_become("routes", 1500).await?;
    every_name_leads_there(&shop, &made).await?;
    strangers_stay_out(&shop).await?;
    other_names_are_passed_on(&shop)?;
    let handles = table_handles(&shop)?;
    rollouts_lose_no_request(&mut shop).await?;
    changed_rules_act(&shop, &made).await?;
    a_file_changes_an_alias(&shop).await?;
    assert_eq!(
        table_handles(&shop)?,
        handles,
        "a table was replaced, not changed"
    );
    shop.check(&["web", "db", "other"]).await?;
    shop.hosts.finish().await
}

/// Replacing a table can reset connections. The agent on WEB restarts during the test.
fn table_handles(shop: &Shop) -> anyhow::Result<Vec<String>> {
    let handle = |host: usize| {
        let name = shop.hosts[host].namespace();
        shop.hosts[host].shell(&format!(
            "nft --handle list table ip {name}-network | sed -n 1p"
        ))
    };
    [WEB, DB].into_iter().map(handle).collect()
}

fn text<'a>(made: &'a Value, name: &str) -> &'a str {
    made[name].as_str().unwrap_or_default()
}

async fn create_services(shop: &Shop, made: &Value) -> anyhow::Result<()> {
    shop.ctl(&format!(
        "load-balancer create web --security-group {}",
        text(made, "front")
    ))?;
    let created = shop.ctl("load-balancer create other --internal -o json")?;
    assert!(created.contains("other.elb.internal"), "{created}");
    for (name, port) in [("web", 80), ("other", 81)] {
        shop.ctl(&format!(
            "target-group create {name} --health-check-path /health"
        ))?;
        shop.ctl(&format!(
            "listener create --load-balancer {name} --port {port} --target-group {name}"
        ))?;
    }
    let within = |group: &str| json!({"awsvpcConfiguration": {"securityGroups": [group]}});
    let behind =
        |name| json!([{"targetGroupArn": name, "containerName": name, "containerPort": 8080}]);
    let registered = |registry, name| json!([{"registryArn": text(made, registry), "containerName": name, "containerPort": 8080}]);
    let aliases =
        json!([{"portName": "http", "clientAliases": [{"dnsName": "postgres", "port": 5432}]}]);
    let db = json!({"networkConfiguration": within(text(made, "db")), "serviceRegistries": registered("orders", "db"),
        "serviceConnectConfiguration": {"enabled": true, "services": aliases}});
    let web = json!({"networkConfiguration": within(text(made, "web")), "loadBalancers": behind("web"),
        "serviceConnectConfiguration": {"enabled": true}});
    let other = json!({"loadBalancers": behind("other"),
        "serviceConnectConfiguration": {"enabled": true}});
    let legacy = json!({"serviceRegistries": registered("legacy", "legacy")});
    for (name, mode, host, more) in [
        ("db", "awsvpc", DB, db),
        ("web", "awsvpc", WEB, web),
        ("other", "awsvpc", DB, other),
        ("legacy", "bridge", WEB, legacy),
    ] {
        shop.create(name, mode, host, more).await?;
    }

    let unknown = json!({"networkConfiguration": within("sg-of-aws")});
    let error = shop
        .create("unknown", "awsvpc", DB, unknown)
        .await
        .expect_err("the group is unknown");
    assert!(error.to_string().contains("'sg-of-aws' does not exist"));
    Ok(())
}

async fn every_name_leads_there(shop: &Shop, made: &Value) -> anyhow::Result<()> {
    let (web, db) = (shop.address("web").await?, shop.address("db").await?);
    for name in [
        "db:8080",
        "db.default.internal:8080",
        "orders.shop.local:8080",
        "postgres:5432",
    ] {
        shop.expect(FRONT, &format!("127.0.0.1/via/{name}/peer"), web)
            .await?;
    }
    // One load balancer connects through a host port. The one on an agent's host uses the task network.
    shop.expect(FRONT, "127.0.0.1/peer", shop.hosts[FRONT].address())
        .await?;
    shop.expect(DB, "127.0.0.1/peer", shop.nth(DB, 1)?).await?;

    let legacy = shop.published("legacy", WEB).await?;
    for (name, expected) in [("orders", &format!("{db}:8080")), ("legacy", &legacy)] {
        let record = shop.dig(DB, &format!("+tcp {name}.shop.local SRV"))?;
        let (port, target) = record
            .trim_start_matches("1 1 ")
            .split_once(' ')
            .context("an SRV record")?;
        assert_eq!(&format!("{}:{port}", shop.dig(DB, target)?), expected);
    }
    let instances = shop.aws(&format!("instances {}", text(made, "orders")))?;
    assert_eq!(
        instances[0]["Attributes"]["AWS_INSTANCE_IPV4"],
        db.to_string()
    );

    // The internal listener serves a host without a load balancer too, in either network mode.
    let other = format!("{}:8080", shop.address("other").await?);
    let greeting = shop.get(DB, &other)?;
    for client in ["127.0.0.1", &legacy, &other] {
        shop.expect(
            DB,
            &format!("{client}/via/other.elb.internal:81/"),
            &greeting,
        )
        .await?;
    }
    shop.expect(
        DB,
        &format!("{legacy}/via/other:8080/peer"),
        shop.nth(WEB, 2)?,
    )
    .await?;
    // --publish-address makes a host publish ports only on that address.
    let on_loopback = |published: &str| {
        published
            .split_once(':')
            .map(|(_, port)| format!("127.0.0.1:{port}"))
            .context("a port")
    };
    shop.get(WEB, &on_loopback(&legacy)?)?;
    assert!(
        shop.get(DB, &on_loopback(&shop.published("other", DB).await?)?)
            .is_err()
    );
    Ok(())
}

/// Assigns the upstream name server's address to the host, and answers one query there.
fn other_names_are_passed_on(shop: &Shop) -> anyhow::Result<()> {
    let resolver = shop.member(DB)?.resolver.unwrap_or_default();
    let answer = shop.hosts[DB].shell(&format!(
        r#"server=$(awk '/^nameserver/ {{print $2; exit}}' /etc/resolv.conf)
ip address replace "${{server:=127.0.0.1}}" dev lo
timeout 10 python3 - "$server" <<'END'
import socket, subprocess, sys
server = socket.socket(socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET, socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
dig = subprocess.Popen("dig +short +noedns @{resolver} elsewhere.example".split())
question, client = server.recvfrom(512)
head, record = bytes.fromhex("8180 0001 0001 0000 0000"), bytes.fromhex("c00c 0001 0001 0000003c 0004 c0000207")
server.sendto(question[:2] + head + question[12:] + record, client)
dig.wait()
END"#
    ))?;
    assert_eq!(answer, "192.0.2.7");
    Ok(())
}

async fn strangers_stay_out(shop: &Shop) -> anyhow::Result<()> {
    let (db, other) = (shop.address("db").await?, shop.address("other").await?);
    let attempts = [
        (DB, format!("{db}:8080")),
        (DB, format!("{other}:8080/via/postgres:5432/")),
        (DB, format!("{other}:8080/via/db:8080/")),
        (
            DB,
            format!("{}/via/db:8080/", shop.published("legacy", WEB).await?),
        ),
        (FRONT, shop.published("db", DB).await?),
        // The task must be blocked although the load balancer on its host is allowed.
        (
            DB,
            format!("{other}:8080/via/{}/", shop.published("web", WEB).await?),
        ),
        // A host outside the cluster's network.
        (1, shop.published("other", DB).await?),
    ];
    std::thread::scope(|scope| {
        for (from, target) in &attempts {
            scope.spawn(move || assert!(shop.get(*from, target).is_err(), "{target}"));
        }
    });
    shop.hosts[FRONT].shell("ip address add 203.0.113.9 dev lo")?;
    let from_the_internet = |port| {
        shop.hosts[FRONT]
            .shell(&format!("curl -sf --noproxy '*' -m 5 203.0.113.9:{port}"))
            .is_ok()
    };
    assert_eq!([80, 81].map(from_the_internet), [true, false]);
    Ok(())
}

async fn rollouts_lose_no_request(shop: &mut Shop) -> anyhow::Result<()> {
    let mut loads = Vec::new();
    for (host, path) in [
        (FRONT, "/via/db:8080/"),
        (FRONT, VIA_ALIAS_ADDRESS),
        (DB, "/via/other.elb.internal:81/"),
    ] {
        let url = Url::local(80, path).at(shop.hosts[host].address());
        loads.push(Load::start(Options {
            rate: NonZeroU32::try_from(50)?,
            ..Options::new(url)
        })?);
    }
    for service in ["web", "db", "other"] {
        shop.ctl(&format!("service update {service} --image sample:v2"))?;
    }
    let agent = shop.hosts.host(WEB).role(Role::Agent)?;
    agent.kill()?;
    agent.start_again()?;
    loads[0].wait_for_answers(100).await?;
    for report in loads.into_iter().map(Load::stop) {
        println!("{report}");
        assert_eq!(report.failed, 0);
    }
    assert!(shop.get(FRONT, "127.0.0.1/via/db:8080/")?.starts_with("v2"));
    Ok(())
}

async fn changed_rules_act(shop: &Shop, made: &Value) -> anyhow::Result<()> {
    let rule = format!("{} {}/32", text(made, "db"), shop.nth(WEB, 1)?);
    shop.aws(&format!("ingress authorize {rule}"))?;
    let db = (shop.address("db").await?, 8080).into();
    let mut stream = eventually(DEADLINE, "the new rule", async || {
        shop.hosts[WEB]
            .connect(db, Duration::from_millis(200))
            .map(Some)
    })
    .await?;
    stream.set_read_timeout(Some(Duration::from_secs(2)))?;
    let mut ask = || {
        stream.write_all(b"GET / HTTP/1.1\r\nhost: db\r\n\r\n")?;
        stream.read(&mut [0; 1024])
    };
    assert!(ask()? > 0);
    shop.aws(&format!("ingress revoke {rule}"))?;
    eventually(DEADLINE, "a reset", async || {
        Ok(ask()
            .err()
            .filter(|error| error.kind() == ErrorKind::ConnectionReset))
    })
    .await?;

    let elsewhere = format!("127.0.0.1/via/{}/", shop.published("legacy", WEB).await?);
    shop.get(FRONT, &elsewhere)?;
    shop.aws(&format!(
        "only_to {} {}",
        text(made, "web"),
        text(made, "db")
    ))?;
    eventually(DEADLINE, "the rule of egress", async || {
        Ok(shop.get(FRONT, &elsewhere).err())
    })
    .await?;
    shop.get(FRONT, "127.0.0.1/via/db:8080/").map(drop)
}

async fn a_file_changes_an_alias(shop: &Shop) -> anyhow::Result<()> {
    let file = json!({"services": [{"serviceName": "db", "taskDefinition": "db",
        "serviceConnectConfiguration": {"enabled": true, "services": [{"portName": "http"}]}}]});
    let apply = || shop.hosts[FRONT].ctl(&["apply", "-"], &file.to_string());
    assert!(apply()?.contains("serviceConnectConfiguration"));
    shop.expect(
        FRONT,
        "127.0.0.1/via/http.mesh:8080/peer",
        shop.address("web").await?,
    )
    .await?;
    assert!(!apply()?.contains("serviceConnectConfiguration"));
    Ok(())
}
