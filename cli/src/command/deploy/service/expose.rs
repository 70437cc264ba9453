//! `ctl service expose`: publishes a service over HTTPS. Each step creates only missing resources, so the command is
//! idempotent.

mod front;
mod undo;

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{LoadBalancer, Service, UpdateServiceRequest, ecs_rpc};
use roadstead_client::proto::elb::{CreateTargetGroupRequest, elb_rpc};
use roadstead_project::site;
use serde_json::json;

use crate::command::deploy::task_definition;
use crate::command::route::certificate::{self, order};
use crate::rollout::{self, Follow};
use front::Front;
use undo::Created;

#[derive(Debug, clap::Args)]
pub(crate) struct Expose {
    /// Name or ARN of the service.
    service: String,
    /// Hostname to serve, such as shop.example.
    ///
    /// Its DNS records must point to your load balancers.
    #[arg(long, value_name = "NAME")]
    host: String,
    /// Container port that receives the requests; required if there are several.
    #[arg(long, value_name = "PORT")]
    container_port: Option<i32>,
    /// Name for the target group, if one is created [default: CLUSTER-SERVICE-PORT].
    #[arg(long, value_name = "NAME")]
    target_group: Option<String>,
    /// Health check path for a new target group [default: `/`, and any status below 500].
    #[arg(long, value_name = "PATH")]
    health_check_path: Option<String>,
    /// Load balancer for new listeners; created if it does not exist.
    #[arg(long, value_name = "NAME", default_value = "public")]
    load_balancer: String,
    /// Port of the HTTPS listener.
    #[arg(long, value_name = "PORT", default_value_t = 443)]
    https_port: u16,
    /// Port of the HTTP listener, which redirects to HTTPS.
    #[arg(long, value_name = "PORT", default_value_t = 80)]
    http_port: u16,
    #[command(flatten)]
    follow: Follow,
}

pub(super) async fn run(connection: &Connection, expose: &Expose) -> Result<(), Error> {
    let watch = expose.follow.watch()?;
    let host = expose.host.trim_end_matches('.').to_ascii_lowercase();
    let service = super::find(connection, &expose.service).await?;
    let mut target = target(connection, &service, expose.container_port).await?;
    let front = Front {
        connection,
        load_balancer: &expose.load_balancer,
        host: &host,
    };

    let group = group_request(expose, &service, target.container_port());
    let new_group = target.target_group_arn.is_none().then_some(&group);
    let destination = target.target_group_arn.as_deref().or(group.name.as_deref());
    front.check(expose.http_port, None).await?;
    front.check(expose.https_port, destination).await?;
    check_writes(&front, expose, &service, new_group).await?;

    let mut created = Vec::new();
    let opened = async {
        let certificate = certificate_for(connection, &host, &mut created).await?;
        let http = front.listener(expose.http_port, None, &mut created).await?;
        let https = front.listener(expose.https_port, Some(&certificate), &mut created);
        Ok::<_, Error>((http, https.await?, certificate))
    };
    let (http, https, certificate) = match opened.await {
        Ok(opened) => opened,
        Err(error) => {
            undo::delete(connection, &created).await;
            return Err(error);
        }
    };
    eprintln!("waiting for the certificate of {host}");
    order::until_issued(connection, &certificate, None).await?;

    // Another client may have taken the host name during the wait.
    front.check(expose.https_port, destination).await?;

    let is_new = target.target_group_arn.is_none();
    if is_new {
        let mut response = connection.call(elb_rpc::CreateTargetGroup, &group).await?;
        target.target_group_arn = response
            .target_groups
            .pop()
            .and_then(|group| group.target_group_arn);
    }
    let forward = site::ports::forward(target.target_group_arn());
    front.add_rule(&https, forward).await?;
    if is_new {
        let after = attach(connection, &service, target).await?;
        if let Some(watch) = watch {
            rollout::follow_first(connection, &after, watch).await?;
        }
    }
    // Last, so that a site which HTTP serves now stays up if a step fails.
    let redirect = site::redirect(None, expose.https_port.into());
    front.add_rule(&http, redirect).await?;
    let url = match expose.https_port {
        443 => format!("https://{host}/"),
        port => format!("https://{host}:{port}/"),
    };
    connection.show(&json!({"url": url, "certificateArn": certificate}), |_| {
        url.clone()
    })
}

