//! `ctl task run`: from flags, or from a file that the flags override.

pub(crate) mod size;

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::ProjectWorkload;
use roadstead_client::proto::ecs::{
    ContainerDefinition, ContainerOverride, KeyValuePair, RegisterTaskDefinitionRequest,
    RunTaskRequest, TaskDefinition, ecs_rpc,
};
use roadstead_compose::words;

use super::wait;
use crate::command::deploy::placement::Placement;
use crate::command::deploy::service;
use crate::command::deploy::task_definition;
use crate::command::deploy::task_definition::from_flags::{self, Edits};
use crate::command::show_found;
use crate::views;
use size::Size;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct Run {
    /// Task definition to run, as a family with an optional revision, or an ARN.
    ///
    /// Without a revision, the task uses the family's newest active revision.
    #[arg(
        value_name = "FAMILY[:REVISION]",
        required_unless_present_any = ["file", "task_definition", "images", "service"],
        conflicts_with = "task_definition"
    )]
    named: Option<String>,
    /// Read the request from a JSON or YAML file (`-` for standard input).
    ///
    /// The format is that of `aws ecs run-task --cli-input-json`. Flags override the file.
    #[arg(long)]
    file: Option<String>,
    /// Task definition to run, as an alternative to the positional argument.
    #[arg(long, value_name = "FAMILY[:REVISION]")]
    task_definition: Option<String>,
    /// Run the revision that this service runs now, instead of naming a task definition.
    ///
    /// A family's newest revision may be one that was rolled back.
    #[arg(long, conflicts_with_all = ["named", "task_definition"])]
    service: Option<String>,
    /// Image to run (repeatable).
    ///
    /// Registers a task definition in the family `run-NAME`, where NAME is the image's. If you also name a task
    /// definition, runs a copy of it with this image, in the family `run-FAMILY`.
    #[arg(long = "image", value_name = "[CONTAINER=]IMAGE")]
    images: Vec<String>,
    /// Override the container's command.
    ///
    /// The value is split into arguments using shell quoting rules.
    #[arg(long, value_name = "COMMAND", allow_hyphen_values = true)]
    command: Option<String>,
    /// Command and arguments after `--`, as an alternative to --command.
    #[arg(last = true, value_name = "COMMAND", conflicts_with = "command")]
    words: Vec<String>,
    /// Set an environment variable in the container (repeatable).
    ///
    /// Without a value, the variable is copied from your environment.
    #[arg(long = "env", short, value_name = "NAME[=VALUE]")]
    environment: Vec<String>,
    #[command(flatten)]
    size: Size,
    /// Container that the command, --env, --cpu, --memory and --wait apply to.
    ///
    /// Optional if the task has only one essential container.
    #[arg(long)]
    container: Option<String>,
    /// Stream the container's log until it stops, then exit with its exit code.
    ///
    /// Ctrl-C stops waiting, but the task keeps running.
    #[arg(long)]
    wait: bool,
    /// Number of tasks to run, from 1 to 10 [default: 1].
    #[arg(long, conflicts_with = "wait")]
    count: Option<i32>,
    /// Name of the task group [default: family:FAMILY].
    #[arg(long)]
    group: Option<String>,
    /// Set the tasks' `startedBy` value, for use with `ctl task list --started-by`.
    #[arg(long)]
    started_by: Option<String>,
    /// Allow `ctl exec`, `cp` and `port-forward` in the tasks. This is the default, unless --file turns it off.
    #[arg(long)]
    enable_execute_command: bool,
    #[command(flatten)]
    placement: Placement,
}

impl Run {
    /// Returns the flags with which `ctl run` waits for one task of a project's service, job or schedule.
    pub(crate) fn of_workload(
        workload: &ProjectWorkload,
        container: Option<String>,
        environment: Vec<String>,
        words: Vec<String>,
    ) -> Self {
        let is_service = workload.kind() == "service";
        Self {
            service: workload.name.clone().filter(|_| is_service),
            task_definition: workload
                .task_definition
                .clone()
                .or(workload.name.clone())
                .filter(|_| !is_service),
            container,
            environment,
            words,
            wait: true,
            ..Self::default()
        }
    }
}

