//! `ctl run`, `ctl restart` and `ctl scale`: short forms of `ctl task run` and `ctl service update` for a project's services.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_base::output;
use roadstead_client::proto::console::ProjectWorkload;
use roadstead_client::proto::ecs::{Service, UpdateServiceRequest, ecs_rpc};
use serde_json::json;

use super::follow::Follower;
use super::target::Selection;
use super::up;
use crate::command::deploy::{service, task};
use crate::command::lookup::project::Project;
use crate::rollout::{Follow, Overrule};

#[derive(Debug, clap::Args)]
pub(crate) struct Run {
    #[command(flatten)]
    selection: Selection,
    /// Set an environment variable in the container (repeatable).
    #[arg(long = "env", short, value_name = "NAME[=VALUE]")]
    environment: Vec<String>,
    /// Container to run the command in, if the task has several.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// No effect, because the task is always removed. Accepted as in `docker compose run --rm`.
    #[arg(long)]
    rm: bool,
    /// Service, job or schedule whose image, variables and volumes the task gets.
    #[arg(value_name = "SERVICE")]
    workload: String,
    /// Command and arguments [default: the service's own].
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Restart {
    /// Services to restart [default: those whose new tasks can start before the old ones stop].
    #[arg(value_name = "SERVICE")]
    workloads: Vec<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    follow: Follow,
    #[command(flatten)]
    overrule: Overrule,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Scale {
    /// Services and their numbers of tasks.
    #[arg(value_name = "SERVICE=COUNT", required = true, value_parser = count)]
    counts: Vec<(String, i32)>,
    #[command(flatten)]
    selection: Selection,
    /// Do not wait for the tasks.
    #[arg(long)]
    no_wait: bool,
}

fn count(text: &str) -> Result<(String, i32), &'static str> {
    let parts = text
        .split_once('=')
        .and_then(|(name, count)| Some((name.to_owned(), count.parse().ok()?)));
    parts
        .filter(|(_, count)| *count >= 0)
        .ok_or("expected a service and a number, such as web=3")
}

/// Prints the command's first line, and returns the project if it runs.
async fn open(
    connection: &Connection,
    selection: &Selection,
    action: &str,
) -> Result<Project, Error> {
    let target = selection.require(connection).await?;
    target.announce(action);
    let project = Project::fetch(target).await?;
    if project.workloads.is_empty() {
        return Err(Error::InvalidInput(project.target.not_running().await));
    }
    Ok(project)
}

impl Project {
    async fn find(&self, typed: &str) -> Result<&ProjectWorkload, Error> {
        match self.workload(typed) {
            Some(workload) => Ok(workload),
            None => Err(self.no_such_workload(typed).await),
        }
    }

    async fn update_of(&self, typed: &str) -> Result<UpdateServiceRequest, Error> {
        let workload = self.find(typed).await?;
        if workload.kind() != "service" {
            return Err(Error::InvalidInput(format!(
                "{typed} is a {}; `ctl run {typed}` runs it now",
                workload.kind()
            )));
        }
        Ok(UpdateServiceRequest {
            cluster: self.target.connection.cluster.clone(),
            service: workload.name.clone(),
            ..Default::default()
        })
    }

    /// Writes all updates or none.
    async fn update(&self, updates: &[UpdateServiceRequest]) -> Result<Vec<Service>, Error> {
        let mut transaction = Transaction::default();
        for update in updates {
            transaction.add(&ecs_rpc::UpdateService, update);
        }

        let mut services = Vec::new();
        for response in transaction.commit(&self.target.connection).await? {
            services.extend(ecs_rpc::UpdateService.decode_response(&response)?.service);
        }
        Ok(services)
    }
}

pub(in crate::command) async fn run(connection: &Connection, run: Run) -> Result<(), Error> {
    let project = open(connection, &run.selection, "running a task of").await?;
    let workload = project.find(&run.workload).await?;

    let request =
        task::run::Run::of_workload(workload, run.container, run.environment, run.command);
    Box::pin(task::run::run(&project.target.connection, request)).await
}

pub(in crate::command) async fn restart(
    connection: &Connection,
    restart: Restart,
) -> Result<(), Error> {
    let project = open(connection, &restart.selection, "restarting").await?;
    let (connection, mut names) = (&project.target.connection, restart.workloads);
    if names.is_empty() {
        names = without_downtime(&project).await?;
    }

    let mut updates = Vec::new();
    for name in &names {
        let update = UpdateServiceRequest {
            force_new_deployment: Some(true),
            keep_images: Some(true),
            ..project.update_of(name).await?
        };
        updates.push(restart.overrule.add_to(update, &restart.follow)?);
    }
    let watch = restart
        .follow
        .watch()?
        .map(|watch| watch.brief(!restart.follow.verbose));
    let services = project.update(&updates).await?;

    let mut follower = Follower::new(connection, watch);
    let outcome = follower.deployments(&services).await;
    match (connection.format, watch) {
        (output::Format::Json, _) => output::write_json(&json!({"rollouts": follower.rollouts}))?,
        (output::Format::Table, None) => {
            output::write_line("the restart has begun; `ctl ps` shows its progress")?;
        }
        (output::Format::Table, Some(_)) => {}
    }
    outcome
}

/// A database would be unavailable, so it restarts only by name.
async fn without_downtime(project: &Project) -> Result<Vec<String>, Error> {
    let own = project
        .workloads
        .iter()
        .filter(|workload| workload.kind() == "service" && workload.status() != "stopping");
    let names = Vec::from_iter(own.filter_map(|workload| workload.name.clone()));
    let services = service::describe(&project.target.connection, &names)
        .await?
        .services;

    let stops_first = |service: &Service| {
        service
            .deployment_configuration
            .iter()
            .any(|settings| settings.maximum_percent == Some(100))
    };
    let (skipped, chosen): (Vec<_>, Vec<_>) = services.into_iter().partition(stops_first);
    let skipped = Vec::from_iter(skipped.iter().map(Service::service_name)).join(" ");
    match (chosen.is_empty(), skipped.is_empty()) {
        (true, _) => {
            return Err(Error::InvalidInput(format!(
                "every service stops before it starts again; to accept that, run `ctl restart {skipped}`"
            )));
        }
        (false, false) => eprintln!(
            "note: name a service to restart it although its old task stops first: {skipped}"
        ),
        (false, true) => {}
    }
    Ok(chosen
        .into_iter()
        .filter_map(|service| service.service_name)
        .collect())
}

pub(in crate::command) async fn scale(connection: &Connection, scale: Scale) -> Result<(), Error> {
    let project = open(connection, &scale.selection, "scaling").await?;
    let mut updates = Vec::new();
    for (name, count) in &scale.counts {
        updates.push(UpdateServiceRequest {
            desired_count: Some(*count),
            ..project.update_of(name).await?
        });
    }

    let (connection, services) = (&project.target.connection, project.update(&updates).await?);
    if !scale.no_wait {
        up::wait_for_tasks(connection, &project.target.name).await?;
    }
    eprintln!("note: the next `ctl up` returns to the file's `deploy.replicas`");
    connection.show(&json!({"services": services}), |_| {
        let lines = services.iter().map(|service| {
            format!(
                "{} has a desired count of {}",
                service.service_name(),
                service.desired_count()
            )
        });
        Vec::from_iter(lines).join("\n")
    })
}
