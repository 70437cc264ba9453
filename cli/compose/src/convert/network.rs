//! Networks, names and name servers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use roadstead_client::proto::ecs::{HostEntry, NetworkMembership};
use roadstead_core::state::task::ports::MAX_PORTS;
use serde_json::Value;

use super::fields::Fields;
use super::workload::Workload;
use super::{Scope, entries, items, stable_hash};

/// Virtual addresses come from 198.18.0.0/15, which is reserved and not routed on the internet.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
const ADDRESSES: u32 = 1 << 17;
const DOCKER_GATEWAY: &str = "172.17.0.1";

pub(super) struct Networks<'a> {
    /// By service.
    addresses: BTreeMap<&'a str, Ipv4Addr>,
}

impl<'a> Networks<'a> {
    pub(super) fn new(scope: &Scope<'a>) -> Self {
        let (mut addresses, mut taken) = (BTreeMap::new(), BTreeSet::new());
        for (name, _) in scope
            .services()
            .filter(|(_, service)| service["deploy"]["endpoint_mode"] != "dnsrr")
        {
            let mut offset = stable_hash(&scope.service_name(name)) % ADDRESSES;
            while !taken.insert(offset) {
                offset = (offset + 1) % ADDRESSES;
            }
            addresses.insert(
                name.as_str(),
                Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + offset),
            );
        }
        Self { addresses }
    }

    pub(super) fn convert(
        &self,
        scope: &Scope<'_>,
        fields: &mut Fields<'_>,
        workload: &mut Workload,
    ) {
        workload.container.hostname = fields.text("hostname");
        workload.container.dns_servers = fields.texts("dns");
        workload.container.dns_search_domains = fields.texts("dns_search");
        // It is an alias.
        fields.skip(&["container_name"]);
        // Services reach all of each other's ports, so `expose` only says when a task is ready. A range is rarely open as a whole.
        let exposed = fields.texts("expose");
        let exposed = exposed
            .iter()
            .filter_map(|port| port.trim_end_matches("/tcp").parse::<u16>().ok());
        workload.task_extensions().exposed_ports = exposed.map(u32::from).take(MAX_PORTS).collect();
        for entry in fields.texts("extra_hosts") {
            match entry.split_once(['=', ':']) {
                Some((name, address)) => workload
                    .container
                    .extra_hosts
                    .push(host_entry(name, address.trim_matches(['[', ']']))),
                None => fields.reject(
                    "extra_hosts",
                    format!("expected NAME=ADDRESS, found `{entry}`"),
                ),
            }
        }
        let settings = scope.document["services"][&workload.name].to_string();
        if settings
            .split(|character: char| !character.is_ascii_digit() && character != '.')
            .any(|word| word == DOCKER_GATEWAY)
        {
            fields.remark("", format!("the host is not at Docker's address {DOCKER_GATEWAY}; use `extra_hosts: [host.docker.internal=host-gateway]`"));
        }
        let mode = fields.text("network_mode");
        workload.definition.network_mode = Some("awsvpc".to_owned());
        match mode.as_deref() {
            Some("host") if scope.context.is_copy() => {
                fields.reject(
                    "network_mode",
                    format!(
                        "{} cannot use the host's network",
                        scope.context.kind_of_copy()
                    ),
                );
            }
            Some("host")
                if !scope.context.is_local
                    && !workload.is_daemon()
                    && scope.services().count() > 1 =>
            {
                fields.remark("network_mode", "it can run on a different host than the other services; select one with a `node.hostname` constraint");
                workload.definition.network_mode = mode;
            }
            Some("host" | "none") => workload.definition.network_mode = mode,
            None | Some("bridge" | "default") => self.join_networks(scope, fields, workload),
            Some(other) => match scope
                .referenced_service(other)
                .filter(|_| other.contains(':'))
            {
                Some(owner) => workload.joins = Some(owner.to_owned()),
                None => fields.reject(
                    "network_mode",
                    "expected bridge, host, none, or service:NAME with a service of this project",
                ),
            },
        }
    }

    fn join_networks(&self, scope: &Scope<'_>, fields: &mut Fields<'_>, workload: &mut Workload) {
        let name = workload.name.clone();
        let mut settings = fields.child("networks");
        let mut own_names = BTreeSet::new();
        for network in networks_of(scope, &name) {
            let mut own = settings.child(network);
            // A task has one interface, so priorities do not apply.
            own.skip(&["aliases", "priority", "gw_priority"]);
            if own
                .parsed("ipv4_address", "an IPv4 address", |text| {
                    text.parse::<Ipv4Addr>().ok()
                })
                .is_some()
            {
                own.remark("ipv4_address", "other services reach it at this address, but its own interface has another one");
            }
            let aliases = aliases(scope, &name, network);
            own_names.extend(aliases.iter().cloned());
            workload.task_extensions().networks.push(NetworkMembership {
                name: Some(scope.resource_name("networks", network)),
                access: Some(Self::access(scope, network).to_owned()),
                aliases,
                virtual_address: self.address(scope, &name, network),
            });
        }
        workload.extensions().own_names = Vec::from_iter(own_names);
        self.add_host_entries(scope, fields, workload);
    }

    fn access(scope: &Scope<'_>, network: &str) -> &'static str {
        let mut fields = scope.entry("networks", network);
        if network != "default" {
            scope.report_undeclared("networks", network);
        }
        // A network exists as soon as a task names it.
        fields.skip(&["name", "external", "attachable", "labels"]);
        fields.one_of("enable_ipv6", &["false"]);
        fields.one_of("enable_ipv4", &["true"]);
        fields.one_of("driver", &["bridge", "overlay"]);
        for option in fields.pairs("driver_opts").keys() {
            let key = format!("driver_opts.{option}");
            match option.rsplit('.').next() {
                Some("encrypted") => fields.reject(
                    &key,
                    "remove it, and encrypt all traffic with `ctl network update --mode wireguard`",
                ),
                Some("enable_icc" | "host_binding_ipv4" | "enable_ip_masquerade") => fields.reject(
                    &key,
                    "not supported; use separate or `internal` networks, and addresses in `ports`",
                ),
                _ => fields.leave_out(&key, "all networks run on the cluster's task network"),
            }
        }
        match fields.flag("internal") {
            Some(true) => "internal",
            Some(false) | None => "isolated",
        }
    }

    fn address(&self, scope: &Scope<'_>, service: &str, network: &str) -> Option<String> {
        let fixed =
            scope.document["services"][service]["networks"][network]["ipv4_address"].as_str();
        fixed
            .map(str::to_owned)
            .or_else(|| Some(self.addresses.get(service)?.to_string()))
    }

    /// Adds the names that the host's resolver cannot provide: link aliases, and all names if the service has its own name servers.
    fn add_host_entries(
        &self,
        scope: &Scope<'_>,
        fields: &mut Fields<'_>,
        workload: &mut Workload,
    ) {
        let links = fields.texts("links");
        let own_networks = networks_of(scope, &workload.name);
        for (peer, _) in scope.services().filter(|(peer, _)| **peer != workload.name) {
            for network in networks_of(scope, peer)
                .into_iter()
                .filter(|network| own_networks.contains(network))
            {
                let mut names = Vec::from_iter(links.iter().filter_map(|link| {
                    Some(
                        link.strip_prefix(peer.as_str())?
                            .strip_prefix(':')?
                            .to_owned(),
                    )
                }));
                if !workload.container.dns_servers.is_empty() {
                    names.extend(aliases(scope, peer, network));
                }
                names.retain(|name| {
                    !workload
                        .container
                        .extra_hosts
                        .iter()
                        .any(|entry| entry.hostname() == name)
                });
                match self.address(scope, peer, network) {
                    Some(address) => workload.container.extra_hosts.extend(names.iter().map(|name| host_entry(name, &address))),
                    None if names.is_empty() => {}
                    None => fields.reject("", format!("`dns` and link aliases cannot be used to reach {peer}, which has `endpoint_mode: dnsrr`")),
                }
            }
        }
    }
}

fn networks_of<'a>(scope: &Scope<'a>, service: &str) -> Vec<&'a str> {
    let service = &scope.document["services"][service];
    let named = Vec::from_iter(entries(&service["networks"]).map(|(name, _)| name.as_str()));
    let has_own_network = matches!(
        service["network_mode"].as_str(),
        None | Some("" | "bridge" | "default")
    );
    if named.is_empty() && has_own_network {
        vec!["default"]
    } else {
        named
    }
}

fn aliases(scope: &Scope<'_>, name: &str, network: &str) -> Vec<String> {
    let service = &scope.document["services"][name];
    let others = items(&service["networks"][network]["aliases"])
        .iter()
        .chain([&service["container_name"], &service["hostname"]]);
    let names = BTreeSet::from_iter(
        others
            .filter_map(Value::as_str)
            .chain([name])
            .filter(|name| !name.is_empty()),
    );
    names.into_iter().map(str::to_owned).collect()
}

fn host_entry(name: &str, address: &str) -> HostEntry {
    HostEntry {
        hostname: Some(name.to_owned()),
        ip_address: Some(address.to_owned()),
    }
}