pub(crate) async fn run(connection: &Connection, mut run: Run) -> Result<(), Error> {
    let file = match &run.file {
        Some(file) => input::read(file)?,
        None => RunTaskRequest::default(),
    };
    let overrides = std::mem::take(&mut run.environment);
    let overrides = ContainerOverride {
        name: run.container.take(),
        command: command(run.command.take(), std::mem::take(&mut run.words))?,
        environment: overrides
            .iter()
            .map(|text| variable(text, |name| std::env::var(name).ok()))
            .collect::<Result<_, _>>()?,
        ..ContainerOverride::default()
    };
    let (wait, size) = (run.wait, run.size);
    run.task_definition = run.task_definition.take().or(run.named.take());
    if let Some(service) = &run.service {
        run.task_definition = service::find(connection, service).await?.service_arn;
    }
    let images = std::mem::take(&mut run.images);
    let mut request = overlaid(file, run, connection.cluster.clone());
    if wait && request.count.is_some_and(|count| count > 1) {
        let what = "--wait follows one task, but the file starts several; remove its `count`";
        return Err(Error::InvalidInput(what.to_owned()));
    }

    let mut transaction = Transaction::default();
    if !images.is_empty() {
        let definition =
            with_images(connection, request.task_definition.as_deref(), images, size).await?;
        request.task_definition =
            Some(from_flags::register_once(connection, &mut transaction, definition).await?);
    }

    let mut container = None;
    if wait || overrides != ContainerOverride::default() || size != Size::default() {
        let definition = describe(connection, &transaction, &request).await?;
        let name = only_essential(&definition.container_definitions, overrides.name.as_deref())?;
        container = Some(name.to_owned());
        size.set(&mut request, &definition, name);
        set(&mut request, name, overrides);
    }
    let response = transaction
        .commit_with(connection, ecs_rpc::RunTask, &request)
        .await?;
    // The file may name the cluster.
    let connection = &connection.to_cluster(request.cluster.clone());
    if let (true, Some(container), [task]) = (wait, container, response.tasks.as_slice()) {
        return wait::until_the_end(connection, task, &container).await;
    }
    let found = (response.tasks.len(), response.failures.as_slice());
    show_found(connection, &response, found, |response| {
        views::task::tasks(&response.tasks)
    })
}

/// Describes the revision that the request runs, which may exist only in the transaction.
async fn describe(
    connection: &Connection,
    transaction: &Transaction,
    request: &RunTaskRequest,
) -> Result<TaskDefinition, Error> {
    if let Some(definition) = transaction.preview_revision(connection).await? {
        return Ok(definition);
    }

    task_definition::get(connection, request.task_definition()).await
}

/// Returns a task definition that runs these images.
async fn with_images(
    connection: &Connection,
    from: Option<&str>,
    images: Vec<String>,
    size: Size,
) -> Result<RegisterTaskDefinitionRequest, Error> {
    let edits = Edits {
        images,
        ..Edits::default()
    };
    let definition = match from {
        Some(from) => edits.one_off_copy(connection, from).await?,
        None => {
            let family = from_flags::one_off_family(&edits.images[0]);
            edits.create(connection, &family, &[], size).await?
        }
    };
    Ok(definition)
}

/// Overrides the file with the flags. The file's cluster applies only if no flag, environment variable or context sets
/// one.
fn overlaid(file: RunTaskRequest, flags: Run, cluster: Option<String>) -> RunTaskRequest {
    let file = flags.placement.over(file);
    RunTaskRequest {
        cluster: cluster.or(file.cluster),
        task_definition: flags.task_definition.or(file.task_definition),
        count: flags.count.or(file.count),
        group: flags.group.or(file.group),
        started_by: flags.started_by.or(file.started_by),
        enable_execute_command: flags
            .enable_execute_command
            .then_some(true)
            .or(file.enable_execute_command),
        ..file
    }
}

pub(crate) fn command(line: Option<String>, given: Vec<String>) -> Result<Vec<String>, Error> {
    let Some(line) = line else { return Ok(given) };
    words::split(&line).map_err(|reason| Error::InvalidInput(format!("--command: {reason}")))
}

pub(crate) fn variable(
    text: &str,
    own: impl Fn(&str) -> Option<String>,
) -> Result<KeyValuePair, Error> {
    let (name, value) = match text.split_once('=') {
        Some((name, value)) => (name, Some(value.to_owned())),
        None => (text, own(text)),
    };
    if value.is_none() {
        return Err(Error::InvalidInput(format!(
            "--env: {name} is not set in your environment; use --env {name}=VALUE"
        )));
    }
    Ok(KeyValuePair {
        name: Some(name.to_owned()),
        value,
    })
}

