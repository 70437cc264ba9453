//! The headings under which `ctl --help` and the reference list the commands.

use std::fmt::Write as _;

/// Everyday commands come first.
pub(super) const GROUPS: [(&str, &[&str]); 8] = [
    (
        "Deploy",
        &[
            "up",
            "ps",
            "env",
            "releases",
            "rollback",
            "promote",
            "run",
            "restart",
            "scale",
            "down",
            "apply",
            "compose",
            "service",
            "task",
            "task-definition",
            "plan",
            "import",
            "stack",
        ],
    ),
    (
        "Inspect and debug",
        &[
            "status",
            "logs",
            "why",
            "events",
            "exec",
            "cp",
            "port-forward",
            "top",
            "console",
        ],
    ),
    (
        "Route traffic",
        &[
            "load-balancer",
            "listener",
            "rule",
            "target-group",
            "certificate",
            "dns",
            "network",
        ],
    ),
    (
        "Images and data",
        &[
            "image",
            "registry",
            "repository",
            "secret",
            "parameter",
            "environment-file",
            "volume",
        ],
    ),
    (
        "Scale and monitor",
        &[
            "scaling",
            "schedule",
            "daemon",
            "notify",
            "alarm",
            "metrics",
            "log-group",
            "log-destination",
            "cost",
        ],
    ),
    (
        "Operate hosts",
        &[
            "dev",
            "demo",
            "host",
            "server",
            "agent",
            "instance",
            "cluster",
            "setting",
            "doctor",
            "drill",
            "upgrade",
            "backup",
            "restore",
            "controlplane",
            "lb",
        ],
    ),
    (
        "Control access",
        &["operator", "token", "access-key", "authority", "audit"],
    ),
    (
        "Set up your shell",
        &["context", "join", "login", "aws", "completions"],
    ),
];

const DAILY: [&str; 12] = [
    "up", "ps", "logs", "env", "releases", "rollback", "promote", "run", "exec", "restart",
    "scale", "down",
];

/// Returns the help of a bare `ctl`.
pub(super) fn daily(root: &clap::Command) -> String {
    let mut text =
        String::from("Usage: ctl COMMAND [--environment NAME]\n\nIn a project's folder:\n");
    for name in DAILY {
        let about = root
            .find_subcommand(name)
            .and_then(clap::Command::get_about);
        let _infallible = writeln!(
            text,
            "  {name:<10}{}",
            about.expect("every daily command has a description")
        );
    }
    text + "\nRun `ctl --help` for all commands, and `ctl COMMAND --help` for details and examples."
}

/// Replaces the flat list of commands in the help. clap has headings only for flags.
pub(super) fn with_headings(root: clap::Command) -> clap::Command {
    let styles = root.get_styles();
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (heading, names) in GROUPS {
        let _infallible = writeln!(template, "{header}{heading}:{header:#}");
        for name in names {
            let command = root.find_subcommand(name);
            // A build without the roles lacks some commands.
            let Some(about) = command.and_then(clap::Command::get_about) else {
                continue;
            };
            let _infallible = writeln!(template, "  {literal}{name:<16}{literal:#}  {about}");
        }
        template.push('\n');
    }
    let _infallible = write!(
        template,
        "Run `ctl COMMAND --help` for details and examples.\n\n{header}Options:{header:#}\n{{options}}{{after-help}}"
    );
    root.help_template(template)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_visible_command_is_in_exactly_one_group() {
        let root = crate::args::visible_tree();
        let mut visible = Vec::from_iter(root.get_subcommands().map(clap::Command::get_name));
        let mut listed = GROUPS.map(|(_, names)| names).concat();
        visible.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, visible);
    }
}
