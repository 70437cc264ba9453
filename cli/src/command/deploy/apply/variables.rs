//! `ctl env`: a project's variables in the cluster.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_base::output::grid::grid;
use roadstead_client::proto::console::{
    GetProjectRequest, ListVariablesResponse, ReleaseRequest, VariableChanges, VariableValue,
    projects_rpc,
};
use roadstead_client::proto::ecs::UpdateServiceRequest;
use roadstead_core::state::document::project::slug;

use super::follow::Follower;
use super::inspect::cell;
use super::target::{Selection, Target};
use super::{Flags, record, release_deployed, submit};
use crate::rollout::{Follow, Overrule, Watch};

const MAX_SHOWN_CHARACTERS: usize = 60;

#[derive(Debug, clap::Args)]
#[command(mut_args = |flag: clap::Arg| flag.global(true))]
pub(crate) struct Env {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    selection: Selection,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the variables with their origins. This is the default.
    List,
    /// Store variables in the cluster, and deploy the running images with them.
    ///
    /// A stored variable overrides your local files and shell. It goes to the services that mention it, or else to your application.
    /// `${NAME}` in a value refers to a secret, or to a variable that a recipe provides.
    #[command(after_help = "\
Examples:
  ctl env set LOG_LEVEL=debug WORKERS=4 --environment staging
  ctl env set --secret STRIPE_KEY
  ctl env set 'SQLALCHEMY_URL=${DATABASE_URL}'")]
    Set {
        /// Variables to set. The value of one without `=` is read from standard input, or from a prompt.
        #[arg(value_name = "NAME[=VALUE]", required = true)]
        variables: Vec<String>,
        /// Store the values as secrets, which no task definition contains. They are then secret in all environments.
        #[arg(long)]
        secret: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Remove stored variables, and deploy the running images without them.
    #[command(after_help = "Examples:\n  ctl env unset LOG_LEVEL")]
    Unset {
        /// Variables to remove.
        #[arg(value_name = "NAME", required = true)]
        names: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, clap::Args)]
struct Options {
    /// Show the changes without applying them.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    follow: Follow,
    #[command(flatten)]
    overrule: Overrule,
}

pub(in crate::command) async fn run(connection: &Connection, env: Env) -> Result<(), Error> {
    let target = env.selection.require(connection).await?;
    match env.command.unwrap_or(Command::List) {
        Command::List => list(&target).await,
        Command::Set {
            variables,
            secret,
            options,
        } => {
            target.announce("changing variables of");
            let set = values(variables, secret)?;
            Box::pin(change(&target, set, Vec::new(), options)).await
        }
        Command::Unset { names, options } => {
            if let Some((name, _)) = names.iter().find_map(|name| name.split_once('=')) {
                return Err(Error::InvalidInput(format!(
                    "omit the value, as in `ctl env unset {name}`"
                )));
            }
            target.announce("changing variables of");
            Box::pin(change(&target, Vec::new(), names, options)).await
        }
    }
}

fn values(arguments: Vec<String>, is_secret: bool) -> Result<Vec<VariableValue>, Error> {
    // `ctl env set NAME VALUE` must not turn the value into a name.
    let has_prompt = arguments.iter().any(|argument| !argument.contains('='));
    if has_prompt && arguments.len() > 1 {
        let message = "write each variable as NAME=VALUE; only a single NAME can take its value from standard input";
        return Err(Error::InvalidInput(message.to_owned()));
    }

    let read = |argument: String| {
        let (name, value) = match argument.split_once('=') {
            Some((name, value)) => (name.to_owned(), value.to_owned()),
            None => {
                let text = String::from_utf8(input::read_value(&argument, None)?);
                let binary = || {
                    Error::InvalidInput(
                        "the value is not text; a Compose `secrets` file can hold binary data"
                            .to_owned(),
                    )
                };
                let text = text.map_err(|_| binary())?;
                if text.is_empty() {
                    return Err(Error::InvalidInput(format!(
                        "standard input has no value; write {argument}=VALUE, or {argument}= for an empty one"
                    )));
                }
                (argument, text)
            }
        };
        Ok(VariableValue {
            name: Some(name),
            value: Some(value),
            secret: Some(is_secret),
        })
    };
    arguments.into_iter().map(read).collect()
}

async fn change(
    target: &Target,
    set: Vec<VariableValue>,
    unset: Vec<String>,
    options: Options,
) -> Result<(), Error> {
    target.require_configuration(&target.name).await?;
    if target.describe().await?.project.is_none() && target.preview.is_some() {
        return Err(Error::InvalidInput(target.not_running().await));
    }

    let flags = Flags {
        dry_run: options.dry_run,
        follow: options.follow,
        overrule: options.overrule,
        ..Flags::default()
    };
    let is_environment = target.environment.is_some() && target.preview.is_none();
    let request = ReleaseRequest {
        variables: Some(VariableChanges {
            project: Some(target.name.clone()),
            environment_of: is_environment.then(|| target.production.clone()),
            set,
            unset,
        }),
        ..flags.request(&target.connection)?
    };
    release_deployed(target, &flags, request).await
}

/// Makes `ctl secret set --redeploy` a release, if the secret is a variable that only its project uses. Returns whether it was one.
pub(crate) async fn release_secret(
    connection: &Connection,
    secret: &str,
    value: &[u8],
    users: &[UpdateServiceRequest],
) -> Result<bool, Error> {
    let (Some((project, name)), Ok(value)) = (secret.split_once("/env/"), str::from_utf8(value))
    else {
        return Ok(false);
    };
    let workloads = record::get(connection, project)
        .await
        .unwrap_or_default()
        .workloads;
    let is_own = |update: &UpdateServiceRequest| {
        workloads
            .iter()
            .any(|workload| workload.name() == update.service())
    };

    let variable = VariableValue {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
        secret: Some(true),
    };
    let request = ReleaseRequest {
        cluster: connection.cluster.clone(),
        variables: Some(VariableChanges {
            project: Some(project.to_owned()),
            set: vec![variable],
            ..Default::default()
        }),
        client_token: Some(record::random_hex()),
        ..Default::default()
    };
    let is_possible = async || {
        let plan = submit::plan_in_turn(connection, &request).await;
        plan.is_ok_and(|plan| {
            plan.problems.is_empty()
                && plan.rejection.is_none()
                && plan.changes.iter().any(|change| change.kind() == "service")
        })
    };
    if users.is_empty() || !users.iter().all(is_own) || !is_possible().await {
        return Ok(false);
    }

    let mut submitted = submit::send(connection, &request).await?;
    users
        .iter()
        .for_each(|update| eprintln!("redeploying service {}", update.service()));
    let mut follower = Follower::new(connection, Some(Watch::ROTATION));
    if let Some(release) = &mut submitted.release {
        follower.release(release).await?;
    }
    Ok(true)
}

async fn list(target: &Target) -> Result<(), Error> {
    let connection = &target.connection;
    if target.describe().await?.project.is_none() {
        return Err(Error::InvalidInput(target.not_running().await));
    }

    let request = GetProjectRequest {
        cluster: connection.cluster.clone(),
        name: Some(target.name.clone()),
    };
    let response = connection
        .call(projects_rpc::ListVariables, &request)
        .await?;
    connection.show(&response, |response| table(&target.name, response))
}

fn table(project: &str, response: &ListVariablesResponse) -> String {
    if response.variables.is_empty() {
        return "no variables; `ctl env set NAME=VALUE` stores one".to_owned();
    }

    let prefix = format!("{}-", slug(project));
    let rows = response.variables.iter().map(|variable| {
        let value = match variable.value.as_deref() {
            None => "(secret)".to_owned(),
            Some("") => "\"\"".to_owned(),
            Some(text) if text.chars().count() > MAX_SHOWN_CHARACTERS => {
                format!("{text:.MAX_SHOWN_CHARACTERS$}…")
            }
            Some(text) => text.to_owned(),
        };
        let services = variable
            .services
            .iter()
            .map(|name| name.strip_prefix(&prefix).unwrap_or(name));
        [
            variable.name(),
            &value,
            variable.origin(),
            &Vec::from_iter(services).join(" "),
        ]
        .map(cell)
    });
    grid(["NAME", "VALUE", "ORIGIN", "SERVICES"], rows)
}
