//! Confirmation prompts for irreversible actions.

use std::io::{self, IsTerminal as _};

use crate::error::Error;

/// Requires confirmation, either through `--yes` or at a terminal.
///
/// # Errors
/// Fails if the user does not confirm.
pub fn ask(question: &str, yes: bool) -> Result<(), Error> {
    let mut answer = String::new();
    if !yes && io::stdin().is_terminal() {
        eprint!("{question}? Type yes: ");
        io::stdin()
            .read_line(&mut answer)
            .map_err(anyhow::Error::from)?;
    }
    if yes || answer.trim().eq_ignore_ascii_case("yes") {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "nothing was changed. {question}? To confirm, pass --yes."
    )))
}
