//! A bridge that connects one network namespace per host.

use std::net::Ipv4Addr;
use std::process::Command;

use anyhow::{Context, ensure};

/// The network of one test; removed when dropped.
#[derive(Debug)]
pub(super) struct Network {
    name: String,
    /// 10.x.y: the bridge is .1, host number n is .10+n.
    prefix: [u8; 2],
}

impl Network {
    /// Creates the bridge. Its name and addresses derive from the PID to avoid collisions with other tests.
    pub(super) fn new(name: &str) -> anyhow::Result<Self> {
        let [.., x, y] = std::process::id().to_be_bytes();
        // Avoid 10.0 to 10.99, which the machine's own networks may use.
        let network = Self {
            name: name.to_owned(),
            prefix: [100 + x % 100, y],
        };
        ip(&[
            "link",
            "add",
            name,
            "address",
            &mac(network.address(1)),
            "type",
            "bridge",
        ])?;
        let address = format!("{}/24", network.address(1));
        ip(&["address", "add", &address, "dev", name])?;
        ip(&["link", "set", name, "up"])?;
        Ok(network)
    }

    /// Adds a host, and returns its namespace and address. Its veth interface has the same name as the namespace.
    pub(super) fn add_host(&self, number: u8) -> anyhow::Result<(String, Ipv4Addr)> {
        let namespace = format!("{}h{number}", self.name);
        let address = self.address(10 + number);
        create_namespace(&namespace, address)?;
        Ok((namespace, address))
    }

    fn address(&self, last: u8) -> Ipv4Addr {
        let [x, y] = self.prefix;
        Ipv4Addr::new(10, x, y, last)
    }
}

/// Creates a host's namespace, and connects it to the bridge whose name is the namespace's prefix.
pub(super) fn create_namespace(namespace: &str, address: Ipv4Addr) -> anyhow::Result<()> {
    let (bridge, _) = namespace.rsplit_once('h').context("not a host's name")?;
    let [a, b, c, _] = address.octets();
    let inside = |arguments: &[&str]| ip(&[&["-netns", namespace], arguments].concat());
    ip(&["netns", "add", namespace])?;
    ip(&[
        "link",
        "add",
        namespace,
        "type",
        "veth",
        "peer",
        "name",
        "eth0",
        "address",
        &mac(address),
        "netns",
        namespace,
    ])?;
    ip(&["link", "set", namespace, "master", bridge, "up"])?;
    inside(&["link", "set", "lo", "up"])?;
    inside(&["address", "add", &format!("{address}/24"), "dev", "eth0"])?;
    inside(&["link", "set", "eth0", "up"])?;
    inside(&[
        "route",
        "add",
        "default",
        "via",
        &Ipv4Addr::new(a, b, c, 1).to_string(),
    ])
}

pub(super) fn delete_namespace(namespace: &str) -> anyhow::Result<()> {
    // Deleting the namespace would also delete the veth pair, but asynchronously.
    ip(&["link", "delete", namespace])?;
    ip(&["netns", "delete", namespace])
}

/// A hardware address must survive a reboot, or the neighbours' ARP caches would be wrong.
fn mac(address: Ipv4Addr) -> String {
    let [a, b, c, d] = address.octets();
    format!("02:72:{a:02x}:{b:02x}:{c:02x}:{d:02x}")
}

impl Drop for Network {
    fn drop(&mut self) {
        let namespaces = std::fs::read_dir("/run/netns")
            .into_iter()
            .flatten()
            .flatten();
        for namespace in namespaces {
            let namespace = namespace.file_name().display().to_string();
            if namespace.starts_with(&format!("{}h", self.name)) {
                // Delete the veth pair first. Deleting the namespace would remove it only asynchronously.
                print_error(ip(&["link", "delete", &namespace]));
                print_error(ip(&["netns", "delete", &namespace]));
            }
        }
        print_error(ip(&["link", "delete", &self.name]));
    }
}

fn print_error(outcome: anyhow::Result<()>) {
    if let Err(error) = outcome {
        eprintln!("{error:#}");
    }
}

/// Sets a host's link to the bridge up or down.
pub(super) fn connect(namespace: &str, connected: bool) -> anyhow::Result<()> {
    let state = if connected { "up" } else { "down" };
    ip(&["link", "set", namespace, state])
}

/// The nftables table used to inject packet loss.
const TABLE: &str = "rh_faults";

/// Drops packets at `hook` that match the nft(8) expression `which`.
pub(super) fn drop_packets(namespace: &str, hook: &str, which: &str) -> anyhow::Result<()> {
    drop_nothing(namespace)?;
    let chain = format!("{{ type filter hook {hook} priority 0; {which} drop; }};");
    nft(
        namespace,
        &format!("table inet {TABLE} {{ chain {hook} {chain} }}"),
    )
}

/// Undoes [`drop_packets`].
pub(super) fn drop_nothing(namespace: &str) -> anyhow::Result<()> {
    // Declare the table first, because deleting a missing table fails.
    nft(
        namespace,
        &format!("table inet {TABLE}; delete table inet {TABLE}"),
    )
}

/// Changes a host's firewall.
pub(super) fn nft(namespace: &str, rules: &str) -> anyhow::Result<()> {
    let into = format!("--net=/run/netns/{namespace}");
    run("nsenter", &[&into, "nft", rules])
}

fn ip(arguments: &[&str]) -> anyhow::Result<()> {
    run("ip", arguments)
}

/// Runs an external command and checks its exit status.
pub(super) fn run(program: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let output = Command::new(program).args(arguments).output();
    let output = output.with_context(|| format!("cannot run {program}"))?;
    ensure!(
        output.status.success(),
        "{program} {}: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}
