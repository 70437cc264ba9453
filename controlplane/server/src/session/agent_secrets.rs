//! Resolves the secrets that tasks need to start. Values are decrypted here, sent only to the task's agent, and never
//! stored.

mod aws;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::id::TaskId;
use roadstead_core::release::variables;
use roadstead_core::state::document::project::sealed_hash;
use roadstead_core::state::environment_file::object;
use roadstead_core::state::secret::Source;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::extensions::expand_templates;
use roadstead_project::variables::sealed;
use roadstead_proto::agent::{ContainerSecrets, DesiredTask, DesiredTasks, RegistryCredentials};
use roadstead_proto::ecs::ContainerDefinition;
use roadstead_wire::json;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;
use tracing::warn;

use super::agent_convert::names_variable;
use crate::access::aws_dependencies::missing_secret;
use crate::access::aws_roles::AwsRoles;
use crate::access::container::check_execution_role;
use crate::sealing::{self, Sealing, SealingError};
use crate::store::Store;

/// Waiting longer for a key could make the session's agent appear disconnected.
const SECRETS_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct SecretSources {
    sealing: Arc<Sealing>,
    aws: Arc<aws::Fetcher>,
    roles: Arc<AwsRoles>,
    store: Store,
}

impl SecretSources {
    pub(crate) fn new(store: Store, sealing: &Arc<Sealing>, roles: &Arc<AwsRoles>) -> Self {
        Self {
            sealing: Arc::clone(sealing),
            aws: Arc::new(aws::Fetcher::new(roles)),
            roles: Arc::clone(roles),
            store,
        }
    }
}

/// An error resolving a task's secrets.
#[derive(Debug)]
enum Failure {
    /// A permanent failure, with advice for the user.
    Missing(String),
    /// The sealing key is temporarily unavailable.
    Later(SealingError),
    /// AWS has not responded yet.
    Fetching,
}

impl From<SealingError> for Failure {
    fn from(error: SealingError) -> Self {
        if error.is_final() {
            Self::Missing(error.to_string())
        } else {
            Self::Later(error)
        }
    }
}

/// Adds secrets to the tasks that have not started. Returns false if any were temporarily unavailable.
pub(super) async fn add(
    desired: &mut DesiredTasks,
    state: &Arc<ClusterState>,
    sources: &SecretSources,
) -> bool {
    let opened = timeout(SECRETS_TIMEOUT, async {
        let mut is_complete = true;
        for task in desired.tasks.iter_mut().filter(|task| begins(task)) {
            sources
                .roles
                .prefetch(&sources.store, state, &TaskId::new(&task.task_id));
            match of_task(task, state, sources).await {
                Ok(secrets) => task.secrets = secrets,
                Err(Failure::Fetching) => is_complete = false,
                Err(Failure::Missing(what)) => {
                    task.secrets_error = format!(
                        "ResourceInitializationError: unable to pull secrets or registry auth: {what}"
                    );
                }
                Err(Failure::Later(error)) => {
                    let (task, error) = (&task.task_id, &error as &dyn std::error::Error);
                    warn!(task, error, "a task waits for its secrets");
                    return false;
                }
            }
        }
        is_complete
    });
    opened.await.unwrap_or(false)
}

/// Only starting tasks need secrets. A started task keeps the values it received.
fn begins(task: &DesiredTask) -> bool {
    task.desired_status == "RUNNING" && task.known_status == "PENDING"
}