/// The command waits for a certificate and a rollout, so it cannot be one transaction. A dry run finds mistakes before the first write.
async fn check_writes(
    front: &Front<'_>,
    expose: &Expose,
    service: &Service,
    new_group: Option<&CreateTargetGroupRequest>,
) -> Result<(), Error> {
    let connection = front.connection;
    if expose.http_port == expose.https_port {
        let message = "--http-port and --https-port must differ";
        return Err(Error::InvalidInput(message.to_owned()));
    }

    let mut transaction = Transaction::default();
    if let Some(group) = new_group {
        transaction.add(&elb_rpc::CreateTargetGroup, group);
        transaction.dry_run(connection).await.inspect_err(|_| {
            eprintln!("no target group was made; --target-group gives it another name");
        })?;

        let update = UpdateServiceRequest {
            cluster: connection.cluster.clone(),
            service: service.service_name.clone(),
            ..UpdateServiceRequest::default()
        };
        transaction.add(&ecs_rpc::UpdateService, &update);
    }

    for port in [expose.http_port, expose.https_port] {
        if front.find(port).await?.is_none()
            && let Some(request) = front.new_load_balancer().await?
        {
            transaction.add(&elb_rpc::CreateLoadBalancer, &request);
            break;
        }
    }
    if !transaction.is_empty() {
        transaction.dry_run(connection).await?;
    }
    Ok(())
}

/// Returns the selected container and port, with their target group if they have one.
async fn target(
    connection: &Connection,
    service: &Service,
    port: Option<i32>,
) -> Result<LoadBalancer, Error> {
    let is_meant = |balancer: &LoadBalancer| port.is_none() || balancer.container_port == port;
    let mut found: Vec<_> = service
        .load_balancers
        .iter()
        .filter(|balancer| is_meant(balancer))
        .cloned()
        .collect();
    if found.is_empty() {
        let definition = task_definition::get(connection, service.task_definition()).await?;
        for container in definition.container_definitions {
            let ports = container
                .port_mappings
                .iter()
                .filter(|mapping| mapping.protocol() != "udp");
            let targets = ports.map(|mapping| LoadBalancer {
                container_name: container.name.clone(),
                container_port: mapping.container_port,
                ..LoadBalancer::default()
            });
            found.extend(targets.filter(is_meant));
        }
    }
    let name = service.service_name();
    match found.as_slice() {
        [first, others @ ..] if others.is_empty() || port.is_some() => Ok(first.clone()),
        [] => Err(Error::InvalidInput(format!(
            "service {name} has no such port; add it to the portMappings of its task definition"
        ))),
        _ => Err(Error::InvalidInput(format!(
            "service {name} has several ports; choose one with --container-port"
        ))),
    }
}

/// Returns a valid certificate that covers the host, or else requests one.
async fn certificate_for(
    connection: &Connection,
    host: &str,
    created: &mut Vec<Created>,
) -> Result<String, Error> {
    let all = certificate::list_for(connection, Some(host)).await?;
    let issued = all
        .iter()
        .filter(|certificate| certificate.status() == "ISSUED");
    if let Some(known) = site::covering_certificate(issued.cloned().collect(), host) {
        return Ok(known);
    }

    // An order that is still pending comes back with the same ARN.
    let arn = order::request(connection, &[host.to_owned()]).await?;
    if all.iter().all(|known| known.certificate_arn() != arn) {
        created.push(Created::Certificate(arn.clone()));
    }
    Ok(arn)
}

fn group_request(expose: &Expose, service: &Service, port: i32) -> CreateTargetGroupRequest {
    let name = roadstead_project::defaults::exposed_group_name(service, port);
    CreateTargetGroupRequest {
        name: expose.target_group.clone().or(Some(name)),
        matcher: expose
            .health_check_path
            .is_none()
            .then(roadstead_project::defaults::any_but_server_errors),
        health_check_path: expose.health_check_path.clone(),
        health_check_interval_seconds: Some(10),
        ..CreateTargetGroupRequest::default()
    }
}

/// Without a grace period, the new health check would replace an application that takes 20 s to start.
const GRACE_SECONDS: i32 = 120;

async fn attach(
    connection: &Connection,
    service: &Service,
    target: LoadBalancer,
) -> Result<Service, Error> {
    let request = UpdateServiceRequest {
        cluster: connection.cluster.clone(),
        service: service.service_name.clone(),
        load_balancers: [service.load_balancers.clone(), vec![target]].concat(),
        // A service reports none until it has one, or a target group.
        health_check_grace_period_seconds: service
            .health_check_grace_period_seconds
            .or(Some(GRACE_SECONDS)),
        ..UpdateServiceRequest::default()
    };
    let response = connection.call(ecs_rpc::UpdateService, &request).await?;
    Ok(response.service.unwrap_or_default())
}
