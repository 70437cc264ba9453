//! `ctl service create`: from flags, or from a file that the flags override.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_base::output::Format;
use roadstead_client::proto::ecs::{
    CreateServiceRequest, CreateServiceResponse, LoadBalancer, ecs_rpc,
};

use super::configuration::Rollout;
use super::{find, safety};
use crate::command::deploy::placement;
use crate::command::deploy::task::run::size::Size;
use crate::command::deploy::task_definition::from_flags::{self, Edits};
use crate::command::lookup::name;
use crate::rollout::{self, Wait};
use crate::views;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct Create {
    /// Name of the new service.
    #[arg(required_unless_present = "file")]
    name: Option<String>,
    /// Read the service from a JSON or YAML file (`-` for standard input).
    ///
    /// The format is that of `aws ecs create-service --cli-input-json`. Flags override the file.
    #[arg(long)]
    file: Option<String>,
    /// Task definition to run, as a family with an optional revision, or an ARN.
    ///
    /// Without a revision, the service uses the family's newest active revision.
    /// With --image alone, `ctl` registers a task definition named after the service.
    #[arg(
        long,
        required_unless_present_any = ["file", "images"],
        value_name = "FAMILY[:REVISION]"
    )]
    task_definition: Option<String>,
    #[command(flatten)]
    edits: Edits,
    /// Port that the container listens on, with --image alone (repeatable).
    ///
    /// The port of --load-balancer is added automatically.
    #[arg(long = "port", value_name = "PORT", value_parser = container_port)]
    ports: Vec<u16>,
    #[command(flatten)]
    size: Size,
    /// Number of tasks to keep running [default: 1].
    #[arg(long, value_name = "COUNT")]
    desired_count: Option<i32>,
    /// Route a target group's traffic to a container port (repeatable).
    #[arg(long = "load-balancer", value_name = "TARGET_GROUP:CONTAINER:PORT")]
    load_balancers: Vec<String>,
    /// Allow `ctl exec`, `cp` and `port-forward` in its tasks. This is the default, unless --file turns it off.
    #[arg(long)]
    enable_execute_command: bool,
    #[command(flatten)]
    rollout: Rollout,
    #[command(flatten)]
    wait: Wait,
    #[command(flatten)]
    placement: placement::CreatePlacementArgs,
}

pub(super) async fn run(connection: &Connection, create: Create) -> Result<(), Error> {
    let watch = create.wait.watch()?;
    let file = match &create.file {
        Some(file) => input::read(file)?,
        None => CreateServiceRequest::default(),
    };
    let flags = create.rollout.clone();
    let (edits, ports, size) = (create.edits.clone(), create.ports.clone(), create.size);
    let mut request = overlaid(file, create, connection.cluster.clone())?;
    if let Some(changed) = flags
        .load_balancers(connection, &request.load_balancers)
        .await?
    {
        request.load_balancers = changed;
    }
    for load_balancer in &mut request.load_balancers {
        let named = load_balancer
            .target_group_arn
            .as_deref()
            .unwrap_or_default();
        load_balancer.target_group_arn = Some(name::target_group(connection, named).await?);
    }
    let mut transaction = Transaction::default();
    request.task_definition =
        definition(connection, &mut transaction, &request, &edits, ports, size).await?;
    roadstead_project::defaults::add_safety(&mut request);
    let response = transaction
        .commit_with(connection, ecs_rpc::CreateService, &request)
        .await?;
    safety::print_warnings(response.service.as_ref());
    let show = |response: &CreateServiceResponse| {
        connection.show(response, |response| {
            views::service::services(response.service.as_slice())
        })
    };
    let (Some(service), Some(watch)) = (&response.service, watch) else {
        return show(&response);
    };
    // A repeated command can find the rollout finished, and then its events are history.
    if matches!(service.deployments.as_slice(), [only] if only.rollout_state() == "COMPLETED") {
        return show(&response);
    }
    // The file may name the cluster.
    let connection = &connection.to_cluster(request.cluster.clone());
    let outcome = rollout::follow_first(connection, service, watch).await;
    if connection.format == Format::Json {
        // Use the AWS CLI's `create-service` format, but with the service's current state.
        let name = service.service_name.as_deref().unwrap_or_default();
        let service = find(connection, name).await.ok();
        show(&CreateServiceResponse {
            service: service.or(response.service),
        })?;
    }
    outcome
}

