//! Turns host reports into findings, each with a suggested fix.

use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::health::{Health, Kind, Row};
use roadstead_proto::console::{
    AgentFacts, ControlPlaneMember, DescribeControlPlaneResponse, RoleFacts, RoleReport,
};

use crate::convert::date;

pub(super) const CHECKS: [&str; 14] = [
    "roles",
    "health",
    "versions",
    "clocks",
    "disks",
    "ports",
    "mtu",
    "certificates",
    "firewall",
    "kernel",
    "backups",
    "settings",
    "permissions",
    "sizes",
];

/// Clock offset thresholds, in seconds. Above the first, logs from different hosts are out of order. Above the second,
/// AWS signatures are about to fail.
const CLOCK_OFFSETS: (f64, f64) = (2.0, 240.0);
/// Free disk space thresholds, in percent. Below the first, agents remove images early.
const FREE_PERCENT: (u64, u64) = (15, 5);
/// The minimum supported kernel version.
const OLDEST_KERNEL: (u32, u32) = (5, 6);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Note,
    Warning,
    Problem,
}

impl Severity {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::Warning => "warning",
            Self::Problem => "problem",
        }
    }

    fn of(is_problem: bool) -> Self {
        if is_problem {
            Self::Problem
        } else {
            Self::Warning
        }
    }
}

#[derive(Debug)]
pub(super) struct Finding {
    pub(super) severity: Severity,
    pub(super) check: &'static str,
    pub(super) about: String,
    pub(super) found: String,
    pub(super) advice: String,
}

/// The findings so far, and the subject of the next ones.
struct Findings(Vec<Finding>, String);

impl Findings {
    fn problem(&mut self, check: &'static str, found: &str, advice: &str) {
        self.add(Severity::Problem, check, found, advice);
    }

    fn warning(&mut self, check: &'static str, found: &str, advice: &str) {
        self.add(Severity::Warning, check, found, advice);
    }

    fn add(&mut self, severity: Severity, check: &'static str, found: &str, advice: &str) {
        let (about, found, advice) = (self.1.clone(), found.to_owned(), advice.to_owned());
        self.0.push(Finding {
            severity,
            check,
            about,
            found,
            advice,
        });
    }
}

/// Returns the findings, problems first. `now` is in seconds since the epoch.
pub(super) fn of(
    status: &DescribeControlPlaneResponse,
    roles: &[RoleReport],
    has_listeners: bool,
    now: f64,
) -> Vec<Finding> {
    let mut findings = Findings(Vec::new(), "control plane".to_owned());
    of_control_plane(&mut findings, status, now);
    // A load balancer that stops reporting soon drops out of `roles`.
    if has_listeners && roles.iter().all(|role| role.role() != "load-balancer") {
        let found = "listeners exist, but no load balancer is connected";
        let advice = "Start a load balancer, or check the roadstead-lb journal on its host.";
        findings.problem("roles", found, advice);
    }
    let facts = || roles.iter().filter_map(|role| role.facts.as_ref());
    let largest_mtu = facts().filter_map(|facts| facts.mtu).max();
    let newest = facts().map(RoleFacts::format).max();
    for role in roles {
        findings.1 = role.title();
        if let Some(trouble) = &role.trouble {
            findings.problem("roles", trouble, "Check its journal. If the host is permanently lost, remove it with `ctl server delete` or `ctl instance deregister --force`.");
        }
        let Some(facts) = &role.facts else {
            if role.trouble.is_none() {
                findings.warning(
                    "versions",
                    "it does not accept commands, so it was not checked",
                    "It may still be starting. If this warning remains, check its journal.",
                );
            }
            continue;
        };
        if Some(facts.format()) < newest {
            findings.warning(
                "versions",
                &format!(
                    "version {} is older than the version on other hosts",
                    facts.version()
                ),
                "Run `ctl upgrade`.",
            );
        }
        if let Some((own, largest)) = facts
            .mtu
            .zip(largest_mtu)
            .filter(|(own, largest)| own < largest)
        {
            let found = format!(
                "its route to the servers has an MTU of {own}, but other hosts have {largest}"
            );
            findings.warning("mtu", &found, "Use the same MTU on all hosts, or allow ICMP \"fragmentation needed\" between them. Otherwise large responses hang.");
        }
        of_host(&mut findings, role, facts, now);
        if let Some(agent) = &facts.agent {
            of_agent(&mut findings, facts, agent);
        }
    }
    findings
        .0
        .sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    findings.0
}

