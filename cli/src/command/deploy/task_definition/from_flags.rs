//! Task definitions from `--image`, `--env` and related flags, for commands that are not given a file.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_client::proto::console::console_rpc;
use roadstead_client::proto::ecs::{
    ContainerDefinition, DescribeTaskDefinitionResponse, PortMapping,
    RegisterTaskDefinitionRequest, Tag, ecs_rpc,
};
use roadstead_project::variables::sealed;

use crate::command::deploy::service::revision;
use crate::command::deploy::task::run::size::Size;
use crate::command::deploy::task::run::{only_essential, variable};

/// MiB. The same as for a Compose service without a memory setting.
const MEMORY_RESERVATION: i32 = 64;
/// Marks the families that `--image` may replace.
const TAG: (&str, &str) = ("created-by", "ctl");

/// Changes to the containers of a task definition.
#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct Edits {
    /// Image to run (repeatable).
    ///
    /// Registers a new task definition revision. If it has several containers, use CONTAINER=IMAGE.
    #[arg(long = "image", value_name = "[CONTAINER=]IMAGE")]
    pub(crate) images: Vec<String>,
    /// Set an environment variable (repeatable).
    ///
    /// Registers a new task definition revision. Without a value, the variable is copied from your environment.
    #[arg(long = "env", short, value_name = "NAME[=VALUE]")]
    pub(crate) environment: Vec<String>,
    /// Remove an environment variable (repeatable).
    #[arg(long = "unset-env", value_name = "NAME")]
    pub(crate) unset: Vec<String>,
    /// Container that --env and --unset-env apply to.
    ///
    /// Optional if the task has only one essential container.
    #[arg(long)]
    pub(crate) container: Option<String>,
}

impl Edits {
    pub(crate) fn is_empty(&self) -> bool {
        self.images.is_empty()
            && self.environment.is_empty()
            && self.unset.is_empty()
            && self.container.is_none()
    }

    /// Returns the request for a changed copy of a registered revision.
    ///
    /// # Errors
    /// Fails if the revision does not exist, or a flag does not match its containers.
    pub(crate) async fn copy(
        &self,
        connection: &Connection,
        from: &str,
    ) -> Result<RegisterTaskDefinitionRequest, Error> {
        let current = super::describe(connection, from).await?;
        self.apply(revision::copy(current))
    }

    /// Returns the request for a new definition whose family and only container are called `name`.
    ///
    /// # Errors
    /// Fails if the family exists and was registered in another way, because others may run its newest revision.
    pub(crate) async fn create(
        &self,
        connection: &Connection,
        name: &str,
        ports: &[u16],
        size: Size,
    ) -> Result<RegisterTaskDefinitionRequest, Error> {
        check_family(connection, name).await?;
        let mapping = |port: &u16| PortMapping {
            container_port: Some((*port).into()),
            ..PortMapping::default()
        };
        let container = ContainerDefinition {
            name: Some(name.to_owned()),
            cpu: size.cpu,
            memory: size.memory,
            memory_reservation: size.memory.is_none().then_some(MEMORY_RESERVATION),
            port_mappings: ports.iter().map(mapping).collect(),
            ..ContainerDefinition::default()
        };
        self.apply(RegisterTaskDefinitionRequest {
            family: Some(name.to_owned()),
            container_definitions: vec![container],
            tags: vec![tag()],
            ..RegisterTaskDefinitionRequest::default()
        })
    }

    /// Returns the request for a changed copy in the family `run-FAMILY`, so that the original's newest revision stays the same.
    ///
    /// # Errors
    /// As for [`Self::copy`] and [`Self::create`].
    pub(crate) async fn one_off_copy(
        &self,
        connection: &Connection,
        from: &str,
    ) -> Result<RegisterTaskDefinitionRequest, Error> {
        let mut copy = self.copy(connection, from).await?;
        let family = one_off_family(copy.family());
        check_family(connection, &family).await?;
        copy.family = Some(family);
        copy.tags.retain(|existing| existing.key != tag().key);
        copy.tags.push(tag());
        Ok(copy)
    }

    fn apply(
        &self,
        mut request: RegisterTaskDefinitionRequest,
    ) -> Result<RegisterTaskDefinitionRequest, Error> {
        let containers = &mut request.container_definitions;
        super::image::set(containers, &self.images)?;
        if self.environment.is_empty() && self.unset.is_empty() {
            if self.container.is_some() {
                let why = "--container applies only to --env and --unset-env; to change one container's image, use --image CONTAINER=IMAGE";
                return Err(Error::InvalidInput(why.to_owned()));
            }
            return Ok(request);
        }
        let name = only_essential(containers, self.container.as_deref())?.to_owned();
        for container in containers
            .iter_mut()
            .filter(|container| container.name() == name)
        {
            self.change_environment(container)?;
        }
        Ok(request)
    }

