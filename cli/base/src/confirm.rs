//! Confirmation prompts for irreversible actions.

use std::io::{self, IsTerminal as _};

use crate::error::Error;

/// Asks a question whose default answer is no. Returns `None` without a terminal.
///
/// # Errors
/// Fails if the terminal cannot be read.
pub fn prompt(question: &str) -> Result<Option<bool>, Error> {
    if !io::stdin().is_terminal() {
        return Ok(None);
    }
    eprint!("{question} [y/N] ");

    let mut answer = String::new();
    io::stdin()
        .read_line(&mut answer)
        .map_err(anyhow::Error::from)?;
    Ok(Some(matches!(
        answer.trim().to_lowercase().as_str(),
        "y" | "yes"
    )))
}

/// Requires confirmation, either through `--yes` or at a terminal.
///
/// # Errors
/// Fails if the user does not confirm.
pub fn ask(question: &str, yes: bool) -> Result<(), Error> {
    if yes || prompt(&format!("{question}?"))? == Some(true) {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "nothing was changed. {question}? To confirm, pass --yes."
    )))
}
