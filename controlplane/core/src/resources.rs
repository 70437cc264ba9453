//! Resources that instances provide and tasks reserve: CPU, memory, GPUs and host ports.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The maximum number of GPUs of a host, and therefore of a container.
pub const MAX_GPUS: u32 = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Protocol {
    Tcp,
    Udp,
}

impl Protocol {
    /// Returns `tcp` or `udp`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

/// An amount of CPU, memory and GPUs with a set of host ports.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Resources {
    /// 1024 units are one vCPU.
    pub cpu_units: u32,
    pub memory_mib: u32,
    pub ports: BTreeSet<(Protocol, u16)>,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub gpus: u32,
    /// The devices behind `gpus`. Empty for a task that has not been placed yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub gpu_ids: BTreeSet<String>,
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// A resource that an instance lacks for a task, in the order that ECS checks them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceShortage {
    /// First, so that a GPU host that is short of memory counts as a closer match than a host without GPUs.
    Gpu,
    Cpu,
    Memory,
    Ports,
}

impl Resources {
    /// Returns the first resource for which `self` plus `needed` exceeds `total`.
    #[must_use]
    pub fn lack(&self, total: &Self, needed: &Self) -> Option<ResourceShortage> {
        if needed.gpus > 0 && needed.gpus > self.free_gpus(total) {
            Some(ResourceShortage::Gpu)
        } else if self.cpu_units.saturating_add(needed.cpu_units) > total.cpu_units {
            Some(ResourceShortage::Cpu)
        } else if self.memory_mib.saturating_add(needed.memory_mib) > total.memory_mib {
            Some(ResourceShortage::Memory)
        } else if needed
            .ports
            .iter()
            .any(|port| self.ports.contains(port) || total.ports.contains(port))
        {
            // `total.ports` lists the ports that the instance reserves for other uses.
            Some(ResourceShortage::Ports)
        } else {
            None
        }
    }

    /// Counts the GPUs of `total` that are available beside `self`.
    ///
    /// A reserved GPU that the host no longer lists may be listed under a new ID, so none is available until its task stops.
    #[must_use]
    pub fn free_gpus(&self, total: &Self) -> u32 {
        if self.gpu_ids.is_subset(&total.gpu_ids) {
            total.gpus.saturating_sub(self.gpus)
        } else {
            0
        }
    }

    /// Returns the IDs of up to `count` GPUs of `total` that are not reserved in `self`.
    #[must_use]
    pub fn pick_gpus(&self, total: &Self, count: u32) -> BTreeSet<String> {
        let free = total.gpu_ids.difference(&self.gpu_ids);
        free.take(count as usize).cloned().collect()
    }

    /// Adds a placed task's reservation.
    pub fn reserve(&mut self, needed: &Self) {
        self.cpu_units = self.cpu_units.saturating_add(needed.cpu_units);
        self.memory_mib = self.memory_mib.saturating_add(needed.memory_mib);
        self.ports.extend(&needed.ports);
        self.gpus = self.gpus.saturating_add(needed.gpus);
        self.gpu_ids.extend(needed.gpu_ids.iter().cloned());
    }

    /// Releases a stopped task's reservation.
    pub fn release(&mut self, reserved: &Self) {
        self.cpu_units = self.cpu_units.saturating_sub(reserved.cpu_units);
        self.memory_mib = self.memory_mib.saturating_sub(reserved.memory_mib);
        self.ports.retain(|port| !reserved.ports.contains(port));
        self.gpus = self.gpus.saturating_sub(reserved.gpus);
        self.gpu_ids.retain(|id| !reserved.gpu_ids.contains(id));
    }
}
