//! Finds and replaces the names of existing services, schedules and volumes in a command line.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;

use clap::FromArgMatches as _;

use roadstead_compose::load::environment_name;

use super::{Cli, metrics, tree};
use crate::command::deploy::apply::target::{Selection, preview_label};

const PROJECT: &str = "selected_project";
const ENVIRONMENT: &str = "selected_environment";
const PREVIEW: &str = "selected_preview";

/// Returns whether an argument names a service, schedule or volume that exists. `path` has the command and its subcommands.
fn is_workload(path: &[&str], argument: &str) -> bool {
    match (path, argument) {
        (["up" | "import", ..] | ["service", "create"], _) | (["schedule", "create"], "name") => {
            false
        }
        (_, "service" | "services")
        | (["exec" | "port-forward"], "target")
        | (["cp"], "source" | "destination")
        | (["why" | "events" | "top" | "schedule" | "volume", ..], "name") => true,
        _ => false,
    }
}

/// For `ctl cp`, the name is the part before a colon.
fn name_in(value: &str, is_path: bool) -> Option<&str> {
    if is_path {
        value.split_once(':').map(|(name, _)| name)
    } else {
        Some(value)
    }
}

/// Adds the flags that select a project to each command that names a service or a schedule.
pub(super) fn with_selection(command: clap::Command, path: &[&str]) -> clap::Command {
    let names_workload = command
        .get_arguments()
        .any(|argument| is_workload(path, argument.get_id().as_str()));
    if !names_workload {
        return command.mut_subcommands(|inner| {
            let name = inner.get_name().to_owned();
            with_selection(inner, &[path, &[&name]].concat())
        });
    }

    let flag = |id: &'static str, long: &'static str, help: &'static str| {
        clap::Arg::new(id)
            .long(long)
            .value_name("NAME")
            .help(help)
            .help_heading("Project")
    };
    let short = command
        .get_arguments()
        .all(|argument| argument.get_short() != Some('p'))
        .then_some('p');
    command.args([
        flag(
            PROJECT,
            "project",
            "Project to look for the name in [default: the one in this folder]",
        )
        .short(short),
        flag(ENVIRONMENT, "environment", "Environment of the project")
            .value_parser(environment_name),
        flag(PREVIEW, "preview", "Preview of the project").value_parser(preview_label),
    ])
}

/// Returns the selected project and the names in the line, unless the command finds its project by itself.
pub(crate) fn selected_in(line: &[OsString]) -> Option<(Selection, Vec<String>)> {
    let line = metrics::with_subcommand(line);
    let matches = tree().try_get_matches_from(line).ok()?;
    let (mut path, mut matches) = (Vec::new(), &matches);
    while let Some((name, inner)) = matches.subcommand() {
        path.push(name);
        matches = inner;
    }
    let [project, environment, preview] = [PROJECT, ENVIRONMENT, PREVIEW]
        .map(|id| matches.try_get_one::<String>(id).ok().flatten().cloned());
    let arguments = matches
        .ids()
        .map(clap::Id::as_str)
        .filter(|id| is_workload(&path, id));
    let values = arguments
        .filter_map(|id| matches.try_get_many::<String>(id).ok()?)
        .flatten();
    let names = Vec::from_iter(
        values
            .filter_map(|value| name_in(value, path == ["cp"]))
            .map(str::to_owned),
    );

    let selection = Selection::new(project, environment, preview);
    (selection.is_explicit() || !names.is_empty()).then_some((selection, names))
}

/// Parses the line as if it had these other names.
pub(crate) fn parse_renamed(line: &[OsString], names: &BTreeMap<String, String>) -> Option<Cli> {
    let line = metrics::with_subcommand(line);
    let matches = renaming(tree(), &[], names).try_get_matches_from(line);
    Cli::from_arg_matches(&matches.ok()?).ok()
}

fn renaming(
    command: clap::Command,
    path: &[&str],
    names: &BTreeMap<String, String>,
) -> clap::Command {
    let replace_parser = |argument: clap::Arg| {
        let is_text = argument.get_value_parser().type_id() == std::any::TypeId::of::<String>();
        if !is_text || !is_workload(path, argument.get_id().as_str()) {
            return argument;
        }
        let (names, is_path) = (names.clone(), path == ["cp"]);
        argument.value_parser(move |value: &str| {
            let renamed = name_in(value, is_path)
                .and_then(|name| Some(value.replacen(name, names.get(name)?, 1)));
            Ok::<_, Infallible>(renamed.unwrap_or_else(|| value.to_owned()))
        })
    };
    command.mut_args(replace_parser).mut_subcommands(|inner| {
        let name = inner.get_name().to_owned();
        renaming(inner, &[path, &[&name]].concat(), names)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named_in(line: &[OsString]) -> Vec<String> {
        selected_in(line).map_or_else(Vec::new, |(_, names)| names)
    }

    #[test]
    fn only_the_names_of_existing_workloads_are_replaced() {
        let words =
            |line: &str| Vec::from_iter(format!("ctl {line}").split(' ').map(OsString::from));
        let names = [("web".to_owned(), "shop-web".to_owned())].into();
        for full in [
            "service update shop-web --image web --container web",
            "service describe db shop-web",
            "service create web --task-definition web",
            "exec shop-web -- ping web",
            "cp web shop-web:/web",
            "port-forward shop-web 80",
            "why shop-web",
            "task run --service shop-web --command web",
            "scaling set shop-web --min 1 --max 2",
            "plan update shop-web --desired-count 2",
            "schedule run shop-web",
            "metrics service shop-web",
            "metrics shop-web --since 6h",
            "volume snapshot shop-web",
            "volume restore shop-web web",
        ] {
            let short = words(&full.replace("shop-", ""));
            assert_eq!(
                named_in(&short).contains(&"web".to_owned()),
                full.contains("shop-"),
                "{full}"
            );
            assert_eq!(
                format!("{:?}", parse_renamed(&short, &names).unwrap()),
                format!("{:?}", super::super::parse(&words(full)))
            );
        }
    }
}
