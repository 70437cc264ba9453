//! What is said of a wrong command line beside the words of its parser.

use std::process;

use clap::error::{ContextKind, ContextValue};

/// What people type who come from elsewhere, and what it is called here.
const ELSEWHERE: [(&str, &str); 12] = [
    (
        "ps",
        "`ctl task list` lists tasks, `ctl service list` services",
    ),
    ("scale", "`ctl service update NAME --desired-count COUNT`"),
    (
        "restart",
        "`ctl service update NAME --force-new-deployment`",
    ),
    ("logs", "`ctl logs NAME`"),
    ("up", "`ctl apply FILE`"),
    (
        "deploy",
        "`ctl apply FILE`, or `ctl service update NAME --image IMAGE`",
    ),
    ("run", "`ctl task run FAMILY`"),
    ("register", "`ctl task-definition register FILE`"),
    ("nodes", "`ctl instance list`"),
    ("node", "`ctl instance list`"),
    ("images", "`ctl image list`"),
    ("rm", "it is called `delete`"),
];
/// Rust's words for a number that is none.
const NO_NUMBER: &str = "invalid digit found in string";

/// Says what is wrong, or prints the help that was asked for, and ends the process.
pub(super) fn end(mut error: clap::Error) -> ! {
    let hint = hint(&error);
    if hint.is_some() {
        // The parser guesses by letters: for `ps` it has `repository`.
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::Suggested);
    }
    let text = error.render().to_string();
    if !error.use_stderr() || !text.contains(NO_NUMBER) && hint.is_none() {
        error.exit();
    }
    eprint!("{}", text.replace(NO_NUMBER, "expected a whole number"));
    if let Some(hint) = hint {
        eprintln!("hint: {hint}");
    }
    process::exit(error.exit_code())
}

fn hint(error: &clap::Error) -> Option<&'static str> {
    let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    let found = ELSEWHERE.iter().find(|(name, _)| name == typed);
    found.map(|(_, here)| *here)
}
