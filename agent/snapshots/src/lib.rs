//! Copies a directory while it is in use. All I/O blocks, and the crate knows nothing about containers or the network.
//!
//! ```text
//! capture, restore    take a snapshot, and turn one back into a directory
//! restic/             the repository format
//! mirror              sends the blocks that have changed since its last pass
//! draft               receives files, and assembles them into a directory
//! source              lists and opens the files of a directory that a container can change
//! work                threads, progress, cancellation and errors
//! ```

mod capture;
mod chunker;
mod draft;
mod mirror;
mod reflink;
mod restic;
mod restore;
mod source;
#[cfg(test)]
mod tests;
mod work;

pub use capture::Capture;
pub use draft::{Batch, Draft, Sink};
pub use mirror::Mirror;
pub use restic::{
    Backend, Directory, FileKind, Id, Origin, Repository, RepositoryFile, SnapshotInfo,
};
pub use restore::restore;
pub use source::Source;
pub use work::{Progress, is_damage};
