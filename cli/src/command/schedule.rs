//! `ctl schedule`

use clap::Subcommand;
use roadstead_client::proto::console::{
    DeleteScheduleRequest, GetScheduleRequest, ListSchedulesRequest, PauseScheduleRequest,
    PutScheduleRequest,
};
use roadstead_client::proto::ecs::{ContainerOverride, RunTaskRequest};

use super::task::run as task_run;
use super::task_definition;
use crate::connection::Connection;
use crate::error::Error;
use crate::input;
use crate::output::schedule as view;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create or replace a schedule.
    #[command(
        after_help = "Example:\n  ctl schedule set nightly backup --when 'cron(0 3 * * ? *)' --timezone Europe/Berlin"
    )]
    Set(Box<Set>),
    /// List the schedules with their next and last runs.
    List,
    /// Show a schedule with its last 20 runs.
    Describe(Name),
    /// Start no tasks until it is resumed.
    Pause(Name),
    /// Go on with its next time; those in between are left out.
    Resume(Name),
    /// Delete a schedule; its tasks run on.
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
    /// What runs; a family alone means the revision that is the newest at each run.
    #[arg(value_name = "FAMILY[:REVISION]", required_unless_present = "file")]
    task_definition: Option<String>,
    /// Such as 'cron(0 3 * * ? *)', 'rate(15 minutes)' or 'at(2031-01-31T08:00:00)'.
    #[arg(long, value_name = "EXPRESSION")]
    when: String,
    /// Such as Europe/Berlin [default: UTC].
    #[arg(long)]
    timezone: Option<String>,
    /// Leave a run out while a task of an earlier one has not stopped.
    #[arg(long)]
    skip_if_running: bool,
    /// The request, as `ctl task run --file` takes it. Flags override it.
    #[arg(long)]
    file: Option<String>,
    /// How many tasks each run starts: 1 to 10.
    #[arg(long)]
    count: Option<i32>,
    /// What the container runs in place of its own command, split into words as a shell does.
    #[arg(long, allow_hyphen_values = true)]
    command: Option<String>,
    /// The same, word by word behind `--`.
    #[arg(last = true, value_name = "WORD", conflicts_with = "command")]
    words: Vec<String>,
    /// Gives the container a variable; one without a value passes on the one of this command. Can be repeated.
    #[arg(long = "env", short, value_name = "NAME[=VALUE]")]
    environment: Vec<String>,
    /// Which container --command and --env are for; may be left out when only one is essential.
    #[arg(long)]
    container: Option<String>,
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let cluster = connection.cluster.clone();
    match command {
        Command::Set(flags) => set(connection, *flags).await,
        Command::List => {
            let request = ListSchedulesRequest { cluster };
            let response = connection
                .schedules(async |mut client| client.list_schedules(request.clone()).await)
                .await?;
            connection.show(&response, |response| view::schedules(&response.schedules))
        }
        Command::Describe(Name { name }) => {
            let request = GetScheduleRequest {
                cluster,
                name: Some(name),
            };
            let schedule = connection
                .schedules(async |mut client| client.get_schedule(request.clone()).await)
                .await?;
            connection.show(&schedule, view::schedule)
        }
        Command::Pause(Name { name }) => pause(connection, name, true).await,
        Command::Resume(Name { name }) => pause(connection, name, false).await,
        Command::Delete(Name { name }) => {
            let request = DeleteScheduleRequest {
                cluster,
                name: Some(name),
            };
            let schedule = connection
                .schedules(async |mut client| client.delete_schedule(request.clone()).await)
                .await?;
            connection.show(&schedule, |schedule| {
                format!("schedule {} is deleted", schedule.name())
            })
        }
    }
}

async fn pause(connection: &Connection, name: String, paused: bool) -> Result<(), Error> {
    let request = PauseScheduleRequest {
        cluster: connection.cluster.clone(),
        name: Some(name),
        paused: Some(paused),
    };
    let schedule = connection
        .schedules(async |mut client| client.pause_schedule(request.clone()).await)
        .await?;
    connection.show(&schedule, view::schedule)
}

async fn set(connection: &Connection, set: Set) -> Result<(), Error> {
    let file: RunTaskRequest = match &set.file {
        Some(file) => input::read(file)?,
        None => RunTaskRequest::default(),
    };
    let mut run_task = RunTaskRequest {
        cluster: connection.cluster.clone().or(file.cluster),
        task_definition: set.task_definition.or(file.task_definition),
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
        let described = task_definition::describe(connection, run_task.task_definition()).await?;
        let containers = described
            .task_definition
            .unwrap_or_default()
            .container_definitions;
        let container = task_run::only_essential(&containers, set.container.as_deref())?;
        task_run::set(&mut run_task, container, overrides);
    }
    let request = PutScheduleRequest {
        name: Some(set.name),
        schedule_expression: Some(set.when),
        timezone: set.timezone,
        run_task: Some(run_task),
        skip_if_running: Some(set.skip_if_running),
    };
    let schedule = connection
        .schedules(async |mut client| client.put_schedule(request.clone()).await)
        .await?;
    connection.show(&schedule, view::schedule)
}
