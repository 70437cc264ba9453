//! Writes results to standard output, as JSON or as text.
//!
//! `terminal` escapes control characters in all output, except that of [`write_json`] and [`write_exact`].

#[macro_use]
pub mod terminal;

pub mod grid;
pub mod progress;

use std::io::{self, Write as _};

use clap::ValueEnum;
use serde::Serialize;

use crate::error::Error;

/// The output format.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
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
pub fn write_json<T: Serialize>(message: &T) -> Result<(), Error> {
    write_exact(&serde_json::to_string_pretty(message)?)
}

/// Writes human-readable text and a newline to standard output, with control characters escaped.
///
/// # Errors
/// Fails if standard output is closed.
pub fn write_line(text: &str) -> Result<(), Error> {
    write_exact(&terminal::paragraphs(text))
}

/// Replaces the contents of the terminal with a text, with control characters escaped.
///
/// # Errors
/// Fails when standard output is closed.
pub fn write_screen(text: &str) -> Result<(), Error> {
    write_exact(&format!("\x1b[H\x1b[J{}", terminal::paragraphs(text)))
}

/// Writes a text and a newline without escaping. Use it only for data: JSON, secret values, logs and scripts.
///
/// # Errors
/// Fails when standard output is closed.
pub fn write_exact(text: &str) -> Result<(), Error> {
    let mut stdout = io::stdout().lock();
    writeln!(stdout, "{text}")?;
    stdout.flush()?;
    Ok(())
}
