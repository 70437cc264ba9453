//! Redeploys the services that use a secret. A task reads its secrets only when it starts.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{ContainerDefinition, UpdateServiceRequest, ecs_rpc};

use crate::command::deploy::{service, task_definition};
use crate::rollout::{self, Watch};

pub(super) async fn run(connection: &Connection, name: &str, arn: &str) -> Result<(), Error> {
    let mut started = Vec::new();
    for service in service::all(connection)
        .await?
        .into_iter()
        .filter(|service| service.status() == "ACTIVE")
    {
        let definition = task_definition::describe(connection, service.task_definition())
            .await?
            .task_definition
            .unwrap_or_default();
        if definition
            .container_definitions
            .iter()
            .any(|container| uses(container, name, arn))
        {
            eprintln!("redeploying service {}", service.service_name());
            let request = UpdateServiceRequest {
                cluster: connection.cluster.clone(),
                service: service.service_name,
                force_new_deployment: Some(true),
                ..Default::default()
            };
            started.extend(
                connection
                    .call(ecs_rpc::UpdateService, &request)
                    .await?
                    .service,
            );
        }
    }
    if started.is_empty() {
        eprintln!("no service in this cluster uses secret {name}");
    }
    for service in &started {
        Box::pin(rollout::follow_first(connection, service, Watch::DEFAULT))
            .await
            .inspect_err(|_| {
                eprintln!("`ctl secret rollback {name}` restores the previous value");
            })?;
    }
    Ok(())
}

/// A reference is a name or an ARN with or without its random suffix, and can be followed by a JSON key and a version.
fn uses(container: &ContainerDefinition, name: &str, arn: &str) -> bool {
    fn name_in(reference: &str) -> Option<&str> {
        reference
            .split_once(":secret:")
            .map_or(reference, |(_, name)| name)
            .split(':')
            .next()
    }
    let options = container
        .log_configuration
        .iter()
        .flat_map(|log| &log.secret_options);
    container
        .secrets
        .iter()
        .chain(options)
        .any(|secret| [Some(name), name_in(arn)].contains(&name_in(secret.value_from())))
}