/// Turns a row that is down or degraded into a finding. A one-off task that has failed is its owner's concern.
pub(super) fn from_health(row: Row) -> Option<Finding> {
    // Backups have a check of their own.
    if matches!(row.kind, Kind::Task | Kind::Backup) {
        return None;
    }
    let advice = row
        .next_step()
        .unwrap_or_else(|| "Check the servers' journals.".to_owned());
    Some(Finding {
        severity: Severity::of(row.health == Health::Down),
        check: "health",
        about: format!("{} {}", row.kind.name(), row.name),
        found: row.reason?,
        advice,
    })
}

fn of_control_plane(findings: &mut Findings, status: &DescribeControlPlaneResponse, now: f64) {
    if !status.members.iter().any(ControlPlaneMember::leader) {
        let advice = "Start the servers that are down (see `ctl status`). If a majority is permanently lost, run `ctl server recover`.";
        findings.problem(
            "roles",
            "there is no leader, so no host was checked",
            advice,
        );
    } else if status.members.len().is_multiple_of(2) {
        let found = format!(
            "the number of servers ({}) is even, so the cluster tolerates no more failures than with one server fewer",
            status.members.len()
        );
        findings.warning("roles", &found, "Join one more server.");
    }
    for warning in status.load_balancers.iter().flat_map(|node| &node.warning) {
        findings.warning("health", warning, "Run `ctl listener update`.");
    }
    for problem in &status.network_problems {
        findings.problem(
            "ports",
            problem,
            "Run `ctl network describe` to see the links and their ports.",
        );
    }
    for problem in &status.registry_problems {
        findings.warning("disks", problem, "Run `ctl registry describe` for details.");
    }
    of_backups(findings, status, now);
}

fn of_backups(findings: &mut Findings, status: &DescribeControlPlaneResponse, now: f64) {
    let recovery = status.recovery.clone().unwrap_or_default();
    if recovery.lacks_key() {
        findings.problem(
            "backups",
            "there is no recovery key, so the state is not backed up to other hosts",
            "Run `ctl backup key`.",
        );
    }
    if let Some(risk) = &recovery.risk {
        findings.warning(
            "backups",
            risk,
            "Add a host with `ctl host add`, or use a bucket with `ctl backup schedule` and `ctl volume bucket`.",
        );
    }

    for schedule in status.backup_schedule.iter().chain(&recovery.schedule) {
        let every = Duration::from_secs(schedule.every_seconds()).as_secs_f64();
        let late = schedule
            .last_backup_at
            .filter(|at| now - at > 2.0 * every + 3600.0);
        let late = late.map(|at| format!("the last backup was at {}", time(Some(at))));
        if let Some(trouble) = schedule.trouble.clone().or(late) {
            findings.problem(
                "backups",
                &trouble,
                "Fix the cause, or change the destination with `ctl backup schedule`. If a volume's host is lost, run `ctl restore --volumes`.",
            );
        }
    }
}

fn of_host(findings: &mut Findings, role: &RoleReport, facts: &RoleFacts, now: f64) {
    if let Some(found) = &facts.address_problem {
        findings.problem("roles", found, facts.address_advice());
    }
    let offset = role.clock_offset_seconds();
    if offset.abs() > CLOCK_OFFSETS.0 {
        let found = format!(
            "its clock is {:.0} s {} the leader's",
            offset.abs(),
            if offset > 0.0 { "ahead of" } else { "behind" }
        );
        findings.add(
            Severity::of(offset.abs() > CLOCK_OFFSETS.1),
            "clocks",
            &found,
            "Enable NTP on both hosts: `timedatectl set-ntp true`.",
        );
    }
    let percent = (facts.disk_free_bytes() * 100)
        .checked_div(facts.disk_total_bytes())
        .unwrap_or(100);
    if percent < FREE_PERCENT.0 {
        let found = format!(
            "the disk of {} has {} MB free, {percent} %",
            facts.data_directory(),
            facts.disk_free_bytes().div_ceil(1_000_000)
        );
        findings.add(
            Severity::of(percent < FREE_PERCENT.1),
            "disks",
            &found,
            "Free some disk space, or lower the storage limits for logs, metrics and images in its configuration.",
        );
    }
    for server in &facts.unreachable_servers {
        findings.problem(
            "ports",
            &format!("it cannot reach {server}"),
            "Start that server, or allow this host to reach the server's port in the firewall.",
        );
    }
    if role.certificate_is_late() {
        let ends = role.certificate_expires_at;
        let found = format!(
            "its certificate is overdue for renewal and expires at {}",
            time(ends)
        );
        findings.add(
            Severity::of(ends < Some(now + 7.0 * 86_400.0)),
            "certificates",
            &found,
            "Check its journal for the cause. If the certificate has expired, run `ctl authority readmit`.",
        );
    }
}

