//! Reads a process's resource use from proc(5).

use std::fs;
use std::time::Duration;

use anyhow::Context;
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;

/// Returns a process's proportional set size (PSS) in KiB.
pub(crate) fn proportional(pid: i32) -> anyhow::Result<u64> {
    amount(pid, "Pss:")
}

/// Returns a process's resident set size (RSS) in KiB.
pub(crate) fn resident(pid: i32) -> anyhow::Result<u64> {
    amount(pid, "Rss:")
}

/// Returns a process's anonymous memory in KiB. Unlike file-backed pages, the kernel cannot drop it.
pub(crate) fn anonymous(pid: i32) -> anyhow::Result<u64> {
    amount(pid, "Anonymous:")
}

/// Returns a process's total user and system CPU time. Unlike proc(5), its clock does not count in steps of 10 ms.
pub(crate) fn cpu(pid: i32) -> anyhow::Result<Duration> {
    let clock = clock_getcpuclockid(Pid::from_raw(pid))
        .with_context(|| format!("process {pid} has no CPU clock"))?;
    Ok(clock.now()?.into())
}

pub(crate) fn mebibytes(kibibytes: u64) -> f64 {
    kibibytes as f64 / 1024.0
}

fn amount(pid: i32, kind: &str) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/smaps_rollup");
    let text = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = text.lines().find_map(|line| line.strip_prefix(kind));
    let amount = line.and_then(|rest| rest.trim().strip_suffix(" kB"));
    amount
        .and_then(|amount| amount.parse().ok())
        .with_context(|| format!("{path} has no {kind}"))
}
