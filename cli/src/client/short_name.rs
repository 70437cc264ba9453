//! In a project's folder, or with a flag that selects a project, replaces the short names in a command with full ones.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;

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
        } else {
            project.workload_name(&name)
        };
        match full {
            Some(full) if full == name => {}
            Some(full) if !is_explicit && destroys_unattended(command) => {
                return Err(Error::InvalidInput(format!(
                    "in this folder, {name} means {full}; without a terminal, this command needs the full name"
                )));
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

/// A script that means to delete or overwrite a `web` of its own must not reach the project's.
fn destroys_unattended(command: &Command) -> bool {
    let destroys = matches!(
        command,
        Command::Service(service::Command::Delete { .. })
            | Command::Schedule(schedule::Command::Delete(_))
            | Command::Volume(volume::Command::Delete { .. } | volume::Command::Restore(_))
    );
    destroys && !std::io::stdin().is_terminal()
}

fn is_task_id(name: &str) -> bool {
    name.len() >= 8 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}