/// Returns the task definition to run, and first registers it if the flags describe a new one.
async fn definition(
    connection: &Connection,
    transaction: &mut Transaction,
    request: &CreateServiceRequest,
    edits: &Edits,
    mut ports: Vec<u16>,
    size: Size,
) -> Result<Option<String>, Error> {
    let is_new = request.task_definition.is_none() && !edits.images.is_empty();
    if !is_new && (!ports.is_empty() || size != Size::default()) {
        let why = "--port, --cpu and --memory need --image without a task definition; set them in the task definition instead";
        return Err(Error::InvalidInput(why.to_owned()));
    }
    if edits.is_empty() {
        return Ok(request.task_definition.clone());
    }
    let name = request.service_name();
    let cluster = connection.to_cluster(request.cluster.clone());
    if find(&cluster, name)
        .await
        .is_ok_and(|service| service.status() == "ACTIVE")
    {
        return Err(Error::InvalidInput(format!(
            "service {name} already exists; change it with `ctl service update {name}`"
        )));
    }
    let definition = if is_new {
        let balanced = request.load_balancers.iter();
        if let Some(other) = balanced
            .clone()
            .find(|balancer| balancer.container_name() != name)
        {
            return Err(Error::InvalidInput(format!(
                "--load-balancer names container {}, but with --image the container is named after the service: {name}",
                other.container_name()
            )));
        }
        ports.extend(balanced.filter_map(|balancer| u16::try_from(balancer.container_port()).ok()));
        ports.sort_unstable();
        ports.dedup();
        edits.create(connection, name, &ports, size).await?
    } else {
        edits.copy(connection, request.task_definition()).await?
    };
    from_flags::register_once(connection, transaction, definition)
        .await
        .map(Some)
}

/// Overrides the file with the flags. The file's cluster applies only if no flag, environment variable or context sets
/// one.
fn overlaid(
    file: CreateServiceRequest,
    flags: Create,
    cluster: Option<String>,
) -> Result<CreateServiceRequest, Error> {
    let file = flags.placement.over(file);
    let load_balancers = if flags.load_balancers.is_empty() {
        file.load_balancers
    } else {
        flags
            .load_balancers
            .iter()
            .map(|text| load_balancer(text))
            .collect::<Result<_, _>>()?
    };
    Ok(CreateServiceRequest {
        cluster: cluster.or(file.cluster),
        service_name: flags.name.or(file.service_name),
        enable_execute_command: flags
            .enable_execute_command
            .then_some(true)
            .or(file.enable_execute_command),
        task_definition: flags.task_definition.or(file.task_definition),
        load_balancers,
        desired_count: flags.desired_count.or(file.desired_count),
        deployment_configuration: flags.rollout.over(file.deployment_configuration),
        health_check_grace_period_seconds: flags
            .rollout
            .health_check_grace_period
            .or(file.health_check_grace_period_seconds),
        ..file
    })
}

fn container_port(text: &str) -> Result<u16, &'static str> {
    let port = text.parse().ok().filter(|port| *port > 0);
    port.ok_or("expected the container's port, from 1 to 65535; publish it with --load-balancer or `ctl service expose`")
}

/// Reads `TARGET_GROUP:CONTAINER:PORT`; the target group may be an ARN, which has colons of its own.
fn load_balancer(text: &str) -> Result<LoadBalancer, Error> {
    let mut parts = text.rsplitn(3, ':');
    let port = parts.next().and_then(|port| port.parse::<i32>().ok());
    let (Some(port), Some(container), Some(target_group)) = (port, parts.next(), parts.next())
    else {
        return Err(Error::InvalidInput(format!(
            "load balancer `{text}` is not of the form TARGET_GROUP:CONTAINER:PORT"
        )));
    };
    Ok(LoadBalancer {
        target_group_arn: Some(target_group.to_owned()),
        container_name: Some(container.to_owned()),
        container_port: Some(port),
        advanced_configuration: None,
    })
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::DeploymentConfiguration;

    use super::*;

    #[test]
    fn a_load_balancer_may_be_named_by_an_arn_with_colons() {
        let arn = "arn:aws:elasticloadbalancing:r:1:targetgroup/web/1";
        let parsed = load_balancer(&format!("{arn}:app:80")).unwrap();
        assert_eq!(parsed.target_group_arn.as_deref(), Some(arn));
        assert_eq!(parsed.container_name.as_deref(), Some("app"));
        assert_eq!(parsed.container_port, Some(80));
    }

    #[test]
    fn an_incomplete_load_balancer_is_refused() {
        for text in ["web", "web:app", "web:app:http"] {
            let error = load_balancer(text).unwrap_err();
            assert!(error.to_string().contains(text), "{error}");
        }
    }

    #[test]
    fn flags_override_the_file_key_by_key() {
        let file = CreateServiceRequest {
            service_name: Some("from-file".into()),
            desired_count: Some(2),
            deployment_configuration: Some(DeploymentConfiguration {
                maximum_percent: Some(150),
                minimum_healthy_percent: Some(50),
                ..DeploymentConfiguration::default()
            }),
            ..CreateServiceRequest::default()
        };
        let mut flags = Create {
            desired_count: Some(4),
            ..Create::default()
        };
        flags.rollout.maximum_percent = Some(120);
        let request = overlaid(file, flags, Some("prod".into())).unwrap();
        assert_eq!(request.service_name.as_deref(), Some("from-file"));
        assert_eq!(request.cluster.as_deref(), Some("prod"));
        assert_eq!(request.desired_count, Some(4));
        let configuration = request.deployment_configuration.unwrap();
        assert_eq!(configuration.maximum_percent, Some(120));
        assert_eq!(configuration.minimum_healthy_percent, Some(50));
    }
}
