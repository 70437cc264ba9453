//! `ctl schedule`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::{
    DeleteScheduleRequest, GetScheduleRequest, ListSchedulesRequest, PauseScheduleRequest,
    PutScheduleRequest, RunScheduleRequest, Schedule, schedules_rpc,
};
use roadstead_client::proto::ecs::{ContainerOverride, RunTaskRequest};
use roadstead_compose::crontab;

use crate::command::deploy::task::{self, run as task_run};
use crate::command::deploy::{service, task_definition};
use crate::views::schedule as view;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create or replace a schedule.
    #[command(after_help = "\
Examples:
  ctl schedule set nightly backup --when '0 3 * * *' --timezone Europe/Berlin
  ctl schedule set sync worker --when 'rate(15 minutes)' --skip-if-running -- sync --all")]
    Set(Box<Set>),
    /// Start a run now.
    ///
    /// Works for a paused schedule too, and does not move the next scheduled run.
    #[command(after_help = "Examples:\n  ctl schedule run nightly --wait")]
    Run {
        /// Name of the schedule.
        name: String,
        /// Stream the container's log until it stops, then exit with its exit code.
        #[arg(long)]
        wait: bool,
        /// Container to wait for, if the task has several essential ones.
        #[arg(long, requires = "wait")]
        container: Option<String>,
    },
    /// List schedules with their next and last runs.
    List,
    /// Show a schedule and its last 20 runs.
    #[command(after_help = "Examples:\n  ctl schedule describe nightly")]
    Describe(Name),
    /// Pause a schedule, so that it starts no tasks until you resume it.
    Pause(Name),
    /// Resume a paused schedule.
    ///
    /// Runs that were due during the pause are skipped.
    Resume(Name),
    /// Delete a schedule without stopping its running tasks.
    Delete(Name),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Name {
    /// Name of the schedule.
    name: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Set {
    /// Name of the schedule.
    name: String,
    /// Task definition to run.
    ///
    /// Without a revision, each run uses the family's newest revision.
    #[arg(value_name = "FAMILY[:REVISION]", required_unless_present_any = ["file", "service"])]
    task_definition: Option<String>,
    /// Run the revision that this service is running at the time of each run.
    #[arg(long, conflicts_with = "task_definition")]
    service: Option<String>,
    /// When to run, as a crontab or EventBridge expression.
    ///
    /// For example: '0 3 * * *', '@hourly', 'cron(0 3 * * ? *)', 'rate(15 minutes)' or 'at(2031-01-31T08:00:00)'.
    #[arg(long, value_name = "EXPRESSION")]
    when: String,
    /// Time zone of --when, such as Europe/Berlin [default: UTC].
    #[arg(long)]
    timezone: Option<String>,
    /// Skip a run if a task from an earlier run has not stopped.
    #[arg(long)]
    skip_if_running: bool,
    /// Read the request from a JSON or YAML file (`-` for standard input).
    ///
    /// The format is the same as for `ctl task run --file`. Flags override the file.
    #[arg(long)]
    file: Option<String>,
    /// Number of tasks that each run starts, from 1 to 10 [default: 1].
    #[arg(long)]
    count: Option<i32>,
    /// Override the container's command.
    ///
    /// The value is split into arguments using shell quoting rules.
    #[arg(long, allow_hyphen_values = true)]
    command: Option<String>,
    /// Command and arguments after `--`, as an alternative to --command.
    #[arg(last = true, value_name = "COMMAND", conflicts_with = "command")]
    words: Vec<String>,
    /// Set an environment variable in the container (repeatable).
    ///
    /// Without a value, the variable's current value in your environment is stored in the schedule.
    #[arg(long = "env", short, value_name = "NAME[=VALUE]")]
    environment: Vec<String>,
    /// Container that the command and --env apply to.
    ///
    /// Optional if the task has only one essential container.
    #[arg(long)]
    container: Option<String>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let cluster = connection.cluster.clone();
    match command {
        Command::Set(flags) => set(connection, *flags).await,
        Command::Run {
            name,
            wait,
            container,
        } => run_now(connection, name, wait, container).await,
        Command::List => {
            let request = ListSchedulesRequest { cluster };
            let response = connection
                .call(schedules_rpc::ListSchedules, &request)
                .await?;
            connection.show(&response, |response| view::schedules(&response.schedules))
        }
        Command::Describe(Name { name }) => {
            connection.show(&get(connection, &name).await?, view::schedule)
        }
        Command::Pause(Name { name }) => pause(connection, name, true).await,
        Command::Resume(Name { name }) => pause(connection, name, false).await,
        Command::Delete(Name { name }) => {
            let request = DeleteScheduleRequest {
                cluster,
                name: Some(name),
            };
            let schedule = connection
                .call(schedules_rpc::DeleteSchedule, &request)
                .await?;
            connection.show(&schedule, |schedule| {
                format!("schedule {} is deleted", schedule.name())
            })
        }
    }
}

async fn get(connection: &Connection, name: &str) -> Result<Schedule, Error> {
    let request = GetScheduleRequest {
        cluster: connection.cluster.clone(),
        name: Some(name.to_owned()),
    };
    connection.call(schedules_rpc::GetSchedule, &request).await
}

async fn run_now(
    connection: &Connection,
    name: String,
    wait: bool,
    container: Option<String>,
) -> Result<(), Error> {
    // Before the run starts, so that a wrong container name starts nothing.
    let awaited = if wait {
        Some(awaited_container(connection, &name, container.as_deref()).await?)
    } else {
        None
    };
    let request = RunScheduleRequest {
        cluster: connection.cluster.clone(),
        name: Some(name),
    };
    let schedule = connection
        .call(schedules_rpc::RunSchedule, &request)
        .await?;
    let Some(container) = awaited else {
        return connection.show(&schedule, view::schedule);
    };
    let arns = schedule
        .runs
        .into_iter()
        .take(1)
        .flat_map(|run| run.task_arns);
    for task in task::describe(connection, arns.collect()).await?.tasks {
        task::wait::until_the_end(connection, &task, &container).await?;
    }
    Ok(())
}

async fn awaited_container(
    connection: &Connection,
    schedule: &str,
    named: Option<&str>,
) -> Result<String, Error> {
    let run_task = get(connection, schedule)
        .await?
        .run_task
        .unwrap_or_default();
    let definition = task_definition::get(connection, run_task.task_definition()).await?;
    task_run::only_essential(&definition.container_definitions, named).map(str::to_owned)
}

async fn pause(connection: &Connection, name: String, paused: bool) -> Result<(), Error> {
    let request = PauseScheduleRequest {
        cluster: connection.cluster.clone(),
        name: Some(name),
        paused: Some(paused),
    };
    let schedule = connection
        .call(schedules_rpc::PauseSchedule, &request)
        .await?;
    connection.show(&schedule, view::schedule)
}

async fn set(connection: &Connection, set: Set) -> Result<(), Error> {
    let file: RunTaskRequest = match &set.file {
        Some(file) => input::read(file)?,
        None => RunTaskRequest::default(),
    };
    let task_definition = match &set.service {
        Some(name) => service::find(connection, name).await?.service_arn,
        None => set.task_definition,
    };
    let mut run_task = RunTaskRequest {
        cluster: connection.cluster.clone().or(file.cluster),
        task_definition: task_definition.or(file.task_definition),
        count: set.count.or(file.count),
        ..file
    };
    let variables = set
        .environment
        .iter()
        .map(|text| task_run::variable(text, |name| std::env::var(name).ok()));
    let overrides = ContainerOverride {
        command: task_run::command(set.command, set.words)?,
        environment: variables.collect::<Result<_, _>>()?,
        ..ContainerOverride::default()
    };
    if overrides != ContainerOverride::default() {
        let definition = task_definition::get(connection, run_task.task_definition()).await?;
        let container =
            task_run::only_essential(&definition.container_definitions, set.container.as_deref())?;
        task_run::set(&mut run_task, container, overrides);
    }
    let request = PutScheduleRequest {
        name: Some(set.name),
        schedule_expression: Some(crontab::to_expression(&set.when)?),
        timezone: set.timezone,
        run_task: Some(run_task),
        skip_if_running: Some(set.skip_if_running),
    };
    let schedule = connection
        .call(schedules_rpc::PutSchedule, &request)
        .await?;
    connection.show(&schedule, view::schedule)
}
