//! Reads a task's secrets and parameters from real AWS, as its execution role.
//!
//! AWS can take longer than an agent's session may wait, so the fetch runs in the background and the session asks again.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use roadstead_aws::Client;
use roadstead_aws::api::{SECRETS, SSM};
use roadstead_core::ClusterState;
use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

use super::{Failure, member};
use crate::access::aws_roles::AwsRoles;

const MAX_CONCURRENT_TASKS: usize = 16;
/// The limit of `GetParameters`.
const MAX_PARAMETERS_PER_CALL: usize = 10;
const TIMEOUT: Duration = Duration::from_mins(1);
/// How long a result stays in memory for the session to collect.
const RETENTION: Duration = Duration::from_mins(1);

/// By `valueFrom`.
pub(super) type Values = BTreeMap<String, Vec<u8>>;
/// `None` while the fetch is running.
type Progress = Option<Result<Values, String>>;

pub(super) struct Fetcher {
    roles: Arc<AwsRoles>,
    tasks: Mutex<BTreeMap<TaskId, Progress>>,
    permits: Semaphore,
}

impl fmt::Debug for Fetcher {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Fetcher").finish_non_exhaustive()
    }
}

struct Request {
    task: Arc<Task>,
    role: String,
    references: BTreeSet<String>,
}

impl Request {
    /// Returns `None` if the task reads nothing from AWS.
    fn for_task(state: &ClusterState, id: &TaskId) -> Option<Self> {
        let task = state
            .settings
            .aws
            .reads_secrets
            .then(|| state.tasks.get(id))??;
        let definition = &state.task_definitions.get(&task.task_definition)?.content;
        let role = task
            .settings
            .execution_role_arn
            .as_ref()
            .or(definition.execution_role_arn.as_ref())?;
        let references = BTreeSet::from_iter(
            definition
                .containers
                .iter()
                .flat_map(|container| container.secret_references().map(str::to_owned)),
        );
        (state.is_aws_role(role) && !references.is_empty()).then(|| Self {
            task: Arc::clone(task),
            role: role.clone(),
            references,
        })
    }
}

impl Fetcher {
    pub(super) fn new(roles: &Arc<AwsRoles>) -> Self {
        Self {
            roles: Arc::clone(roles),
            tasks: Mutex::default(),
            permits: Semaphore::new(MAX_CONCURRENT_TASKS),
        }
    }

    /// Returns the values of a task, or `None` if its secrets are not in AWS. The first call starts the fetch.
    pub(super) fn values(
        self: &Arc<Self>,
        state: &Arc<ClusterState>,
        task: &TaskId,
    ) -> Result<Option<Values>, Failure> {
        let Some(request) = Request::for_task(state, task) else {
            return Ok(None);
        };
        let mut tasks = self.tasks.lock();
        let progress = tasks.entry(task.clone()).or_insert_with(|| {
            roadstead_client::spawn(Arc::clone(self).run(Arc::clone(state), request));
            None
        });
        progress
            .clone()
            .ok_or(Failure::Fetching)?
            .map(Some)
            .map_err(Failure::Missing)
    }

    async fn run(self: Arc<Self>, state: Arc<ClusterState>, request: Request) {
        let result = timeout(TIMEOUT, Box::pin(self.fetch(state, &request))).await;
        let result = result.unwrap_or_else(|_| {
            Err(format!(
                "AWS did not respond within {} s",
                TIMEOUT.as_secs()
            ))
        });
        self.tasks
            .lock()
            .insert(request.task.id.clone(), Some(result));
        sleep(RETENTION).await;
        self.tasks.lock().remove(&request.task.id);
    }

