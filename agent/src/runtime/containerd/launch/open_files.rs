//! The limit on a container's open files, which the host restricts.

use std::fs;

use nix::sys::resource::{Resource, getrlimit};
use oci_spec::runtime::Capability;
use roadstead_client::proto::ecs::ContainerDefinition;

use super::super::capability;
use super::super::client::ContainerdError;
use crate::config::{Config, Containerd};
use crate::runtime::Cause;

/// Fargate's default for `nofile`.
const DEFAULT: u64 = 65_535;

#[derive(Debug, thiserror::Error)]
#[error(
    "the `nofile` ulimit is higher than this host's maximum of {0}; lower it, or raise `fs.nr_open` and the `LimitNOFILE` of the \
     agent and containerd"
)]
struct AboveMaximum(u64);

/// Returns Fargate's default, or less where this machine does not allow it.
pub(super) fn default_limit() -> u64 {
    own_limit().map_or(DEFAULT, |hard| hard.min(DEFAULT))
}

/// Replaces the OCI runtime's error for a limit that is too high, which names the limit only by its number.
///
/// The limit is not checked before the launch, because a separate containerd may allow more than the agent does.
pub(super) fn explain(definition: &ContainerDefinition, error: ContainerdError) -> Cause {
    let exceeds = |maximum: &u64| {
        definition.ulimits.iter().any(|limit| {
            // A negative value means unlimited.
            limit.name() == "nofile"
                && u64::try_from(limit.hard_limit()).map_or(true, |hard| hard > *maximum)
        })
    };
    match maximum().filter(exceeds) {
        Some(maximum) if error.to_string().contains("rlimit") => AboveMaximum(maximum).into(),
        _ => error.into(),
    }
}

/// Returns the host's attribute for its maximum. That of a separate containerd is unknown.
pub(crate) fn attribute(config: &Config) -> Option<(String, String)> {
    let limit = maximum().filter(|_| matches!(config.containerd, Containerd::Own))?;
    Some(("roadstead.open-files".to_owned(), limit.to_string()))
}

fn maximum() -> Option<u64> {
    if !capability::of_machine().contains(&Capability::SysResource) {
        return own_limit();
    }
    let kernel = fs::read_to_string("/proc/sys/fs/nr_open").ok()?;
    kernel.trim().parse().ok()
}

fn own_limit() -> Option<u64> {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).ok()?;
    Some(hard)
}
