//! In a project's folder, or with a flag that selects a project, replaces the short names in a command with full ones.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;

use crate::args::{self, workloads};
use crate::command::Command;
use crate::command::data::volume;
use crate::command::deploy::service;
use crate::command::lookup::project::Project;
use crate::command::monitor::schedule;

/// Returns the project's cluster and the command with full names, if it has short ones.
pub(crate) async fn expand(
    connection: &Connection,
    command: &Command,
) -> Result<Option<(Connection, Command)>, Error> {
    let line = Vec::from_iter(std::env::args_os());
    let Some((selection, typed)) = workloads::selected_in(&line) else {
        return Ok(None);
    };
    if typed.is_empty() {
        return Err(Error::InvalidInput(
            "--project, --environment and --preview need the name of one of the project's services"
                .to_owned(),
        ));
    }
    let Some(project) = Box::pin(Project::selected(connection, &selection)).await? else {
        return Ok(None);
    };

    let is_explicit = selection.is_explicit();
    let is_volume = matches!(command, Command::Volume(_));
    let mut names = BTreeMap::new();
    for name in typed {
        let full = if is_volume {
            project.volume_name(&name).await?
        } else if !is_explicit && matches!(command, Command::Service(_) | Command::Schedule(_)) {
            // These commands take no replica, so `web-2` is a service of its own.
            project.workload(&name).and_then(|own| own.name.clone())
        } else {
            project.workload_name(&name)
        };
        match full {
            Some(full) if full == name => {}
            Some(full) if !is_explicit && destroys(command) => {
                confirm_meaning(command, &project, &name, &full)?;
                names.insert(name, full);
            }
            Some(full) => names.extend([(name, full)]),
            // With a flag, a name must never reach a resource of another project.
            None if is_explicit && is_volume => {
                return Err(Error::InvalidInput(format!(
                    "{} has no volume {name}; see `ctl volume list`",
                    project.target.name
                )));
            }
            None if is_explicit && !is_task_id(&name) => {
                return Err(project.no_such_workload(&name).await);
            }
            None => {}
        }
    }
    if names.is_empty() && !is_explicit {
        return Ok(None);
    }

    Ok(
        match workloads::parse_renamed(&line, &names).map(|cli| cli.command) {
            Some(args::Command::Client(command)) => Some((project.target.connection, *command)),
            _ => None,
        },
    )
}

fn destroys(command: &Command) -> bool {
    matches!(
        command,
        Command::Service(service::Command::Delete { .. })
            | Command::Schedule(schedule::Command::Delete(_))
            | Command::Volume(volume::Command::Delete { .. } | volume::Command::Restore(_))
    )
}

/// A user who means to delete or overwrite a `web` of their own must not reach the project's.
fn confirm_meaning(
    command: &Command,
    project: &Project,
    name: &str,
    full: &str,
) -> Result<(), Error> {
    let cluster = project
        .target
        .connection
        .cluster
        .as_deref()
        .unwrap_or("default");
    // A restore from an archive has no confirmation of its own that would show the full name.
    let is_confirmed = match command {
        Command::Volume(volume::Command::Restore(_)) => {
            confirm::prompt(&format!(
                "Restore {full}, which {name} means in this folder?"
            ))? == Some(true)
        }
        _ => std::io::stdin().is_terminal(),
    };
    if is_confirmed {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "in this folder, {name} means {full}; without a confirmation, this command needs the full name: `{full} --cluster {cluster}`"
    )))
}

fn is_task_id(name: &str) -> bool {
    name.len() >= 8 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}
