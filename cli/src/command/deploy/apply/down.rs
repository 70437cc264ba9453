//! `ctl down`: deletes the resources that `ctl up` created.

use std::time::{Duration, Instant};

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format, terminal};
use roadstead_client::proto::console::{DeleteProjectRequest, DeleteProjectResponse, projects_rpc};

use super::record;
use super::target::Selection;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_mins(10);

#[derive(Debug, clap::Args)]
pub(crate) struct Down {
    #[command(flatten)]
    selection: Selection,
    /// Also delete the project's volumes and secret variables. A preview's are always deleted.
    #[arg(short, long)]
    volumes: bool,
    /// List the resources without deleting them.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation. A script needs this.
    #[arg(short, long)]
    yes: bool,
}

pub(in crate::command) async fn run(connection: &Connection, down: Down) -> Result<(), Error> {
    let target = down.selection.require(connection).await?;
    let (connection, name) = (&target.connection, &target.name);
    target.announce(if down.dry_run {
        "checking the deletion of"
    } else {
        "deleting"
    });
    let call = async |dry_run, follow| {
        let request = DeleteProjectRequest {
            cluster: connection.cluster.clone(),
            name: Some(name.clone()),
            volumes: Some(down.volumes),
            dry_run: Some(dry_run),
            follow: Some(follow),
        };
        connection.call(projects_rpc::DeleteProject, &request).await
    };
    let found = match target.describe().await {
        // Deleting a project does not need the permission to read it.
        found if *name == target.production => record::unless_denied(found)?,
        Err(Error::InvalidInput(reason)) => {
            return Err(Error::InvalidInput(format!(
                "nothing was deleted: {reason}"
            )));
        }
        found => found?,
    };
    let is_unrecorded = found.project.is_none() && !found.workloads.is_empty();
    if is_unrecorded {
        eprintln!(
            "warning: this project has no record, so only its services are deleted; `ctl load-balancer list` and `ctl volume list` show what remains"
        );
    }
    let planned = call(true, false).await?;
    for other in record::unless_denied(record::list(connection).await)?.projects {
        if [other.preview_of(), other.environment_of()].contains(&name.as_str()) {
            eprintln!(
                "note: {0} is not deleted with this project; `ctl down --project {0} --cluster {1}` deletes it",
                terminal::line(other.name()),
                connection.cluster.as_deref().unwrap_or("default")
            );
        }
    }
    if down.dry_run {
        return connection.show(&planned, |planned| {
            format!(
                "{}{}nothing was changed",
                deletions("delete", planned),
                kept(planned)
            )
        });
    }
    if !planned.deleted.is_empty() && !down.yes {
        eprint!("{}", deletions("delete", &planned));
        confirm::ask(&format!("Delete project {}", terminal::line(name)), false)?;
    }
    let (mut total, started) = (DeleteProjectResponse::default(), Instant::now());
    let mut follow = false;
    while !total.done() {
        if started.elapsed() > TIMEOUT {
            return Err(Error::InvalidInput("the deletion has not finished within 10 minutes, and continues; `ctl task list` shows the tasks that it waits for, and `ctl down` follows it again".to_owned()));
        }

        let pass = call(false, follow).await?;
        follow = true;
        if pass.deleted.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        } else if connection.format == Format::Table {
            output::write_line(deletions("deleted", &pass).trim_end())?;
        }
        total = DeleteProjectResponse {
            deleted: [total.deleted, pass.deleted].concat(),
            ..pass
        };
    }
    let state = if total.deleted.is_empty() {
        "has nothing to delete"
    } else {
        "is down"
    };
    if target.preview.is_none()
        && total
            .deleted
            .iter()
            .any(|resource| resource.kind() == "volume")
    {
        eprintln!(
            "note: for 7 days, `ctl volume copies` lists the deleted volumes, and `ctl volume use` recovers one"
        );
    }
    connection.show(&total, |total| {
        format!("{}project {} {state}", kept(total), terminal::line(name))
    })
}

fn deletions(verb: &str, response: &DeleteProjectResponse) -> String {
    response
        .deleted
        .iter()
        .map(|resource| {
            format!(
                "{verb:<10} {} {}\n",
                resource.kind(),
                terminal::line(resource.name())
            )
        })
        .collect()
}

fn kept(response: &DeleteProjectResponse) -> String {
    response
        .kept
        .iter()
        .map(|reason| format!("{:<10} {}\n", "kept", terminal::line(reason)))
        .collect()
}
