//! Raises the open file limit, because each connection uses a descriptor.
//!
//! Login shells and systemd set a soft limit of 1024 for compatibility with select(2). A daemon raises it to the hard
//! limit, and warns if that is still too low.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tracing::warn;

/// A client's connection, and the one to its target.
const FILES_PER_CONNECTION: u64 = 2;
/// Listeners, logs, connections to the control plane.
const OTHER_FILES: u64 = 256;

/// Raises the soft limit to the hard limit. Logs a warning on failure.
pub(super) fn raise() {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        if soft < hard {
            setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
        }
        Ok(())
    });
    if let Err(error) = raised {
        warn!(%error, "cannot raise the limit of open files");
    }
}

/// Like [`raise`], but also warns if the limit is too low for `max_connections` client connections.
pub(super) fn raise_for(max_connections: usize) {
    raise();
    let Ok((limit, _)) = getrlimit(Resource::RLIMIT_NOFILE) else {
        // `raise` has already logged the error.
        return;
    };
    if let Some(needed) = short_of(limit, max_connections) {
        warn!(
            limit,
            needed,
            max_connections,
            "the limit of open files is too low for max_connections: raise it (LimitNOFILE in a systemd unit), \
             or set max_connections lower"
        );
    }
}

/// Returns the number of descriptors needed, if it exceeds `limit`.
fn short_of(limit: u64, max_connections: usize) -> Option<u64> {
    let connections = u64::try_from(max_connections).unwrap_or(u64::MAX);
    let needed = connections
        .saturating_mul(FILES_PER_CONNECTION)
        .saturating_add(OTHER_FILES);
    (limit < needed).then_some(needed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_needs_a_file_on_each_side() {
        assert_eq!(short_of(1024, 1000), Some(2256));
        assert_eq!(short_of(2256, 1000), None);
        assert_eq!(short_of(1024, usize::MAX), Some(u64::MAX));
    }

    #[test]
    fn the_soft_limit_becomes_the_hard_one() {
        let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
        setrlimit(Resource::RLIMIT_NOFILE, hard.min(512), hard).unwrap();
        raise();
        assert_eq!(getrlimit(Resource::RLIMIT_NOFILE).unwrap(), (hard, hard));
    }
}
