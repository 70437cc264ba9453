//! Where `ctl dev` keeps its data, and so where clients look for its socket.

use std::path::{Path, PathBuf};

/// Where `ctl dev` keeps everything, and where client commands without a context look for it.
pub const DEFAULT_DATA_DIR: &str = "/var/lib/roadstead-dev";

/// Returns the socket of the server below a data directory.
pub fn socket(data_dir: &Path) -> PathBuf {
    data_dir.join("server.sock")
}