async fn of_task(
    task: &DesiredTask,
    state: &Arc<ClusterState>,
    sources: &SecretSources,
) -> Result<Vec<ContainerSecrets>, Failure> {
    let sealing = &*sources.sealing;
    let starting = state
        .tasks
        .get(&TaskId::new(&task.task_id))
        .map(AsRef::as_ref);
    if let Some(starting) = starting {
        check_execution_role(state, starting).map_err(|denial| Failure::Missing(denial.message))?;
    }
    let from_aws = sources.aws.values(state, &TaskId::new(&task.task_id))?;
    let from_aws = from_aws.as_ref();
    let mut all = Vec::new();
    for container in &task.containers {
        let pull = container.repository_credentials.as_ref();
        let pull = pull.and_then(|pull| pull.credentials_parameter.as_deref());
        if container.secrets.is_empty() && container.environment_files.is_empty() && pull.is_none()
        {
            continue;
        }
        let registry_credentials = match pull {
            Some(secret) => Some(credentials(
                secret,
                &value(secret, starting, from_aws, state, sealing).await?,
            )?),
            None => None,
        };
        let mut secrets = ContainerSecrets {
            container: container.name.clone().unwrap_or_default(),
            variables: variables(&TaskId::new(&task.task_id), container, state, sealing).await?,
            registry_credentials,
            files: BTreeMap::new(),
        };
        for secret in &container.secrets {
            let name = secret.name.clone().unwrap_or_default();
            let value_from = secret.value_from.as_deref().unwrap_or_default();
            let value = value(value_from, starting, from_aws, state, sealing).await?;
            // A name that starts with a slash is a file path, never a variable.
            if name.starts_with('/') {
                secrets.files.insert(name, value);
            } else {
                secrets.variables.insert(name, variable(value_from, value)?);
            }
        }
        if let Some(extensions) = &container.roadstead {
            expand_templates(&extensions.secret_templates, &mut secrets.variables)
                .map_err(Failure::Missing)?;
        }
        secrets
            .variables
            .retain(|name, _| !is_overridden(starting, container, name));
        all.push(secrets);
    }
    Ok(all)
}

/// A task's override replaces a sealed value, as it does any other ordinary variable.
fn is_overridden(task: Option<&Task>, container: &ContainerDefinition, variable: &str) -> bool {
    let overrides = task.iter().flat_map(|task| &task.overrides);
    let mut names = overrides
        .filter(|own| own.name == container.name())
        .flat_map(|own| &own.environment);

    let mut secrets = container
        .secrets
        .iter()
        .filter(|secret| secret.name() == variable);
    let mut templates = container
        .roadstead
        .iter()
        .flat_map(|own| own.secret_templates.get(variable));
    names.any(|(name, _)| name == variable)
        && (secrets.any(|secret| sealed_hash(secret.value_from()).is_some())
            || templates.any(|template| sealed::hashes(template).next().is_some()))
}

/// Returns the variables from a container's environment files. `environment` overrides the files, and earlier files
/// override later ones.
async fn variables(
    task: &TaskId,
    container: &ContainerDefinition,
    state: &ClusterState,
    sealing: &Sealing,
) -> Result<BTreeMap<String, String>, Failure> {
    let mut variables = BTreeMap::new();
    for file in container.environment_files.iter().rev() {
        let arn = file.value.as_deref().unwrap_or_default();
        variables.extend(parse(&environment_file(arn, state, sealing).await?));
    }
    let name = container.name.as_deref().unwrap_or_default();
    variables.retain(|variable, _| !names_variable(state, task, name, variable));
    Ok(variables)
}

fn variable(value_from: &str, value: Vec<u8>) -> Result<String, Failure> {
    let text = String::from_utf8(value).ok();
    text.filter(|text| !text.contains('\0')).ok_or_else(|| {
        Failure::Missing(format!(
            "the value of {value_from} is no text, so that no variable can have it; a file can"
        ))
    })
}

async fn value(
    value_from: &str,
    task: Option<&Task>,
    from_aws: Option<&aws::Values>,
    state: &ClusterState,
    sealing: &Sealing,
) -> Result<Vec<u8>, Failure> {
    if let Some(values) = from_aws {
        return values
            .get(value_from)
            .cloned()
            .ok_or_else(|| Failure::Missing(format!("AWS did not return {value_from}")));
    }
    let source = state.value_source(value_from);
    let source = source.map_err(|missing| {
        Failure::Missing(match missing_secret(state, value_from) {
            Some((cause, step)) => format!("{cause}. {step}"),
            None => missing.to_string(),
        })
    })?;
    let (value, name, json_key) = match source {
        Source::Parameter { name, value } => {
            let sealed_as = sealing::parameter(name);
            let value = sealing.open(&sealed_as, value).await?;
            (value, format!("parameter {name}"), None)
        }
        Source::Secret {
            secret,
            version,
            json_key,
        } => {
            // A reference with an ARN can choose its own version.
            let task = task.filter(|_| value_from == secret.name.as_str());
            let earlier = task.and_then(|task| variables::earlier_version(state, task, secret));
            let version = earlier.unwrap_or(version);
            let sealed_as = sealing::secret(&secret.name, &version.id);
            let value = sealing.open(&sealed_as, &version.value).await?;
            (value, format!("secret {}", secret.name), json_key)
        }
    };
    let Some(key) = json_key else {
        return Ok(value);
    };
    let member = member(&value, key).map(String::into_bytes);
    member.map_err(|what| Failure::Missing(format!("{name} {what}")))
}

