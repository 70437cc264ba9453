//! Explains an invalid command line, and suggests the next step.
//!
//! clap's own suggestions compare letters only, so it offers `--rebalancing` for `--replicas`. They are replaced by these.

use std::ffi::OsString;
use std::process;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};
use roadstead_base::spelling;

/// Commands of Docker, Compose and Kubernetes, and their equivalents. They apply at the top level, and below `service` and `task`.
const FOREIGN_COMMANDS: [(&[&str], &str); 17] = [
    (
        &["ps", "pods", "containers"],
        "run `ctl task list` or `ctl service list`",
    ),
    (
        &["scale"],
        "run `ctl scale NAME=COUNT` in a project, or `ctl service update NAME --desired-count COUNT`",
    ),
    (
        &["restart", "redeploy"],
        "run `ctl restart NAME` in a project, or `ctl service update NAME --force-new-deployment`",
    ),
    (
        &["rollback", "undo"],
        "run `ctl rollback` in a project, or `ctl service rollback NAME`",
    ),
    (
        &["rollout"],
        "run `ctl service deployments NAME` or `ctl service rollback NAME`",
    ),
    (&["up", "build"], "run `ctl up`"),
    (
        &["deploy"],
        "run `ctl up` or `ctl service update NAME --image IMAGE`",
    ),
    (&["down"], "run `ctl service delete NAME --force`"),
    (
        &["run"],
        "run `ctl task run FAMILY` or `ctl task run --image IMAGE`",
    ),
    (
        &["node", "nodes", "host", "hosts"],
        "run `ctl instance list`",
    ),
    (&["ssh", "shell"], "run `ctl exec NAME`"),
    (
        &["stop", "pause"],
        "run `ctl scale NAME=0` to stop a service, or `ctl down` to delete the project and keep its data",
    ),
    (
        &[
            "project",
            "projects",
            "app",
            "apps",
            "environment",
            "environments",
        ],
        "run `ctl ps --all`",
    ),
    (&["history"], "run `ctl releases`"),
    (&["vars", "variables"], "run `ctl env`"),
    (&["open"], "run `ctl ps`, which prints the URLs"),
    (&["version"], "run `ctl --version`"),
];

/// A command, a word that it rejects, and the next step. `*` is any word that is no flag.
const MISTAKES: [(&str, &[&str], &str); 14] = [
    (
        "ctl metrics",
        &["*"],
        "run `ctl metrics service NAME` for a service, or `ctl metrics instances` for the hosts",
    ),
    (
        "ctl controlplane",
        &["*"],
        "this command only runs a server; set up and manage servers with `ctl server`",
    ),
    (
        "ctl lb",
        &["*"],
        "this command only runs a node; manage load balancers with `ctl load-balancer`",
    ),
    (
        "ctl rollback",
        &["[RELEASE]"],
        "it takes a number from `ctl releases`; `ctl service rollback NAME` rolls back one service",
    ),
    (
        "ctl down",
        &["*"],
        "`ctl down` deletes the whole project; `ctl scale NAME=0` stops one service, and `ctl up --prune` deletes one that the file no longer has",
    ),
    (
        "ctl up",
        &["--host <DOMAIN>"],
        "list several host names in the Compose file, as in `x-roadstead: {host: [shop.example, www.shop.example]}`",
    ),
    (
        "ctl up",
        &["--env", "-e"],
        "--environment selects an environment, and `ctl env set NAME=VALUE` stores a variable",
    ),
    (
        "ctl compose",
        &["remove", "rm", "delete"],
        "delete the recipe's folder in roadstead.d, and run `ctl up --prune`; its volumes are kept",
    ),
    (
        "ctl volume",
        &["recover", "undelete"],
        "`ctl volume copies` lists the deleted volumes, and `ctl volume use` recovers one",
    ),
    (
        "ctl service",
        &["scale"],
        "run `ctl service update NAME --desired-count COUNT`, or `ctl scale NAME=COUNT` in a project",
    ),
    (
        "ctl service",
        &["restart"],
        "run `ctl service update NAME --force-new-deployment`, or `ctl restart NAME` in a project",
    ),
    (
        "ctl service update",
        &["--wait"],
        "this command waits by default; --no-wait turns that off",
    ),
    (
        "ctl env",
        &["get", "show", "ls"],
        "`ctl env` lists the variables, and `ctl secret get PROJECT/env/NAME` prints a secret",
    ),
    (
        "ctl env",
        &["rm", "remove", "delete"],
        "did you mean `ctl env unset`?",
    ),
];