/// Returns the container that is named, or the only essential one.
pub(crate) fn only_essential<'a>(
    containers: &'a [ContainerDefinition],
    named: Option<&str>,
) -> Result<&'a str, Error> {
    let name = |container: &'a ContainerDefinition| container.name.as_deref().unwrap_or_default();
    let names: Vec<&str> = containers.iter().map(name).collect();
    if let Some(named) = named {
        let found = names.iter().find(|name| **name == named);
        return found.copied().ok_or_else(|| {
            let names = names.join(", ");
            Error::InvalidInput(format!(
                "container {named} not found; the containers are: {names}"
            ))
        });
    }
    let essential = containers
        .iter()
        .filter(|container| container.essential != Some(false));
    match essential.map(name).collect::<Vec<_>>().as_slice() {
        [only] => Ok(only),
        _ => Err(Error::InvalidInput(format!(
            "the task has several containers; choose one of these with --container: {}",
            names.join(", ")
        ))),
    }
}

/// Applies the flags on top of the file's overrides for container `name`.
pub(crate) fn set(request: &mut RunTaskRequest, name: &str, flags: ContainerOverride) {
    if flags.command.is_empty() && flags.environment.is_empty() {
        return;
    }
    let container = container(request, name);
    if !flags.command.is_empty() {
        container.command = flags.command;
    }
    for variable in flags.environment {
        container
            .environment
            .retain(|existing| existing.name != variable.name);
        container.environment.push(variable);
    }
}

/// Returns the request's override for a container, inserting an empty one if needed.
fn container<'a>(request: &'a mut RunTaskRequest, name: &str) -> &'a mut ContainerOverride {
    let overrides = &mut request
        .overrides
        .get_or_insert_default()
        .container_overrides;
    let at = overrides
        .iter()
        .position(|container| container.name.as_deref() == Some(name));
    let at = at.unwrap_or_else(|| {
        overrides.push(ContainerOverride {
            name: Some(name.to_owned()),
            ..ContainerOverride::default()
        });
        overrides.len() - 1
    });
    &mut overrides[at]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_override_the_file_and_keep_its_other_fields() {
        let file = RunTaskRequest {
            task_definition: Some("old".into()),
            count: Some(2),
            launch_type: Some("FARGATE".into()),
            ..RunTaskRequest::default()
        };
        let flags = Run {
            task_definition: Some("job:3".into()),
            ..Run::default()
        };
        let request = overlaid(file, flags, None);
        assert_eq!(request.task_definition.as_deref(), Some("job:3"));
        assert_eq!(request.count, Some(2));
        assert_eq!(request.launch_type.as_deref(), Some("FARGATE"));
    }

    #[test]
    fn a_command_and_variables_go_to_the_only_essential_container() {
        let container = |name: &str, essential| ContainerDefinition {
            name: Some(name.to_owned()),
            essential: Some(essential),
            ..ContainerDefinition::default()
        };
        let containers = [container("log", false), container("app", true)];
        assert_eq!(only_essential(&containers, None).unwrap(), "app");
        assert_eq!(only_essential(&containers, Some("log")).unwrap(), "log");
        let error = only_essential(&containers, Some("web")).unwrap_err();
        assert!(
            error.to_string().ends_with("the containers are: log, app"),
            "{error}"
        );

        let flags = |value: &str| ContainerOverride {
            name: None,
            command: command(Some("rake 'db: migrate'".into()), Vec::new()).unwrap(),
            environment: vec![variable(&format!("A={value}"), |_| None).unwrap()],
            ..ContainerOverride::default()
        };
        let mut request = RunTaskRequest::default();
        set(&mut request, "app", flags("1"));
        set(&mut request, "app", flags("2=3"));
        let overrides = request.overrides.unwrap().container_overrides;
        assert_eq!(overrides.len(), 1);
        assert_eq!(overrides[0].command, ["rake", "db: migrate"]);
        assert_eq!(overrides[0].environment.len(), 1);
        assert_eq!(overrides[0].environment[0].value.as_deref(), Some("2=3"));
        assert!(variable("NO", |_| None).is_err());
    }
}
