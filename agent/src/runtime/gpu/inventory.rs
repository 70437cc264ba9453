//! Finds the distinct GPUs in CDI specifications.
//!
//! `nvidia-ctk cdi generate` lists each GPU by index, by UUID and as part of `all`, so a GPU is identified by its device nodes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::cdi::{self, Device, Specification};
use super::edits::Edits;

/// The control plane rejects a registration beyond these limits.
const MAX_GPUS: usize = 256;
const MAX_ID_BYTES: usize = 256;

/// The usable GPUs of the host.
#[derive(Debug, Default)]
pub(super) struct Inventory {
    gpus: BTreeMap<String, Gpu>,
    /// The common edits of each specification, by its index.
    common: BTreeMap<usize, Edits>,
    /// Why files or devices were skipped.
    pub(super) problems: Vec<String>,
}

#[derive(Debug)]
struct Gpu {
    specification: usize,
    edits: Edits,
}

/// One name of a GPU, or of a group of GPUs.
#[derive(Debug, Clone)]
pub(super) struct Entry<'a> {
    specification: usize,
    kind: &'a str,
    device: &'a Device,
    nodes: BTreeSet<&'a Path>,
}

impl Entry<'_> {
    fn is_uuid(&self) -> bool {
        self.device.name.starts_with("GPU-") || self.device.name.starts_with("MIG-")
    }

    /// Returns NVIDIA's UUID as ECS does, or else the qualified CDI name.
    pub(super) fn id(&self) -> String {
        if self.is_uuid() {
            self.device.name.clone()
        } else {
            format!("{}={}", self.kind, self.device.name)
        }
    }

    /// Returns whether this is a MIG instance of `gpu`, such as `0:1` of `0`, or `mig0:1` of `gpu0`.
    fn is_partition_of(&self, gpu: &Self) -> bool {
        let parent = self.device.name.trim_start_matches("mig").split_once(':');
        self.kind == gpu.kind
            && parent.is_some_and(|(index, _)| index == gpu.device.name.trim_start_matches("gpu"))
    }

    /// Devices of one kind may have a node in common: MIG instances share their GPU's node, and AMD's GPUs share `/dev/kfd`.
    fn overlaps(&self, smaller: &Self) -> bool {
        if self.kind == smaller.kind {
            self.nodes.is_superset(&smaller.nodes)
        } else {
            !self.nodes.is_disjoint(&smaller.nodes)
        }
    }
}

/// Returns one entry for each GPU.
pub(super) fn distinct(specifications: &[Specification]) -> Vec<Entry<'_>> {
    let mut entries = Vec::new();
    for (index, specification) in specifications.iter().enumerate() {
        entries.extend(specification.devices.iter().map(|device| Entry {
            specification: index,
            kind: &specification.kind,
            device,
            nodes: device.container_edits.host_nodes(),
        }));
    }
    // Prefer `nvidia.com/gpu` to `management.nvidia.com/gpu`, a GPU to a group, and a stable name to an index.
    entries.sort_by_key(|entry| {
        let name = &entry.device.name;
        (
            entry.kind.len(),
            entry.nodes.len(),
            name == "all",
            !entry.is_uuid(),
            Reverse(name.len()),
        )
    });
    let partitioned: Vec<_> = entries
        .iter()
        .filter(|gpu| entries.iter().any(|entry| entry.is_partition_of(gpu)))
        .map(|gpu| &gpu.nodes)
        .collect();
    let mut gpus = Vec::new();
    for entry in &entries {
        if !entry.nodes.is_empty()
            && !partitioned.contains(&&entry.nodes)
            && !gpus.iter().any(|gpu| entry.overlaps(gpu))
        {
            gpus.push(entry.clone());
        }
    }
    gpus
}

impl Inventory {
    pub(super) fn scan(directories: &[PathBuf]) -> Self {
        let mut inventory = Self::default();
        let specifications = cdi::read_all(directories, &mut inventory.problems);
        for entry in distinct(&specifications) {
            if let Err(problem) = inventory.add(&entry, &specifications[entry.specification]) {
                inventory
                    .problems
                    .push(format!("{}: {problem}", entry.id()));
            }
        }
        inventory
    }

    fn add(&mut self, entry: &Entry<'_>, specification: &Specification) -> Result<(), String> {
        let id = entry.id();
        if self.gpus.len() >= MAX_GPUS || id.len() > MAX_ID_BYTES {
            return Err(format!(
                "a host can have {MAX_GPUS} GPUs with IDs of up to {MAX_ID_BYTES} bytes"
            ));
        }
        if self.gpus.contains_key(&id) {
            return Err(
                "two different devices have this name; delete the outdated file".to_owned(),
            );
        }
        let gpu = Gpu {
            specification: entry.specification,
            edits: entry.device.container_edits.resolve()?,
        };
        self.common.insert(
            entry.specification,
            specification.container_edits.resolve()?,
        );
        self.gpus.insert(id, gpu);
        Ok(())
    }

    pub(super) fn ids(&self) -> Vec<String> {
        self.gpus.keys().cloned().collect()
    }

    /// Returns the edits for a container with these GPUs, in the order in which they apply.
    pub(super) fn edits(mut self, ids: &[&str]) -> Result<Vec<Edits>, String> {
        let mut edits = Vec::new();
        for id in ids {
            let Some(gpu) = self.gpus.remove(*id) else {
                let summary = format!(
                    "GPU {id} is no longer available; check the driver and regenerate the host's CDI specification"
                );
                self.problems.insert(0, summary);
                return Err(self.problems.join(". "));
            };
            edits.extend(self.common.remove(&gpu.specification));
            edits.push(gpu.edits);
        }
        Ok(edits)
    }
}
