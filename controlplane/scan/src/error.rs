//! The errors of this crate.

use std::io;

/// Why an image or advisories cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error("cannot read a layer of the image")]
    Layer(#[source] io::Error),
    #[error("cannot read the package database /{path}: {reason}")]
    Database { path: String, reason: &'static str },
    #[error(
        "cannot scan {distribution}: only releases of Debian, Ubuntu, Alpine, AlmaLinux, Rocky Linux and Red Hat are supported"
    )]
    Unsupported { distribution: String },
    #[error("cannot read OSV records from {file}")]
    Import {
        file: String,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read stored advisories")]
    Stored(#[source] io::Error),
}