    async fn fetch(&self, state: Arc<ClusterState>, request: &Request) -> Result<Values, String> {
        let _permit = self.permits.acquire().await;
        let client = self
            .roles
            .client(&state, &request.task, &request.role)
            .await;
        let client = client
            .map_err(|error| format!("cannot assume execution role {}: {error}", request.role))?;
        let mut responses = read_parameters(&client, &request.references).await?;
        let mut values = Values::new();
        for text in &request.references {
            let (source, json_key) =
                parse(text).ok_or_else(|| format!("{text} is not a secret or a parameter"))?;
            // Several keys of one secret must come from the same version.
            let value = match responses.remove(&source) {
                Some(value) => value,
                None => read(&client, source)
                    .await
                    .map_err(|error| format!("cannot read {text} from AWS: {error}"))?,
            };
            let selected = match json_key {
                Some(key) => member(&value, key)
                    .map_err(|problem| format!("secret {text} {problem}"))?
                    .into_bytes(),
                None => value.clone(),
            };
            values.insert(text.clone(), selected);
            responses.insert(source, value);
        }
        Ok(values)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source<'a> {
    Parameter(&'a str),
    Secret {
        arn: &'a str,
        stage: Option<&'a str>,
        version: Option<&'a str>,
    },
}

/// Splits a `valueFrom` into its source and its JSON key. As in ECS, a plain name is a parameter.
fn parse(text: &str) -> Option<(Source<'_>, Option<&str>)> {
    const ARN_PARTS: usize = 7;
    match Vec::from_iter(text.split(':'))[..] {
        [
            "arn",
            _,
            "secretsmanager",
            _,
            _,
            "secret",
            _,
            ref options @ ..,
        ] if options.len() <= 3 => {
            let end = text
                .match_indices(':')
                .nth(ARN_PARTS - 1)
                .map_or(text.len(), |(index, _)| index);
            let [json_key, stage, version] = [0, 1, 2].map(|index| {
                options
                    .get(index)
                    .copied()
                    .filter(|part: &&str| !part.is_empty())
            });
            Some((
                Source::Secret {
                    arn: &text[..end],
                    stage,
                    version,
                },
                json_key,
            ))
        }
        ["arn", _, "ssm", ..] | [_] | [_, _] => Some((Source::Parameter(text), None)),
        _ => None,
    }
}

/// Groups the parameters by region and account. Omits those with a version or label, which can share their name with another.
fn batches(references: &BTreeSet<String>) -> Vec<Vec<&str>> {
    let names = references.iter().map(String::as_str);
    let names = Vec::from_iter(names.filter(|name| {
        matches!(name.matches(':').count(), 0 | 5)
            && matches!(parse(name), Some((Source::Parameter(_), _)))
    }));
    names
        .chunk_by(|left, right| left.rsplit(':').skip(1).eq(right.rsplit(':').skip(1)))
        .flat_map(|group| group.chunks(MAX_PARAMETERS_PER_CALL).map(<[_]>::to_vec))
        .collect()
}

/// Reads parameters in batches, because SSM limits the rate of calls. The caller reads the remaining references one by one.
async fn read_parameters<'a>(
    client: &Client,
    references: &'a BTreeSet<String>,
) -> Result<BTreeMap<Source<'a>, Vec<u8>>, String> {
    let mut values = BTreeMap::new();
    for names in batches(references) {
        let input = json!({"Names": names, "WithDecryption": true});
        let client = client.for_resource(names[0]);
        let response = client.call(SSM, "GetParameters", &input).await;
        let response =
            response.map_err(|error| format!("cannot read parameters from AWS: {error}"))?;
        for found in response["Parameters"].as_array().into_iter().flatten() {
            let is_found = |name: &&str| found["Name"] == *name || found["ARN"] == *name;
            let name = names.iter().copied().find(is_found).map(Source::Parameter);
            values.extend(name.zip(found["Value"].as_str().map(Vec::from)));
        }
    }
    Ok(values)
}

async fn read(client: &Client, source: Source<'_>) -> Result<Vec<u8>, roadstead_aws::Error> {
    let bytes = |value: &Value| value.as_str().map(|text| text.as_bytes().to_vec());
    let value = match source {
        // Execution roles allow GetParameters, not GetParameter.
        Source::Parameter(name) => {
            let input = json!({"Names": [name], "WithDecryption": true});
            bytes(
                &client
                    .for_resource(name)
                    .call(SSM, "GetParameters", &input)
                    .await?["Parameters"][0]["Value"],
            )
        }
        Source::Secret {
            arn,
            stage,
            version,
        } => {
            let fields = [
                ("SecretId", Some(arn)),
                ("VersionStage", stage),
                ("VersionId", version),
            ];
            let input = Value::from_iter(
                fields
                    .into_iter()
                    .filter_map(|(name, value)| Some((name, value?))),
            );
            let response = client
                .for_resource(arn)
                .call(SECRETS, "GetSecretValue", &input)
                .await?;
            bytes(&response["SecretString"])
                .or_else(|| STANDARD.decode(response["SecretBinary"].as_str()?).ok())
        }
    };
    value.ok_or_else(|| roadstead_aws::Error::Invalid("it does not exist".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_split_as_in_ecs() {
        let arn = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:db-AbCdEf";
        let secret = |stage, version| Source::Secret {
            arn,
            stage,
            version,
        };
        assert_eq!(parse(arn), Some((secret(None, None), None)));
        assert_eq!(
            parse(&format!("{arn}:user::")),
            Some((secret(None, None), Some("user")))
        );
        assert_eq!(
            parse(&format!("{arn}::AWSPREVIOUS:7")),
            Some((secret(Some("AWSPREVIOUS"), Some("7")), None))
        );
        for name in [
            "/app/url",
            "url:3",
            "arn:aws:ssm:eu-west-1:123456789012:parameter/app/url",
        ] {
            assert_eq!(parse(name), Some((Source::Parameter(name), None)));
        }
        assert_eq!(parse(&format!("{arn}::::")), None);
        assert_eq!(parse("arn:aws:s3:::bucket/key"), None);
    }

    #[test]
    fn a_batch_has_up_to_ten_parameters_of_one_region_and_account() {
        let others = [
            "/app/1:3",
            "arn:aws:secretsmanager:eu-west-1:1:secret:db",
            "arn:aws:ssm:eu-west-1:1:parameter/a",
            "arn:aws:ssm:eu-west-1:1:parameter/a:live",
            "arn:aws:ssm:eu-west-1:1:parameter/b",
            "arn:aws:ssm:eu-west-1:2:parameter/a",
            "arn:aws:ssm:us-east-1:2:parameter/a",
        ];
        let names = (0..13).map(|number| format!("/app/{number}"));
        let references = names.chain(others.map(str::to_owned)).collect();
        let sizes = Vec::from_iter(batches(&references).iter().map(Vec::len));
        assert_eq!(sizes, [10, 3, 2, 1, 1]);
    }
}
