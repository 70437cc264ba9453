//! Generates the command and configuration reference from the help texts. Run the tests with `UPDATE_EXPECT=1` to rewrite it.

use std::fmt::Write as _;

use clap::builder::PossibleValue;
use clap::{Arg, Command};
use expect_test::expect_file;

use super::groups::GROUPS;

const REFERENCE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference");
const GENERATED: &str =
    "<!-- Generated from the help texts by cli/src/args/reference.rs. Do not edit. -->";

/// Escapes Markdown syntax outside code spans.
fn escaped(text: &str) -> String {
    let parts = text
        .split('`')
        .enumerate()
        .map(|(index, part)| match index % 2 {
            0 => part.replace('<', "&lt;").replace('*', "\\*"),
            _ => part.to_owned(),
        });
    Vec::from_iter(parts).join("`")
}

fn sentence(text: &str) -> String {
    format!("{}.", escaped(text.trim().trim_end_matches('.')))
}

fn description(argument: &Arg) -> String {
    let help = argument
        .get_long_help()
        .or(argument.get_help())
        .unwrap()
        .to_string();
    let mut text = sentence(&Vec::from_iter(help.split_whitespace()).join(" "));
    if argument.get_action().takes_values() {
        let values = argument.get_possible_values();
        let values = Vec::from_iter(
            values
                .iter()
                .filter(|value| !value.is_hide_set())
                .map(PossibleValue::get_name),
        );
        if !values.is_empty() {
            write!(text, " One of `{}`.", values.join("`, `")).unwrap();
        }
        if let [default] = argument.get_default_values() {
            write!(text, " Default: `{}`.", default.display()).unwrap();
        }
    }
    text.replace('|', "\\|")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let all = command.get_arguments();
    all.filter(|argument| !argument.is_hide_set() && argument.get_long() != Some("help"))
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let mut rows = String::new();
    for argument in arguments {
        let short = argument
            .get_short()
            .map(|short| format!("-{short}, "))
            .unwrap_or_default();
        let variable = argument
            .get_env()
            .map(|name| format!(" Environment: `{}`.", name.display()));
        let name = argument.to_string().replace('|', "\\|");
        writeln!(
            rows,
            "| `{short}{name}` | {}{} |",
            description(argument),
            variable.unwrap_or_default()
        )
        .unwrap();
    }
    if rows.is_empty() {
        return rows;
    }
    format!("\n| Argument | Description |\n|---|---|\n{rows}")
}

fn section(page: &mut String, path: &str, command: &Command) {
    let level = if path.split(' ').count() == 2 {
        "##"
    } else {
        "###"
    };
    let about = command.get_long_about().or(command.get_about()).unwrap();
    writeln!(page, "\n{level} {path}\n\n{}", sentence(&about.to_string())).unwrap();
    if !command.is_subcommand_required_set() && path != "ctl agent" {
        let usage = command.clone().render_usage().to_string();
        let lines = usage
            .lines()
            .map(|line| line.trim_start_matches("Usage:").trim());
        writeln!(page, "\n```text\n{}\n```", Vec::from_iter(lines).join("\n")).unwrap();
    }
    page.push_str(&table(
        arguments(command).filter(|argument| !argument.is_global_set()),
    ));
    if let Some(help) = command.get_after_help() {
        let help = help.to_string();
        let (notes, examples) = help.split_once("Examples:\n").unwrap_or((&help, ""));
        if !notes.trim().is_empty() {
            writeln!(page, "\n```text\n{}\n```", notes.trim_end()).unwrap();
        }
        if !examples.is_empty() {
            let lines = Vec::from_iter(examples.lines().map(str::trim));
            writeln!(page, "\nExamples:\n\n```sh\n{}\n```", lines.join("\n")).unwrap();
        }
    }
    for below in command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help")
    {
        section(page, &format!("{path} {below}"), below);
    }
}

fn built() -> Command {
    let mut root = super::tree();
    root.build();
    root
}

#[test]
fn the_command_reference_is_current() {
    let root = built();
    let mut index = format!(
        "# Command reference\n\n{GENERATED}\n\n`ctl COMMAND --help` prints the same text as these pages.\n"
    );
    for (heading, names) in GROUPS {
        let file = format!("commands/{}.md", heading.to_lowercase().replace(' ', "-"));
        let mut page = format!(
            "# Commands: {}\n\n{GENERATED}\n\nEvery command also takes the [global options](../commands.md#global-options).\n",
            heading.to_lowercase()
        );
        writeln!(
            index,
            "\n## {heading}\n\n| Command | Description |\n|---|---|"
        )
        .unwrap();
        for name in names {
            let command = root.find_subcommand(name).unwrap();
            let about = sentence(&command.get_about().unwrap().to_string());
            writeln!(index, "| [`ctl {name}`]({file}#ctl-{name}) | {about} |").unwrap();
            section(&mut page, &format!("ctl {name}"), command);
        }
        expect_file![format!("{REFERENCE}/{file}")].assert_eq(&page);
    }
    write!(index, "\n## Global options\n{}", table(arguments(&root))).unwrap();
    index.push_str("\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n");
    for line in super::EXIT_CODES.lines().skip(1) {
        let (code, meaning) = line.trim().split_once("  ").unwrap();
        writeln!(index, "| {code} | {meaning} |").unwrap();
    }
    expect_file![format!("{REFERENCE}/commands.md")].assert_eq(&index);
}

/// Returns the keys that a role's configuration file accepts, from the error for an unknown one.
fn keys(error: &toml::de::Error) -> Vec<&str> {
    error.message().split('`').skip(3).step_by(2).collect()
}

#[test]
fn the_configuration_reference_is_current() {
    let root = built();
    let mut page = format!(
        "# Configuration reference\n\n{GENERATED}\n\n\
         Each role reads the TOML file that `--config` or `ROADSTEAD_CONFIG` names. Environment variables override the file, and flags override\n\
         both. A flag that you can repeat is a list in the file. An unknown key or an invalid value makes the role exit with code 64.\n\
         [Hosts](hosts.md) lists the files of an installed host.\n"
    );
    let unknown = "unknown = 1";
    for (heading, role, error) in [
        (
            "Server",
            "server",
            toml::from_str::<roadstead_roles::controlplane::Settings>(unknown).err(),
        ),
        (
            "Agent",
            "agent",
            toml::from_str::<roadstead_roles::agent::settings::Settings>(unknown).err(),
        ),
        (
            "Load balancer",
            "load-balancer",
            toml::from_str::<roadstead_roles::lb::settings::Settings>(unknown).err(),
        ),
    ] {
        let run = root
            .find_subcommand(role)
            .unwrap()
            .find_subcommand("run")
            .unwrap();
        writeln!(page, "\n## {heading}\n\nSettings of `ctl {role} run`.\n\n| Key | Flag and environment variable | Description |\n|---|---|---|").unwrap();
        for key in keys(&error.unwrap()) {
            if key == "capacity_providers" {
                page += "| `capacity_providers` | None | Drivers that [add and remove hosts](../guides/host-scaling.md). |\n";
                continue;
            }
            let mut flags = run.get_arguments();
            let flag = flags.find(|flag| flag.get_id() == key).expect(key);
            let variable = flag
                .get_env()
                .map(|name| format!(", `{}`", name.display()))
                .unwrap_or_default();
            writeln!(
                page,
                "| `{key}` | `--{}`{variable} | {} |",
                flag.get_long().unwrap(),
                description(flag)
            )
            .unwrap();
        }
    }
    expect_file![format!("{REFERENCE}/configuration.md")].assert_eq(&page);
}
