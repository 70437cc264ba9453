//! Runs a client command: finds the control plane, expands short names, and adds suggestions to errors.

pub(crate) mod short_name;

use roadstead_base::connection::Connection;
use roadstead_base::context::{Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::{logging, runtime};

use crate::command::access::{authority, join};
use crate::command::deploy::apply;
use crate::command::hosts::{backup, cluster, host};
use crate::command::lookup::suggestion;
use crate::command::{Command, dispatch};

/// Connects to the control plane and runs one command.
///
/// # Errors
/// Returns the command's error.
pub(crate) fn run(
    command: Command,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    if let Command::Apply(apply) = &command
        && apply.has_regions()
    {
        return runtime::block_on(Box::pin(apply::regions::run(apply, globals, environment)));
    }
    if let Command::Cluster(cluster::Command::Bootstrap(args)) = &command {
        return runtime::block_on(Box::pin(host::bootstrap::run(args, globals, environment)));
    }
    let alone = match &command {
        Command::Compose(command) => Some(apply::compose::run(command)),
        Command::Backup(backup) => backup::run_alone(backup, globals.output),
        #[cfg(feature = "roles")]
        Command::Restore(restore) => backup::restore::run_alone(restore),
        _ => None,
    };
    if let Some(outcome) = alone {
        return outcome;
    }
    let context = roadstead_base::context::find(globals, environment)?;
    let mut connection = Connection::new(context, globals.output);
    connection.has_cluster_flag = globals.cluster.is_some();
    if let Command::Operator(_) | Command::Token(_) = &command {
        connection.cluster.clone_from(&globals.cluster);
    }
    // This client must stop using the old certificate authority before retiring it.
    let retires = matches!(
        command,
        Command::Authority(authority::Command::Retire { .. })
    );
    runtime::block_on(async {
        Box::pin(join::renew(&connection, environment, retires)).await;
        let expanded = Box::pin(short_name::expand(&connection, &command)).await?;
        let (connection, command) = expanded.unwrap_or((connection, command));
        match dispatch(command, &connection, globals).await {
            Err(error) => Err(Box::pin(suggestion::add(error, &connection)).await),
            Ok(()) => Ok(()),
        }
    })
}
