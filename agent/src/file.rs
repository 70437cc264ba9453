//! Errors of file operations.

use std::io;
use std::path::{Path, PathBuf};

/// An I/O error, with the operation and the path.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {path}")]
pub struct FileError {
    operation: &'static str,
    path: PathBuf,
    #[source]
    cause: io::Error,
}

/// Returns a function for `map_err`. `operation` completes "cannot … PATH".
pub(crate) fn failed(
    operation: &'static str,
    path: &Path,
) -> impl Fn(io::Error) -> FileError + use<> {
    let path = path.to_owned();
    move |cause| FileError {
        operation,
        path: path.clone(),
        cause,
    }
}

/// Turns the error for a missing file into `None`.
pub(crate) fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