/// Other words for a subcommand or flag. The first equivalent that the command has is suggested.
const SYNONYMS: [(&[&str], &[&str]); 17] = [
    (&["ls", "ps"], &["list"]),
    (
        &["get", "show", "inspect", "info", "status"],
        &["describe", "list"],
    ),
    (
        &["rm", "del", "remove", "destroy", "delete", "kill"],
        &["delete", "deregister", "stop"],
    ),
    (
        &["add", "new", "create", "start"],
        &["create", "register", "set", "run"],
    ),
    (
        &["edit", "modify", "change", "set", "update"],
        &["update", "set", "register"],
    ),
    (&["history"], &["deployments", "activities"]),
    (&["cordon"], &["drain"]),
    (&["uncordon"], &["activate"]),
    (
        &["--replicas", "--count", "--scale"],
        &["--desired-count", "--count"],
    ),
    (&["--json", "--format"], &["--output"]),
    (&["--namespace", "-n"], &["--cluster"]),
    (&["--lines", "--last"], &["--tail"]),
    (&["--detach", "-d"], &["--no-wait"]),
    (
        &["--environment", "--set-env", "--env"],
        &["--env", "--environment"],
    ),
    (&["--cron", "--schedule"], &["--when"]),
    (
        &["--publish", "-p", "--port"],
        &["--port", "--container-port"],
    ),
    (
        &["--force", "-f", "-y"],
        &["--force", "--yes", "--force-new-deployment", "--file"],
    ),
];

/// Rust's message for text that is not an integer.
const NOT_A_NUMBER: &str = "invalid digit found in string";
const MAX_SUGGESTIONS: usize = 3;

/// Prints the error, or the help that was requested, and exits.
pub(super) fn end(error: clap::Error, line: &[OsString]) -> ! {
    if !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        error.exit();
    }
    let code = error.exit_code();
    let may_need_roles = matches!(
        error.kind(),
        ErrorKind::InvalidSubcommand | ErrorKind::ArgumentConflict
    );
    eprintln!("{}", explain(error, line));
    if may_need_roles && !cfg!(feature = "roles") {
        eprintln!(
            "note: this ctl is only the client; it cannot run a role, or verify or restore a backup"
        );
    }
    process::exit(code)
}

fn explain(mut error: clap::Error, line: &[OsString]) -> String {
    let mut root = super::tree();
    root.build();
    let (path, command) = locate(&root, line);
    let typed = |kind| match error.get(kind) {
        Some(ContextValue::String(typed)) => typed.as_str(),
        _ => "",
    };
    let word = [
        typed(ContextKind::InvalidSubcommand),
        typed(ContextKind::InvalidArg),
    ]
    .concat();
    let is_unknown = matches!(
        error.kind(),
        ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand
    );
    let is_meant = |own: &&str| *own == word || *own == "*" && is_unknown && !word.starts_with('-');
    let known = MISTAKES
        .iter()
        .find(|(own, words, _)| *own == path && words.iter().any(is_meant));

    let hint = match error.kind() {
        _ if known.is_some() => known.map(|(.., hint)| (*hint).to_owned()),
        ErrorKind::InvalidSubcommand => for_command(
            &root,
            &path,
            command,
            typed(ContextKind::InvalidSubcommand),
            line,
        ),
        ErrorKind::UnknownArgument if has_unquoted_schedule(line) => {
            Some("quote the expression, as in --when '0 3 * * *'".to_owned())
        }
        ErrorKind::UnknownArgument => for_argument(command, typed(ContextKind::InvalidArg)),
        ErrorKind::MissingRequiredArgument => example(command),
        _ => None,
    };
    for guess in [
        ContextKind::Suggested,
        ContextKind::SuggestedArg,
        ContextKind::SuggestedSubcommand,
        ContextKind::Usage,
    ] {
        error.remove(guess);
    }
    let text = error.render().to_string();
    let message = text.split("\nFor more information").next().unwrap_or(&text);
    let message = message
        .trim_end()
        .replace(NOT_A_NUMBER, "expected a whole number");
    let hint = hint
        .map(|hint| format!("\nhint: {hint}"))
        .unwrap_or_default();
    format!("{message}{hint}\n\nFor more information, run `{path} --help`.")
}

/// Returns the deepest command that the line names, with its path.
fn locate<'a>(root: &'a Command, line: &[OsString]) -> (String, &'a Command) {
    let (mut path, mut command) = ("ctl".to_owned(), root);
    let mut words = line.iter().skip(1).map(|word| word.to_string_lossy());
    while let Some(word) = words.next() {
        if let Some(next) = command.find_subcommand(word.as_ref()) {
            path = format!("{path} {}", next.get_name());
            command = next;
        } else if let Some(flag) = find_flag(command, &word) {
            if flag.get_action().takes_values() && !word.contains('=') {
                words.next();
            }
        } else {
            break;
        }
    }
    (path, command)
}

/// Finds `--long`, `--long=VALUE` or `-s`, also by an alias.
pub(super) fn find_flag<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next()?;
    command
        .get_arguments()
        .find(|flag| match name.strip_prefix("--") {
            Some(long) => {
                flag.get_long() == Some(long)
                    || flag
                        .get_all_aliases()
                        .is_some_and(|all| all.contains(&long))
            }
            None => flag
                .get_short()
                .is_some_and(|short| name == format!("-{short}")),
        })
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    let all = command.get_subcommands();
    all.filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help")
}

