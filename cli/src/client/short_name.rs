//! In a project's folder, or with a flag that selects a project, lets `web` stand for the service or schedule `shop-web`.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{GetScheduleRequest, schedules_rpc};

use crate::args::{self, workloads};
use crate::command::Command;
use crate::command::deploy::apply::target::Selection;
use crate::command::deploy::service;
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
    let found = match selection.is_explicit() {
        true => Some(in_selection(connection, &selection, typed).await?),
        false => in_folder(connection, command, typed).await,
    };

    let expanded = found.and_then(|(connection, names)| {
        Some((connection, workloads::parse_renamed(&line, &names)?.command))
    });
    Ok(match expanded {
        Some((connection, args::Command::Client(command))) => Some((connection, *command)),
        _ => None,
    })
}

type FullNames = BTreeMap<String, String>;

/// With a flag, a name must never reach a service of another project.
async fn in_selection(
    connection: &Connection,
    selection: &Selection,
    typed: Vec<String>,
) -> Result<(Connection, FullNames), Error> {
    if typed.is_empty() {
        return Err(Error::InvalidInput(
            "--project, --environment and --preview need the name of one of the project's services"
                .to_owned(),
        ));
    }
    let target = selection.require(connection).await?;
    let own = target.describe().await?.workloads;

    let mut names = FullNames::new();
    for name in typed {
        // A replica such as `db-1` has its service's name and a number.
        let replica = name
            .rsplit_once('-')
            .filter(|(_, number)| number.parse::<u32>().is_ok());
        let replica = replica.and_then(|(service, number)| {
            Some(format!(
                "{}-{number}",
                target.workload(&own, service)?.name()
            ))
        });
        let is_task_id = name.len() >= 8 && name.bytes().all(|byte| byte.is_ascii_hexdigit());

        match target
            .workload(&own, &name)
            .and_then(|workload| workload.name.clone())
            .or(replica)
        {
            Some(full) => names.extend([(name, full)]),
            None if is_task_id => {}
            None => return Err(target.no_such_workload(&own, &name).await),
        }
    }
    Ok((target.connection, names))
}

/// Without a flag, a name that exists as it is typed keeps its meaning.
async fn in_folder(
    connection: &Connection,
    command: &Command,
    typed: Vec<String>,
) -> Option<(Connection, FullNames)> {
    // A script that deletes its own `web` twice must not delete the project's the second time.
    let deletes = matches!(
        command,
        Command::Service(service::Command::Delete { .. })
            | Command::Schedule(schedule::Command::Delete(_))
    );
    if typed.is_empty() || deletes && !std::io::stdin().is_terminal() {
        return None;
    }
    let target = Selection::default().resolve(connection).await.ok()??;
    let own = target.describe().await.ok()?.workloads;

    let mut names = FullNames::new();
    for name in typed {
        let full = target
            .workload(&own, &name)
            .and_then(|workload| workload.name.clone());
        if let Some(full) = full.filter(|full| *full != name)
            && !exists(connection, command, &name).await?
        {
            names.insert(name, full);
        }
    }
    (!names.is_empty()).then_some((target.connection, names))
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
            Err(error @ Error::Rejected { .. }) if !error.is_denial() => {}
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