/// Returns a field of a JSON object. Non-string values are returned as JSON text.
fn member(text: &[u8], key: &str) -> Result<String, String> {
    let object: BTreeMap<String, Value> = serde_json::from_slice(text)
        .map_err(|_| format!("is no JSON object, so that it has no key {key}"))?;
    match object.get(key) {
        Some(Value::String(text)) => Ok(text.clone()),
        Some(other) => Ok(number_text(text, key).unwrap_or_else(|| other.to_string())),
        // Do not list the existing keys, which are part of the secret.
        None => Err(format!("has no key {key}")),
    }
}

/// Returns a numeric field exactly as it is written. `serde_json` would round a long number, and turn `1.10` into `1.1`.
fn number_text(text: &[u8], key: &str) -> Option<String> {
    let json::Value::Members(fields) = json::parse(std::str::from_utf8(text).ok()?).ok()? else {
        return None;
    };
    match fields.into_iter().rfind(|(name, _)| name == key)? {
        (_, json::Value::Number(number)) => Some(number),
        _ => None,
    }
}

fn credentials(secret: &str, value: &[u8]) -> Result<RegistryCredentials, Failure> {
    #[derive(Deserialize)]
    struct Credentials {
        username: String,
        password: String,
    }
    let credentials: Credentials = serde_json::from_slice(value).map_err(|_| {
        Failure::Missing(format!(
            "the credentials in {secret} must be {{\"username\": \"…\", \"password\": \"…\"}}"
        ))
    })?;
    Ok(RegistryCredentials {
        username: credentials.username,
        password: credentials.password,
    })
}

async fn environment_file(
    arn: &str,
    state: &ClusterState,
    sealing: &Sealing,
) -> Result<String, Failure> {
    let found = object(arn).and_then(|object| Some((object, state.environment_files.get(object)?)));
    let Some((object, file)) = found else {
        return Err(Failure::Missing(format!(
            "there is no environment file {arn}; bring it with `ctl environment-file set {arn} FILE`"
        )));
    };
    let sealed_as = sealing::environment_file(object);
    Ok(sealing.open_text(&sealed_as, &file.content).await?)
}

/// Parses `VARIABLE=VALUE` lines like ecs-agent: the last duplicate wins, and malformed lines are ignored.
fn parse(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|line| line.split_once('='));
    let complete = pairs.filter(|(name, value)| !name.is_empty() && !value.is_empty());
    complete
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_a_json_object_is_named_by_its_key() {
        let text = br#"{"user": "app", "port": 5432, "tls": true}"#;
        assert_eq!(member(text, "user").unwrap(), "app");
        assert_eq!(member(text, "port").unwrap(), "5432");
        assert_eq!(member(text, "tls2").unwrap_err(), "has no key tls2");
        assert!(member(b"hunter2", "user").unwrap_err().contains("no JSON"));
    }

    #[test]
    fn an_environment_file_is_read_as_ecs_reads_it() {
        let read = parse("# A=0\nA=1\r\nB=x=\"y z\" #\n\nC=\n=D\nE\nA=2\n");
        let read: Vec<String> = read
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        assert_eq!(read, ["A=2", "B=x=\"y z\" #"]);
    }

    #[test]
    fn a_numeric_field_keeps_every_digit() {
        for number in ["1.10", "1e3", "123456789012345678901234567890"] {
            let text = format!("{{\"pin\": {number}}}");
            assert_eq!(member(text.as_bytes(), "pin").unwrap(), number);
        }
    }
}
