//! `ctl task`

mod logs;
pub(crate) mod run;
pub(crate) mod wait;

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::ecs::{
    DescribeTasksRequest, DescribeTasksResponse, ListTasksRequest, ListTasksResponse,
    MoveTaskRequest, StopTaskRequest, Task, ecs_rpc, placement_rpc,
};

use crate::command::lookup::short_id;
use crate::command::show_found;
use crate::views;

/// The maximum number of tasks per DescribeTasks call (an ECS limit).
const DESCRIBE_BATCH_SIZE: usize = 100;
const STOPPED: &str = "STOPPED";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run standalone tasks.
    ///
    /// A standalone task belongs to no service, and is not replaced when it stops.
    #[command(after_help = "\
Examples:
  ctl task run --image alpine:3 --wait -- echo hello
  ctl task run migration --wait
  ctl task run worker --count 3 --env QUEUE=mail
  ctl task run backup:7 --wait -- backup --all")]
    Run(Box<run::Run>),
    /// Stop a task.
    ///
    /// If the task belongs to a service, the service starts a replacement.
    #[command(after_help = "Examples:\n  ctl task stop f6d11e82 --reason 'stuck on a lock'")]
    Stop {
        /// ID, ID prefix or ARN of the task.
        task: String,
        /// Text to record as the task's stop reason.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Move a service's task to another host.
    ///
    /// Starts a replacement and prints it. The task stops when the replacement is healthy.
    #[command(after_help = "Examples:\n  ctl task move f6d11e82")]
    Move {
        /// ID, ID prefix or ARN of the task.
        task: String,
    },
    /// List tasks.
    #[command(after_help = "\
Examples:
  ctl task list --service web
  ctl task list --desired-status STOPPED")]
    List(List),
    /// Show tasks and their containers.
    #[command(after_help = "Examples:\n  ctl task describe f6d11e82")]
    Describe {
        /// IDs, ID prefixes or ARNs of tasks.
        #[arg(required = true)]
        tasks: Vec<String>,
    },
    /// Print the log of one of a task's containers.
    ///
    /// To merge the logs of all containers in a task or service, use `ctl logs`.
    #[command(after_help = "\
Examples:
  ctl task logs f6d11e82 --tail 100
  ctl task logs f6d11e82 --container web --follow")]
    Logs(logs::Logs),
}

#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct List {
    /// List only the tasks of this service.
    #[arg(long)]
    service: Option<String>,
    /// List only the tasks of this task definition family.
    #[arg(long)]
    family: Option<String>,
    /// List only the tasks on this container instance (ID, ID prefix or ARN).
    #[arg(long)]
    instance: Option<String>,
    /// List only the tasks with this `startedBy` value.
    #[arg(long)]
    started_by: Option<String>,
    /// List tasks with this desired status: RUNNING or STOPPED [default: RUNNING].
    #[arg(long)]
    desired_status: Option<String>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Run(run) => run::run(connection, *run).await,
        Command::Stop { task, reason } => {
            let task = short_id::task(connection, task).await?;
            let cluster = connection.cluster.clone();
            let request = StopTaskRequest {
                cluster,
                task: Some(task),
                reason,
            };
            let response = connection.call(ecs_rpc::StopTask, &request).await?;
            connection.show(&response, |response| {
                views::task::tasks(response.task.as_slice())
            })
        }
        Command::Move { task } => {
            let request = MoveTaskRequest {
                cluster: connection.cluster.clone(),
                task: Some(short_id::task(connection, task).await?),
            };
            let response = connection.call(placement_rpc::MoveTask, &request).await?;
            connection.show(&response, |response| {
                views::task::tasks(response.replacement.as_slice())
            })
        }
        Command::List(filters) => list(connection, filters).await,
        Command::Describe { tasks } => {
            let tasks = short_id::tasks(connection, tasks).await?;
            let response = describe(connection, tasks).await?;
            let found = (response.tasks.len(), response.failures.as_slice());
            show_found(connection, &response, found, |response| {
                let views = response.tasks.iter().map(views::task::task);
                views.collect::<Vec<_>>().join("\n\n")
            })
        }
        Command::Logs(logs) => logs::run(connection, logs).await,
    }
}

/// Returns the ARNs of all tasks that are known, running ones first.
pub(crate) async fn every_arn(connection: &Connection) -> Result<Vec<String>, Error> {
    let mut all = Vec::new();
    for status in ["RUNNING", STOPPED] {
        let filters = List {
            desired_status: Some(status.to_owned()),
            ..List::default()
        };
        all.extend(arns(connection, &filters).await?);
    }
    Ok(all)
}

async fn arns(connection: &Connection, filters: &List) -> Result<Vec<String>, Error> {
    every_page(async |next_token| {
        let request = ListTasksRequest {
            cluster: connection.cluster.clone(),
            container_instance: filters.instance.clone(),
            family: filters.family.clone(),
            started_by: filters.started_by.clone(),
            service_name: filters.service.clone(),
            desired_status: filters.desired_status.clone(),
            next_token,
            ..ListTasksRequest::default()
        };
        let page = connection
            .call(ecs_rpc::ListTasks, &request)
            .await
            .map_err(|error| match &filters.service {
                Some(service) => error.about(service),
                None => error,
            })?;
        Ok((page.task_arns, page.next_token))
    })
    .await
}

async fn list(connection: &Connection, mut filters: List) -> Result<(), Error> {
    if let Some(instance) = filters.instance.take() {
        let instances = short_id::instances(connection, vec![instance]).await?;
        filters.instance = instances.into_iter().next();
    }
    let task_arns = arns(connection, &filters).await?;
    if connection.format == Format::Json {
        let all = ListTasksResponse {
            task_arns,
            next_token: None,
        };
        return output::write_json(&all);
    }
    let tasks = describe_all(connection, &task_arns).await?;
    let stopped = filters.desired_status.as_deref() == Some(STOPPED);
    output::write_line(&if stopped {
        views::task::stopped(tasks)
    } else {
        views::task::tasks(&tasks)
    })
}

/// Returns a service's tasks whose desired status is RUNNING.
pub(crate) async fn of_service(connection: &Connection, service: &str) -> Result<Vec<Task>, Error> {
    let filters = List {
        service: Some(service.to_owned()),
        ..List::default()
    };
    describe_all(connection, &arns(connection, &filters).await?).await
}

/// Describes any number of tasks, and leaves out those that do not exist.
pub(crate) async fn describe_all(
    connection: &Connection,
    arns: &[String],
) -> Result<Vec<Task>, Error> {
    let mut tasks = Vec::with_capacity(arns.len());
    for batch in arns.chunks(DESCRIBE_BATCH_SIZE) {
        tasks.extend(describe(connection, batch.to_vec()).await?.tasks);
    }
    Ok(tasks)
}

/// Returns at most [`DESCRIBE_BATCH_SIZE`] tasks.
pub(crate) async fn describe(
    connection: &Connection,
    tasks: Vec<String>,
) -> Result<DescribeTasksResponse, Error> {
    let request = DescribeTasksRequest {
        cluster: connection.cluster.clone(),
        tasks,
        ..Default::default()
    };
    connection.call(ecs_rpc::DescribeTasks, &request).await
}