fn of_agent(findings: &mut Findings, facts: &RoleFacts, agent: &AgentFacts) {
    let mut numbers = facts.kernel().split(['.', '-']).map(str::parse);
    if matches!((numbers.next(), numbers.next()), (Some(Ok(major)), Some(Ok(minor))) if (major, minor) < OLDEST_KERNEL)
    {
        findings.warning(
            "kernel",
            &format!("kernel {} is older than 5.6", facts.kernel()),
            "Boot a newer kernel.",
        );
    }
    for feature in &agent.missing_kernel_features {
        findings.problem(
            "kernel",
            &format!("its kernel lacks {feature}"),
            "Boot a kernel that has this feature, and do not disable it on the kernel command line.",
        );
    }
    if agent.forwards_packets == Some(false) {
        let advice = "Remove `net.ipv4.ip_forward = 0` from /etc/sysctl.d, and run `sysctl net.ipv4.ip_forward=1`.";
        findings.problem(
            "kernel",
            "IP forwarding is disabled, so its containers are unreachable",
            advice,
        );
    }
    for chain in &agent.closed_chains {
        let advice = format!(
            "In that chain, accept UDP 8472 (51820 with WireGuard) and TCP 51678 from the other hosts, and {} for tasks in host network mode.",
            agent.dynamic_ports()
        );
        findings.warning(
            "firewall",
            &format!(
                "chain {chain} drops incoming packets and has no rule for the task network's ports"
            ),
            &advice,
        );
    }
    if agent.legacy_firewall_drops() {
        findings.problem(
            "firewall",
            "legacy iptables rules drop forwarded packets",
            "Allow the interfaces roadstead0 and rs+ in the FORWARD chain.",
        );
    }
}

fn time(seconds: Option<f64>) -> String {
    let since = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    since.map_or_else(|| "-".to_owned(), |since| date(Timestamp(0).after(since)))
}

#[cfg(test)]
mod tests {
    use roadstead_proto::console::{BackupSchedule, RecoveryStatus};

    use super::*;

    #[test]
    fn each_check_finds_its_problem_and_none_on_a_healthy_host() {
        let status = DescribeControlPlaneResponse {
            members: vec![ControlPlaneMember {
                leader: Some(true),
                ..Default::default()
            }],
            backup_schedule: Some(BackupSchedule::default()),
            ..Default::default()
        };
        let facts = RoleFacts {
            mtu: Some(1500),
            format: Some(12),
            kernel: Some("6.1.0-9".to_owned()),
            agent: Some(AgentFacts::default()),
            ..Default::default()
        };
        let sound = RoleReport {
            facts: Some(facts),
            ..Default::default()
        };
        let alone = std::slice::from_ref(&sound);
        assert!(of(&status, alone, false, 0.0).is_empty());
        assert!(
            of(&status, alone, true, 0.0)[0]
                .found
                .contains("no load balancer")
        );
        let facts = RoleFacts {
            mtu: Some(1400),
            format: Some(11),
            kernel: Some("4.9.0".to_owned()),
            disk_free_bytes: Some(1),
            disk_total_bytes: Some(100),
            unreachable_servers: vec!["https://10.0.0.1:7443".to_owned()],
            agent: Some(AgentFacts {
                legacy_firewall_drops: Some(true),
                ..Default::default()
            }),
            ..Default::default()
        };
        let sick = RoleReport {
            facts: Some(facts),
            trouble: Some("it has no session".to_owned()),
            clock_offset_seconds: Some(-3600.0),
            certificate_is_late: Some(true),
            ..Default::default()
        };
        let status = DescribeControlPlaneResponse {
            recovery: Some(RecoveryStatus {
                lacks_key: Some(true),
                ..Default::default()
            }),
            ..status
        };
        let found = of(&status, &[sound, sick], false, 0.0);
        // Other functions make the findings of these checks.
        for check in CHECKS
            .into_iter()
            .filter(|check| !["health", "permissions", "settings", "sizes"].contains(check))
        {
            assert_eq!(
                found
                    .iter()
                    .filter(|finding| finding.check == check)
                    .count(),
                1,
                "{check}"
            );
        }
    }
}
