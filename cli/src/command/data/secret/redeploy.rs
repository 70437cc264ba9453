//! Redeploys the services that use a secret. A task reads its secrets only when it starts.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{ContainerDefinition, Service, UpdateServiceRequest, ecs_rpc};
use roadstead_client::proto::rpc::{Message, Unary};
use roadstead_core::arn::secret_suffix;

use crate::command::deploy::{service, task_definition};
use crate::rollout::{self, Watch};

/// Returns an update for each service that uses the secret, which need not exist yet.
pub(super) async fn updates(
    connection: &Connection,
    secret: &str,
) -> Result<Vec<UpdateServiceRequest>, Error> {
    let mut updates = Vec::new();
    for service in service::all(connection)
        .await?
        .into_iter()
        .filter(|service| service.status() == "ACTIVE")
    {
        let definition = task_definition::get(connection, service.task_definition()).await?;
        if definition
            .container_definitions
            .iter()
            .any(|container| uses(container, secret))
        {
            updates.push(UpdateServiceRequest {
                cluster: connection.cluster.clone(),
                service: service.service_name,
                force_new_deployment: Some(true),
                keep_images: Some(true),
                ..Default::default()
            });
        }
    }
    Ok(updates)
}

/// Writes the secret and the updates together, so that no service is left with the old value.
pub(super) async fn write<Req: Message + Default, Resp: Message + Default>(
    connection: &Connection,
    method: Unary<Req, Resp>,
    request: &Req,
    updates: &[UpdateServiceRequest],
) -> Result<(Resp, Vec<Service>), Error> {
    let mut transaction = Transaction::default();
    transaction.add(&method, request);
    for update in updates {
        transaction.add(&ecs_rpc::UpdateService, update);
    }

    let (responses, mut services) = (transaction.commit(connection).await?, Vec::new());
    for response in &responses[1..] {
        services.extend(ecs_rpc::UpdateService.decode_response(response)?.service);
    }
    Ok((method.decode_response(&responses[0])?, services))
}

pub(super) async fn follow(
    connection: &Connection,
    name: &str,
    started: &[Service],
) -> Result<(), Error> {
    for service in started {
        eprintln!("redeploying service {}", service.service_name());
    }
    if started.is_empty() {
        eprintln!("no service in this cluster uses secret {name}");
    }
    for service in started {
        Box::pin(rollout::follow_first(connection, service, Watch::ROTATION))
            .await
            .inspect_err(|_| {
                eprintln!("`ctl secret rollback {name} --redeploy` restores the previous value");
            })?;
    }
    Ok(())
}

/// A reference is a name or an ARN with or without its random suffix, and can be followed by a JSON key and a version.
fn name_in(reference: &str) -> &str {
    let rest = reference
        .split_once(":secret:")
        .map_or(reference, |(_, name)| name);
    let name = rest.split(':').next().unwrap_or(rest);
    match name.rsplit_once('-') {
        Some((name, suffix)) if secret_suffix(name) == suffix => name,
        Some(_) | None => name,
    }
}

fn uses(container: &ContainerDefinition, name: &str) -> bool {
    let options = container
        .log_configuration
        .iter()
        .flat_map(|log| &log.secret_options);
    container
        .secrets
        .iter()
        .chain(options)
        .any(|secret| name_in(secret.value_from()) == name_in(name))
}