    fn change_environment(&self, container: &mut ContainerDefinition) -> Result<(), Error> {
        for name in &self.unset {
            if !sealed::remove_variable(container, name) {
                return Err(Error::InvalidInput(format!(
                    "--unset-env: container {} does not set {name} in its `environment`",
                    container.name()
                )));
            }
        }
        for text in &self.environment {
            let variable = variable(text, |name| std::env::var(name).ok())?;
            sealed::remove_variable(container, variable.name());
            if container
                .secrets
                .iter()
                .any(|secret| secret.name == variable.name)
            {
                return Err(Error::InvalidInput(format!(
                    "--env: {} comes from a secret, which would override this value; change the secret instead",
                    variable.name()
                )));
            }
            container.environment.push(variable);
        }
        Ok(())
    }
}

fn tag() -> Tag {
    Tag {
        key: Some(TAG.0.to_owned()),
        value: Some(TAG.1.to_owned()),
    }
}

/// Rejects a family that was not created from flags.
async fn check_family(connection: &Connection, name: &str) -> Result<(), Error> {
    match super::describe(connection, name).await {
        Ok(existing) if !existing.tags.contains(&tag()) => Err(Error::InvalidInput(format!(
            "task definition {name} already exists; add `--task-definition {name}` to run a copy of it with this image"
        ))),
        Err(Error::Rejected { exception, .. }) if exception == "ClientException" => Ok(()),
        described => described.map(drop),
    }
}

/// Returns the ARN of the family's newest revision if it equals the request, and otherwise registers a new one.
///
/// # Errors
/// Fails if a revision cannot be compared.
pub(crate) async fn register_once(
    connection: &Connection,
    transaction: &mut Transaction,
    request: RegisterTaskDefinitionRequest,
) -> Result<String, Error> {
    // The preview fills in the defaults that a registered revision has. If either call fails, registering reports why.
    let preview = connection
        .call(console_rpc::PreviewTaskDefinition, &request)
        .await;
    if let (Ok(preview), Ok(newest)) =
        (preview, super::describe(connection, request.family()).await)
    {
        let arn = newest
            .task_definition
            .as_ref()
            .and_then(|definition| definition.task_definition_arn.clone());
        let previewed = DescribeTaskDefinitionResponse {
            task_definition: preview.task_definition,
            tags: request.tags.clone(),
        };
        if revision::copy(previewed) == revision::copy(newest)
            && let Some(arn) = arn
        {
            return Ok(arn);
        }
    }
    Ok(register(transaction, &request))
}

/// Adds the registration to a transaction, and returns the name by which its later calls find the revision.
pub(crate) fn register(
    transaction: &mut Transaction,
    request: &RegisterTaskDefinitionRequest,
) -> String {
    transaction.add(&ecs_rpc::RegisterTaskDefinition, request);
    request.family().to_owned()
}

/// Returns the family for one-off tasks of an image: `run-alpine` for `docker.io/library/alpine:3`.
pub(crate) fn one_off_family(image: &str) -> String {
    let repository = image.split('@').next().unwrap_or(image);
    let last = repository.rsplit('/').next().unwrap_or(repository);
    let name = last.split(':').next().unwrap_or(last);
    format!("run-{}", name.replace('.', "-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(set: &[&str], unset: &[&str]) -> Result<Vec<String>, String> {
        let request = serde_json::json!({"containerDefinitions": [
            {"name": "log", "essential": false},
            {"name": "app", "environment": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}],
             "secrets": [{"name": "TOKEN", "valueFrom": "token"}]},
        ]});
        let edits = Edits {
            environment: set.iter().map(ToString::to_string).collect(),
            unset: unset.iter().map(ToString::to_string).collect(),
            ..Edits::default()
        };
        let request = edits.apply(serde_json::from_value(request).unwrap());
        let containers = request
            .map_err(|error| error.to_string())?
            .container_definitions;
        assert!(containers[0].environment.is_empty());
        let variables = containers[1].environment.iter();
        Ok(variables
            .map(|variable| format!("{}={}", variable.name(), variable.value()))
            .collect())
    }

    #[test]
    fn variables_of_the_essential_container_are_set_and_removed() {
        assert_eq!(
            edited(&["A=x=y", "C="], &[]).unwrap(),
            ["B=2", "A=x=y", "C="]
        );
        assert_eq!(edited(&[], &["A"]).unwrap(), ["B=2"]);
    }

    #[test]
    fn a_change_that_would_have_no_effect_is_rejected() {
        assert!(
            edited(&["TOKEN=1"], &[])
                .unwrap_err()
                .contains("comes from a secret")
        );
        assert!(edited(&[], &["C"]).unwrap_err().contains("does not set C"));
    }

    #[test]
    fn a_one_off_family_is_named_after_the_repository() {
        assert_eq!(one_off_family("alpine"), "run-alpine");
        assert_eq!(
            one_off_family("registry:5000/team/my.app:3@sha256:00"),
            "run-my-app"
        );
    }
}
