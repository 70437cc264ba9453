//! The resource limits in a container's OCI spec.

use oci_spec::runtime::{
    LinuxCpuBuilder, LinuxDeviceCgroup, LinuxDeviceCgroupBuilder, LinuxMemory, LinuxMemoryBuilder,
    LinuxPidsBuilder, LinuxResources, LinuxResourcesBuilder,
};

use super::{SpecError, SpecInputs};
use crate::config::MAX_PROCESS_LIMIT;
use crate::task::container_shares;

/// The kernel's minimum. ECS also uses it for the values 0 and 1.
const MIN_SHARES: u64 = 2;
/// In microseconds.
const CPU_PERIOD: u32 = 100_000;
const MIN_CPU_QUOTA: i64 = 1000;

pub(super) fn resources(of: &SpecInputs) -> Result<LinuxResources, SpecError> {
    let mut cpu =
        LinuxCpuBuilder::default().shares(container_shares(of.definition).max(MIN_SHARES));
    let own_limit = of
        .definition
        .roadstead
        .as_ref()
        .and_then(|extensions| extensions.cpu_limit);
    if let Some(units) = own_limit
        .into_iter()
        .chain([of.task_cpu_units])
        .filter(|units| *units > 0)
        .min()
    {
        cpu = cpu
            .period(CPU_PERIOD)
            .quota((i64::from(units) * i64::from(CPU_PERIOD) / 1024).max(MIN_CPU_QUOTA));
    }
    let mut resources = LinuxResourcesBuilder::default()
        .devices(devices(of)?)
        .cpu(cpu.build()?)
        .memory(memory(of)?);
    if let Some(limit) = process_limit(of) {
        let pids = LinuxPidsBuilder::default().limit(i64::from(limit));
        resources = resources.pids(pids.build()?);
    }
    Ok(resources.build()?)
}

/// Returns the agent's limit, or the hard `nproc` ulimit if that is higher. A negative ulimit means unlimited.
fn process_limit(of: &SpecInputs) -> Option<u32> {
    if let Some(limit) = of
        .definition
        .roadstead
        .as_ref()
        .and_then(|extensions| extensions.process_limit)
    {
        return Some(limit.min(MAX_PROCESS_LIMIT));
    }
    let default = of.process_limit?;
    let mut ulimits = of.definition.ulimits.iter();
    let nproc = ulimits.find(|limit| limit.name.as_deref() == Some("nproc"));
    let requested = nproc.and_then(|limit| limit.hard_limit).unwrap_or(0);
    let requested = u32::try_from(requested).unwrap_or(MAX_PROCESS_LIMIT);
    Some(requested.min(MAX_PROCESS_LIMIT).max(default))
}

/// Allows only the requested devices. runc adds the standard ones.
fn devices(of: &SpecInputs) -> Result<Vec<LinuxDeviceCgroup>, SpecError> {
    let all = LinuxDeviceCgroupBuilder::default()
        .allow(of.privileged())
        .access("rwm");
    let mut rules = vec![all.build()?];
    for granted in of.devices.iter().filter(|_| !of.privileged()) {
        let mut rule = LinuxDeviceCgroup::from(&granted.device);
        rule.set_access(Some(granted.access.clone()));
        rules.push(rule);
    }
    Ok(rules)
}

fn memory(of: &SpecInputs) -> Result<LinuxMemory, SpecError> {
    let mut memory = LinuxMemoryBuilder::default();
    let linux = of.definition.linux_parameters.as_ref();
    let max_swap = linux.and_then(|linux| linux.max_swap);
    let limits = [of.definition.memory, i32::try_from(of.task_memory_mib).ok()];
    if let Some(limit) = limits.into_iter().filter_map(bytes).min() {
        memory = memory.limit(limit);
        if of.counts_swap {
            // Default to as much swap as memory, like Docker.
            let swap = max_swap.map_or(limit, |mib| i64::from(mib) << 20);
            memory = memory.swap(limit + swap);
        }
    }
    if let Some(reservation) = bytes(of.definition.memory_reservation) {
        memory = memory.reservation(reservation);
    }
    // cgroup v2 has no swappiness setting, and ECS ignores it without `maxSwap`.
    let swappiness = linux.and_then(|linux| linux.swappiness);
    if let Some(swappiness) = swappiness.filter(|_| !of.unified && max_swap.is_some()) {
        memory = memory.swappiness(u64::try_from(swappiness).unwrap_or(0));
    }
    Ok(memory.build()?)
}

fn bytes(mib: Option<i32>) -> Option<i64> {
    mib.filter(|mib| *mib > 0).map(|mib| i64::from(mib) << 20)
}
