//! Reads `ctl metrics web` as `ctl metrics service web`.

use std::ffi::OsString;

use clap::{Args as _, Command, Subcommand as _};
use roadstead_base::context::Globals;
use roadstead_base::spelling;

use super::mistake::find_flag;
use crate::command::monitor::metrics;

/// Inserts `service` before a name that follows `ctl metrics`. Any other line is returned unchanged.
pub(super) fn with_subcommand(line: &[OsString]) -> Vec<OsString> {
    let mut line = line.to_vec();
    if let Some((index, "metrics")) = next_word(&line, 1)
        && let Some((index, name)) = next_word(&line, index + 1)
        && !resembles_subcommand(name)
    {
        line.insert(index, "service".into());
    }
    line
}

/// Returns the first word from `index` on that is neither a flag nor the value of a global flag, with its position.
fn next_word(line: &[OsString], mut index: usize) -> Option<(usize, &str)> {
    let globals = Globals::augment_args(Command::new("ctl"));
    loop {
        let word = line.get(index)?.to_str()?;
        if !word.starts_with('-') {
            return Some((index, word));
        }
        let has_value = find_flag(&globals, word).is_some() && !word.contains('=');
        index += 1 + usize::from(has_value);
    }
}

/// A misspelt subcommand counts too, because its usage error helps more than "service not found".
fn resembles_subcommand(word: &str) -> bool {
    let command = metrics::Command::augment_subcommands(Command::new("metrics"));
    let names = command.get_subcommands().map(Command::get_name);
    word == "help"
        || command.find_subcommand(word).is_some()
        || spelling::closest(word, names).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn a_name_after_metrics_is_a_service() {
        for full in [
            "ctl metrics service web",
            "ctl metrics service web --since 6h -p shop",
            "ctl metrics service metrics",
            "ctl --cluster prod -ojson metrics service web",
            "ctl metrics --cluster=prod -o json service web",
        ] {
            let short = words(&full.replace("service ", ""));
            assert_eq!(with_subcommand(&short), words(full));
        }
    }

    #[test]
    fn subcommands_and_other_commands_are_unchanged() {
        for line in [
            "ctl metrics",
            "ctl metrics --help",
            "ctl metrics help query",
            "ctl metrics service web --since 6h",
            "ctl metrics service list",
            "ctl metrics instances --since 1d",
            "ctl metrics -o json query up",
            "ctl metrics list",
            "ctl metrics instnaces",
            "ctl logs metrics web",
            "ctl --cluster metrics status",
        ] {
            assert_eq!(with_subcommand(&words(line)), words(line));
        }
    }
}
