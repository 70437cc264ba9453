//! Text output for the task network.

use std::collections::BTreeMap;

use roadstead_base::output::grid::{Columns, fields, joined, number, text};
use roadstead_client::proto::console::{DescribeNetworkResponse, NetworkLink};

pub(crate) fn describe(network: &DescribeNetworkResponse) -> String {
    let settings = network.settings.clone().unwrap_or_default();
    let settings = fields([
        ("Mode", text(settings.mode.as_ref())),
        ("Range", text(settings.range.as_ref())),
        ("VXLAN port", number(settings.vxlan_port)),
        ("WireGuard port", number(settings.wireguard_port)),
        ("Checksum offload", number(settings.checksum_offload)),
    ]);
    let hosts = Columns::new(&network.hosts)
        .column("HOST", |host| text(host.host_name.as_ref()))
        .column("ADDRESS", |host| text(host.address.as_ref()))
        .column("SUBNET", |host| text(host.subnet.as_ref()))
        .column("RESOLVER", |host| text(host.resolver.as_ref()))
        .column("LINKS", |host| links(&host.links, host.unprobed_links))
        .render();
    format!("{settings}\n\n{hosts}{}", problems(&network.problems))
}

/// Formats the problems as a trailing paragraph. Returns an empty string if there are none.
pub(crate) fn problems(problems: &[String]) -> String {
    if problems.is_empty() {
        return String::new();
    }
    format!("\n\nTask network:\n  {}", problems.join("\n  "))
}

fn links(links: &[NetworkLink], unprobed: Option<u32>) -> String {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for link in links {
        *counts.entry((link.state(), link.mtu)).or_default() += 1;
    }
    let kinds = counts.into_iter().map(|((state, mtu), count)| match mtu {
        Some(mtu) => format!("{count} by {state} (MTU {mtu})"),
        None => format!("{count} {state}"),
    });
    let unprobed = unprobed.map(|count| format!("{count} by the tunnel without probes"));
    joined(&kinds.chain(unprobed).collect::<Vec<_>>())
}
