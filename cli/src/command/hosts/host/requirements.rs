//! Decides from its facts whether a host can be installed. Each problem names its fix.

#[cfg(test)]
mod tests;

use super::binary::Binaries;
use super::facts::Facts;
use super::{Host, Role, Target};

const MAX_CLOCK_OFFSET_SECONDS: u64 = 60;
/// Every container start needs `openat2`.
const MIN_AGENT_KERNEL: (u32, u32) = (5, 6);
const MIN_DATA_FREE_KIB: u64 = 1 << 20;

/// Returns the problems of all hosts.
pub(super) fn check(hosts: &[Host], target: &Target, binaries: &Binaries) -> Vec<String> {
    let mut all = Vec::new();
    for (index, host) in hosts.iter().enumerate() {
        let mut problems = system(host);
        problems.extend(binary(&host.facts, target, binaries));
        problems.extend(membership(host, target));
        problems.extend(address(host, &hosts[..index]));
        all.extend(problems.iter().map(|problem| host.message(problem)));
    }
    all
}

fn ports(role: Role) -> &'static [&'static str] {
    match role {
        Role::Server => &["7443/tcp", "7480/tcp"],
        Role::Agent => &["51678/tcp", "51679/tcp", "8472/udp"],
        Role::LoadBalancer => &[],
    }
}

fn system(host: &Host) -> Vec<String> {
    let (facts, mut problems) = (&host.facts, Vec::new());
    if !facts.has_systemd {
        problems.push("systemd is not running; use a host that boots with systemd".to_owned());
    }
    let mut missing = facts.missing_commands.clone();
    if host.roles.contains(&Role::Agent) {
        missing.extend_from_slice(&facts.missing_agent_commands);
        problems.extend(kernel(&facts.kernel));
    }
    if !missing.is_empty() {
        problems.push(format!(
            "required commands are missing; install {}",
            missing.join(", ")
        ));
    }
    if facts.clock_offset_seconds > MAX_CLOCK_OFFSET_SECONDS {
        problems.push(format!(
            "its clock differs from this machine's by {} s; run `timedatectl set-ntp true` on both",
            facts.clock_offset_seconds
        ));
    }
    if host.new_roles().next().is_some() {
        problems.extend(disk(
            "/var/lib/roadstead",
            facts.data_free_kib,
            MIN_DATA_FREE_KIB,
        ));
    }
    for role in host.new_roles() {
        for port in ports(role)
            .iter()
            .filter(|port| facts.used_ports.contains(**port))
        {
            problems.push(format!(
                "port {port} is in use, and the {} needs it; find the process with `ss -tulpn` and stop it",
                role.name()
            ));
        }
    }
    problems
}

fn kernel(release: &str) -> Option<String> {
    let mut numbers = release.split(['.', '-']).map(|number| number.parse().ok());
    let version: (u32, u32) = (numbers.next()??, numbers.next()??);
    let (major, minor) = MIN_AGENT_KERNEL;
    (version < MIN_AGENT_KERNEL).then(|| {
        format!(
            "kernel {release} is too old to run containers; boot kernel {major}.{minor} or later"
        )
    })
}

fn disk(path: &str, free_kib: Option<u64>, needed_kib: u64) -> Option<String> {
    let Some(free_kib) = free_kib else {
        return Some(format!(
            "cannot read the free space of {path}; check that GNU `df` works there"
        ));
    };
    (free_kib < needed_kib).then(|| {
        format!(
            "{path} has {} MiB free and needs {} MiB; free some space",
            free_kib / 1024,
            needed_kib.div_ceil(1024)
        )
    })
}

fn binary(facts: &Facts, target: &Target, binaries: &Binaries) -> Option<String> {
    let expected = &target.version;
    if let Some(path) = &facts.foreign_binary {
        return Some(format!(
            "{path} is not Roadstead's binary; rename or remove it"
        ));
    }
    if !facts.needs_binary() {
        let installed = facts.installed_version.as_deref().unwrap_or("unknown");
        return (facts.joined.is_empty() && installed != expected.as_str()).then(|| {
            format!("its Roadstead package has version {installed}; install version {expected}, or remove the package")
        });
    }
    let architecture = facts.architecture.as_str();
    let Some(binary) = binaries.get(architecture) else {
        return Some(format!(
            "it needs a static binary for {architecture}, which this one is not; pass one with --binary"
        ));
    };
    if let Some(version) = binary
        .version
        .filter(|version| *version != expected.as_str())
    {
        return Some(format!(
            "the servers run version {expected}, but this binary is {version}; pass their version with --binary"
        ));
    }
    // The upload and the installed copy exist at the same time.
    disk(
        "/usr/local",
        facts.binary_free_kib,
        2 * binary.contents.len() as u64 / 1024,
    )
}

fn membership(host: &Host, target: &Target) -> Option<String> {
    let foreign = host.facts.joined.iter().filter(|(role, authorities)| {
        // The first server has no authority until it has started.
        let defines_cluster = host.is_first && **role == Role::Server;
        !(defines_cluster || authorities.matches(&target.authorities))
    });
    let roles = Vec::from_iter(foreign.map(|(role, _)| role.script_name())).join(" ");
    if !roles.is_empty() {
        return Some(format!(
            "it belongs to another cluster; leave it out, or delete its data with `roadstead-provision --remove {roles}`"
        ));
    }
    let unlisted = host
        .facts
        .members
        .iter()
        .find(|member| host.is_first && !target.servers.contains(member))?;
    Some(format!(
        "it belongs to a cluster with another server, {unlisted}; use `ctl host add` to extend that cluster"
    ))
}

fn address(host: &Host, earlier: &[Host]) -> Option<String> {
    let address = host.address;
    if let Some(other) = earlier.iter().find(|other| other.address == address) {
        return Some(format!(
            "{} also has the address {address}; list each host once, or choose addresses with --address",
            other.ssh.destination
        ));
    }
    if !host.facts.addresses.contains(&address) {
        return Some(format!(
            "none of its interfaces has the address {address}; correct --address"
        ));
    }
    let configured = [
        (Role::Server, host.facts.server_address()),
        (Role::Agent, host.facts.agent_address),
    ];
    configured.into_iter().find_map(|(role, old)| {
        let old = old.filter(|old| *old != address && host.roles.contains(&role))?;
        Some(format!(
            "its {} is configured for {old}, not {address}; see docs/guides/operations/addresses.md",
            role.name()
        ))
    })
}
