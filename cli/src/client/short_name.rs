//! In a project's folder, lets `web` stand for the service or schedule `shop-web`.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;

use roadstead_base::connection::Connection;
use roadstead_client::proto::console::{
    GetProjectRequest, GetScheduleRequest, projects_rpc, schedules_rpc,
};
use roadstead_core::state::document::project::slug;

use crate::args::{self, workloads};
use crate::command::Command;
use crate::command::deploy::apply::inspect::Selection;
use crate::command::deploy::service;
use crate::command::monitor::schedule;

/// Returns the project's cluster and the command with full names, if it has short ones. A name that exists as it is typed keeps its meaning.
pub(crate) async fn expand(
    connection: &Connection,
    command: &Command,
) -> Option<(Connection, Command)> {
    // These read the project's files themselves, possibly from standard input.
    if matches!(
        command,
        Command::Apply(_) | Command::Up(_) | Command::Ps(_) | Command::Down(_) | Command::Logs(_)
    ) {
        return None;
    }
    // A script that deletes its own `web` twice must not delete the project's the second time.
    let deletes = matches!(
        command,
        Command::Service(service::Command::Delete { .. })
            | Command::Schedule(schedule::Command::Delete(_))
    );
    if deletes && !std::io::stdin().is_terminal() {
        return None;
    }
    let (in_project, project) = Selection::default().resolve(connection).ok()??;
    let line = Vec::from_iter(std::env::args_os());
    let typed = Some(workloads::named_in(&line)).filter(|names| !names.is_empty())?;
    let request = GetProjectRequest {
        cluster: in_project.cluster.clone(),
        name: Some(project.clone()),
    };
    let own = connection
        .call(projects_rpc::GetProject, &request)
        .await
        .ok()?
        .workloads;
    let mut full_names = BTreeMap::new();
    for name in typed {
        let full = format!("{}-{}", slug(&project), slug(&name));
        if own.iter().any(|workload| workload.name() == full)
            && !exists(connection, command, &name).await?
        {
            full_names.insert(name, full);
        }
    }
    full_names.first_key_value()?;
    match workloads::parse_renamed(&line, &full_names)?.command {
        args::Command::Client(command) => Some((in_project, *command)),
        _ => None,
    }
}

/// Returns `None` if the control plane cannot tell.
async fn exists(connection: &Connection, command: &Command, name: &str) -> Option<bool> {
    if let Command::Schedule(_) = command {
        let request = GetScheduleRequest {
            cluster: connection.cluster.clone(),
            name: Some(name.to_owned()),
        };
        match connection.call(schedules_rpc::GetSchedule, &request).await {
            Ok(_) => return Some(true),
            Err(error @ roadstead_base::error::Error::Rejected { .. }) if !error.is_denial() => {}
            Err(_) => return None,
        }
    }
    let described = service::describe(connection, &[name.to_owned()])
        .await
        .ok()?;
    Some(
        described
            .services
            .iter()
            .any(|service| service.status() != "INACTIVE"),
    )
}
