use std::net::Ipv4Addr;

use super::super::binary::Binary;
use super::super::facts::Authorities;
use super::super::ssh::Ssh;
use super::*;

const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
const OTHER_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 2);

fn authorities(bodies: &[&str]) -> Authorities {
    let blocks = bodies
        .iter()
        .map(|body| format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n"));
    Authorities::from_pem(&String::from_iter(blocks))
}

fn fresh_host() -> Host {
    Host {
        ssh: Ssh::default(),
        address: ADDRESS,
        roles: [Role::Server, Role::Agent].into(),
        is_first: false,
        facts: Facts {
            architecture: "x86_64".into(),
            kernel: "5.10.0-9-amd64".into(),
            has_systemd: true,
            addresses: vec![ADDRESS],
            data_free_kib: Some(MIN_DATA_FREE_KIB),
            binary_free_kib: Some(2),
            ..Facts::default()
        },
    }
}

fn problems(hosts: &[Host], cluster_version: &str) -> String {
    let target = Target {
        servers: vec![fresh_host().endpoint()],
        authorities: authorities(&["old", "ours"]),
        version: cluster_version.into(),
        cluster: None,
    };
    let binary = Binary {
        contents: vec![0; 1024],
        version: Some("1"),
    };
    check(hosts, &target, &[("x86_64", binary)].into()).join("\n")
}

#[test]
fn each_unmet_requirement_is_reported() {
    assert_eq!(problems(&[fresh_host()], "1"), "");
    let reports = |message: &str, change: fn(&mut Facts)| {
        let mut host = fresh_host();
        change(&mut host.facts);
        let found = problems(&[host], "1");
        assert!(
            found.contains(message) && found.lines().count() == 1,
            "{message}: {found}"
        );
    };
    reports("systemd is not running", |facts| facts.has_systemd = false);
    reports("boot kernel 5.6", |facts| {
        facts.kernel = "4.18.0-553.el8".into();
    });
    reports("install nft", |facts| {
        facts.missing_agent_commands = vec!["nft".into()];
    });
    reports("by 61 s", |facts| facts.clock_offset_seconds = 61);
    reports("has 2 MiB free", |facts| facts.data_free_kib = Some(2048));
    reports("/usr/local has", |facts| facts.binary_free_kib = Some(1));
    reports("8472/udp is in use", |facts| {
        facts.used_ports = ["8472/udp".into()].into();
    });
    reports("binary for aarch64", |facts| {
        facts.architecture = "aarch64".into();
    });
    reports("not Roadstead's", |facts| {
        facts.foreign_binary = Some("ctl".into());
    });
    reports("install version 1", |facts| facts.is_packaged = true);
    reports("correct --address", |facts| facts.addresses.clear());
    reports("configured for 192.0.2.2", |facts| {
        facts.agent_address = Some(OTHER_ADDRESS);
    });
    reports("--remove lb", |facts| {
        facts
            .joined
            .insert(Role::LoadBalancer, authorities(&["theirs"]));
    });
    assert!(problems(&[fresh_host()], "2").contains("servers run version 2"));
    assert!(problems(&[fresh_host(), fresh_host()], "1").contains("list each host once"));
}

#[test]
fn a_partly_installed_host_keeps_its_binary_and_ports() {
    let mut host = fresh_host();
    host.facts
        .joined
        .insert(Role::Server, authorities(&["ou\nrs"]));
    host.facts.installed_version = Some("0".into());
    host.facts.used_ports.insert("7443/tcp".into());
    assert!(!host.facts.needs_binary());
    assert_eq!(problems(&[host], "1"), "");
}

#[test]
fn bootstrap_resumes_only_a_cluster_whose_servers_are_all_listed() {
    let mut hosts = [fresh_host()];
    hosts[0].is_first = true;
    hosts[0]
        .facts
        .joined
        .insert(Role::Server, Authorities::default());
    hosts[0].facts.members.insert(fresh_host().endpoint());
    assert_eq!(problems(&hosts, "1"), "");
    hosts[0]
        .facts
        .members
        .insert("https://192.0.2.9".parse().unwrap());
    assert!(problems(&hosts, "1").contains("another server, https://192.0.2.9:7443"));
}

#[test]
fn the_configured_address_is_preferred_while_the_host_has_it() {
    let mut facts = fresh_host().facts;
    facts.agent_address = Some(OTHER_ADDRESS);
    facts.ssh_address = Some(ADDRESS);
    assert_eq!(facts.default_address(), Some(ADDRESS));
    facts.addresses.push(OTHER_ADDRESS);
    assert_eq!(facts.default_address(), Some(OTHER_ADDRESS));
}
