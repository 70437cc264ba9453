//! A floating address, with the keepalived configuration from docs/guides/operations.md.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Context as _;
use roadstead_tests::{Host, Process};

const GUIDE: &str = include_str!("../../../docs/guides/operations.md");

/// Returns an unused address of the hosts' network.
pub(super) fn floating_address(host: &Host) -> Ipv4Addr {
    let [a, b, c, _] = host.address().octets();
    Ipv4Addr::new(a, b, c, 100)
}

pub(super) fn has_floating_address(host: &Host) -> anyhow::Result<bool> {
    let listed = host.shell(&format!("ip address show to {}", floating_address(host)))?;
    Ok(!listed.is_empty())
}

pub(super) fn start(host: &Host, directory: &Path) -> anyhow::Result<Process> {
    let settings = GUIDE
        .split("```")
        .filter_map(|block| block.strip_prefix("text\n"))
        .find(|block| block.contains("vrrp_instance"))
        .context("the guide has no keepalived configuration")?
        .replace("192.0.2.100", &floating_address(host).to_string());
    let file = directory.join(format!("keepalived-{}", host.namespace()));
    fs::write(&file, settings)?;
    let (namespace, path) = (host.namespace(), file.display());
    let arguments = format!(
        "--net=/run/netns/{namespace} /usr/sbin/keepalived --dont-fork --log-console --no-syslog --vrrp \
         --use-file={path} --pid={path}.pid --vrrp_pid={path}.vrrp.pid"
    );
    Process::start(
        "keepalived",
        Path::new("nsenter"),
        arguments.split(' '),
        file.with_extension("log"),
    )
}
