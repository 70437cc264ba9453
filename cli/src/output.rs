//! Command output: JSON in the AWS CLI's format, or human-readable tables.
//!
//! A view is a pure function from messages to text. `output/golden.rs` has a snapshot of each view, so that changes
//! show up in review.
//!
//! `terminal` escapes control characters in all output, except that of [`write_json`] and [`write_exact`].

#[macro_use]
pub(crate) mod terminal;

pub(crate) mod access_key;
pub(crate) mod action;
pub(crate) mod alarm;
pub(crate) mod arn;
pub(crate) mod backup;
pub(crate) mod certificate;
pub(crate) mod cluster;
pub(crate) mod control_plane;
pub(crate) mod deployment;
pub(crate) mod dns;
pub(crate) mod elb;
pub(crate) mod grid;
pub(crate) mod instance;
pub(crate) mod log_group;
pub(crate) mod network;
pub(crate) mod notify;
pub(crate) mod people;
pub(crate) mod placement;
pub(crate) mod progress;
pub(crate) mod registry;
pub(crate) mod scaling;
pub(crate) mod schedule;
pub(crate) mod secret;
pub(crate) mod service;
pub(crate) mod task;
pub(crate) mod task_definition;
pub(crate) mod token;
pub(crate) mod volume;

use std::io::{self, Write as _};

use clap::ValueEnum;
use serde::Serialize;

use crate::error::Error;

/// The output format.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Human-readable tables.
    #[default]
    Table,
    /// JSON, in the same format as the AWS CLI.
    Json,
}

/// Writes a message as the AWS CLI would print it.
///
/// # Errors
/// Fails when the message has no JSON form, or standard output is closed.
pub(crate) fn write_json<T: Serialize>(message: &T) -> Result<(), Error> {
    write_exact(&serde_json::to_string_pretty(message)?)
}

/// Writes human-readable text and a newline to standard output, with control characters escaped.
///
/// # Errors
/// Fails if standard output is closed.
pub(crate) fn write_line(text: &str) -> Result<(), Error> {
    write_exact(&terminal::paragraphs(text))
}

/// Replaces the contents of the terminal with a text, with control characters escaped.
///
/// # Errors
/// Fails when standard output is closed.
pub(crate) fn write_screen(text: &str) -> Result<(), Error> {
    write_exact(&format!("\x1b[H\x1b[J{}", terminal::paragraphs(text)))
}

/// Writes a text and a newline without escaping. Use it only for data: JSON, secret values, logs and scripts.
///
/// # Errors
/// Fails when standard output is closed.
pub(crate) fn write_exact(text: &str) -> Result<(), Error> {
    let mut stdout = io::stdout().lock();
    writeln!(stdout, "{text}")?;
    stdout.flush()?;
    Ok(())
}

#[cfg(test)]
mod golden;