fn synonym(typed: &str, exists: impl Fn(&str) -> bool) -> Option<&'static str> {
    let rows = SYNONYMS.iter().filter(|(words, _)| words.contains(&typed));
    rows.flat_map(|(_, ours)| ours.iter().copied())
        .find(|word| exists(word))
}

/// Returns the subcommand that a word stands for, as its name, a synonym or a misspelling.
fn meant<'a>(command: &'a Command, typed: &str) -> Option<&'a str> {
    let names = || visible(command).map(Command::get_name);
    let exact = names().find(|name| *name == typed);
    exact
        .or_else(|| synonym(typed, |word| names().any(|name| name == word)))
        .or_else(|| spelling::closest(typed, names()))
}

fn for_command(
    root: &Command,
    path: &str,
    command: &Command,
    typed: &str,
    line: &[OsString],
) -> Option<String> {
    let foreign = FOREIGN_COMMANDS
        .iter()
        .find(|(words, _)| words.contains(&typed));
    let foreign = foreign.map(|(_, hint)| (*hint).to_owned());
    if path != "ctl" {
        let own = meant(command, typed).map(|name| format!("did you mean `{path} {name}`?"));
        let top_level = root
            .find_subcommand(typed)
            .filter(|command| !command.has_subcommands());
        let names = Vec::from_iter(visible(command).map(Command::get_name));
        return own
            .or_else(|| top_level.map(|command| format!("did you mean `ctl {command}`?")))
            .or(foreign.filter(|_| ["ctl service", "ctl task"].contains(&path)))
            .or_else(|| Some(format!("the subcommands are: {}", names.join(", "))));
    }
    // `ctl list services` has the verb first.
    let next = line.iter().skip_while(|word| *word != typed).nth(1);
    let resource = next.and_then(|word| root.find_subcommand(meant(root, word.to_str()?)?));
    let swapped = resource.and_then(|resource| {
        Some(format!(
            "did you mean `ctl {resource} {}`?",
            meant(resource, typed)?
        ))
    });
    let misspelt = || meant(root, typed).map(|name| format!("did you mean `ctl {name}`?"));
    swapped.or(foreign).or_else(misspelt).or_else(|| {
        let groups = super::groups::GROUPS.iter().flat_map(|(_, names)| *names);
        let groups = groups.filter_map(|name| root.find_subcommand(name));
        let found =
            groups.filter_map(|group| Some(format!("`ctl {group} {}`", meant(group, typed)?)));
        let found = Vec::from_iter(found.take(MAX_SUGGESTIONS));
        (!found.is_empty())
            .then(|| format!("name the resource first, as in {}", found.join(" or ")))
    })
}

/// Returns whether the value of `--when` is only the first field of a crontab expression.
fn has_unquoted_schedule(line: &[OsString]) -> bool {
    let value = line.iter().skip_while(|word| *word != "--when").nth(1);
    let is_minutes = |text: &str| {
        text.chars()
            .all(|letter| letter.is_ascii_digit() || "*/,-".contains(letter))
    };
    value
        .and_then(|value| value.to_str())
        .is_some_and(is_minutes)
}

fn for_argument(command: &Command, typed: &str) -> Option<String> {
    let flags = command.get_arguments().filter(|flag| !flag.is_hide_set());
    let longs = flags.filter_map(Arg::get_long);
    let flag = synonym(typed, |word| find_flag(command, word).is_some())
        .map(str::to_owned)
        .or_else(|| {
            Some(format!(
                "--{}",
                spelling::closest(typed.strip_prefix("--")?, longs)?
            ))
        });
    if let Some(flag) = flag {
        return Some(format!("did you mean `{flag}`?"));
    }
    if !typed.starts_with('-') && command.get_positionals().any(Arg::is_last_set) {
        return Some("put `--` before the command that the container should run".to_owned());
    }
    example(command)
}

/// Returns the first example in a command's help.
fn example(command: &Command) -> Option<String> {
    let help = command.get_after_help()?.to_string();
    let line = help
        .rsplit("Examples:")
        .next()?
        .lines()
        .map(str::trim)
        .find(|line| line.contains("ctl "))?;
    Some(format!("for example, `{line}`"))
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use super::*;

    /// The golden file has the mistakes, each after `$ `. Run with `UPDATE_EXPECT=1` after you add one.
    #[test]
    fn mistakes_get_a_next_step() {
        let mut explained = String::new();
        for typed in include_str!("mistakes.txt")
            .lines()
            .filter_map(|line| line.strip_prefix("$ "))
        {
            let line = Vec::from_iter(typed.split(' ').map(OsString::from));
            let error = crate::args::tree()
                .try_get_matches_from(&line)
                .expect_err(typed);
            writeln!(explained, "$ {typed}\n{}\n", explain(error, &line)).unwrap();
        }
        expect_test::expect_file!["mistakes.txt"].assert_eq(&explained);
    }
}
