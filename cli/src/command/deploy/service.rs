//! `ctl service`

mod configuration;
mod create;
pub(crate) mod deployment;
pub(crate) mod expose;
pub(crate) mod revision;
pub(crate) mod safety;
pub(crate) mod update;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{PauseServiceRequest, ResumeServiceRequest, console_rpc};
use roadstead_client::proto::ecs::{
    DeleteServiceRequest, DescribeServicesRequest, DescribeServicesResponse, ListServicesRequest,
    ListServicesResponse, Service, ecs_rpc,
};

use crate::command::monitor::scaling;
use crate::command::show_found;
use crate::views;

/// The maximum number of services per DescribeServices call (an ECS limit).
const DESCRIBE_BATCH_SIZE: usize = 10;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a service.
    ///
    /// The command returns as soon as the service exists. Pass --wait to follow its first rollout.
    #[command(after_help = "\
Examples:
  ctl service create web --image nginx:1.27 --port 80
  ctl service create web --task-definition web --desired-count 2 --wait
  ctl service create web --task-definition web --load-balancer web:web:8080
  ctl service create --file service.json")]
    Create(Box<create::Create>),
    /// Update a service and follow the rollout, if one starts.
    ///
    /// Settings that you omit keep their current values, and deployment settings also apply to later deployments. Exits
    /// with code 4 if the rollout fails, or code 5 if it fails and a rollback has started.
    #[command(after_help = "\
Examples:
  ctl service update web --image shop:2
  ctl service update web --env LOG_LEVEL=debug
  ctl service update web --desired-count 4
  ctl service update web --force-new-deployment")]
    Update(Box<update::Update>),
    /// Roll a service back to its previous revision and follow the rollout.
    ///
    /// If a deployment is in progress, the service returns to the revision that it ran before. Otherwise, the service
    /// redeploys the last task definition that completed a rollout before the current one.
    #[command(after_help = "Examples:\n  ctl service rollback web")]
    Rollback(update::Rollback),
    /// Publish a service over HTTPS.
    ///
    /// Creates the certificate, listeners, rules and target group that are missing, so you can safely run it again. To
    /// obtain a certificate, first register an ACME account with `ctl certificate register`.
    #[command(after_help = "\
Examples:
  ctl service expose web --host shop.example
  ctl service expose web --host shop.example --container-port 8080 --health-check-path /health")]
    Expose(Box<expose::Expose>),
    /// List a service's deployments and their receipts, newest first.
    ///
    /// The list covers the last 90 days.
    #[command(after_help = "Examples:\n  ctl service deployments web")]
    Deployments {
        /// Name or ARN of the service.
        service: String,
    },
    /// Pause or continue a deployment that is in progress.
    #[command(subcommand)]
    Deployment(deployment::Command),
    /// List services.
    #[command(after_help = "\
Examples:
  ctl service list
  ctl service list --cluster prod")]
    List,
    /// Show services with their deployments and recent events.
    #[command(after_help = "\
Examples:
  ctl service describe web
  ctl service describe web db -o json")]
    Describe {
        /// Names or ARNs of services.
        #[arg(required = true)]
        services: Vec<String>,
    },
    /// Hold a service's requests at the load balancers.
    ///
    /// The requests are forwarded when the pause expires, or when you run `ctl service resume`. Tasks keep running. To
    /// pause a rollout instead, use `ctl service deployment pause`.
    #[command(after_help = "Examples:\n  ctl service pause web --for 30s")]
    Pause {
        /// Name or ARN of the service.
        service: String,
        /// How long to hold requests, from 1s to 10m.
        #[arg(long = "for", value_name = "DURATION", default_value = "60s")]
        pause: String,
    },
    /// End a service's pause and forward the held requests.
    Resume {
        /// Name or ARN of the service.
        service: String,
    },
    /// Delete a service.
    ///
    /// The service's desired count must be 0, unless you pass --force.
    #[command(after_help = "Examples:\n  ctl service delete web --force")]
    Delete {
        /// Name or ARN of the service.
        service: String,
        /// Delete the service even if its desired count is above 0.
        #[arg(long)]
        force: bool,
    },
    /// List a service's events, newest first.
    #[command(after_help = "Examples:\n  ctl service events web")]
    Events {
        /// Name or ARN of the service.
        service: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create(create) => create::run(connection, *create).await,
        Command::Update(update) => update::run(connection, *update).await,
        Command::Rollback(rollback) => update::roll_back(connection, rollback).await,
        Command::Expose(expose) => Box::pin(expose::run(connection, &expose)).await,
        Command::Deployments { service } => deployment::list(connection, &service).await,
        Command::Deployment(command) => deployment::run(command, connection).await,
        Command::List => list(connection).await,
        Command::Describe { services } => {
            let response = describe(connection, &services).await?;
            let found = (response.services.len(), response.failures.as_slice());
            show_found(connection, &response, found, |response| {
                let views = response.services.iter().map(views::service::service);
                views.collect::<Vec<_>>().join("\n\n")
            })
        }
        Command::Delete { service, force } => {
            let cluster = connection.cluster.clone();
            let request = DeleteServiceRequest {
                cluster,
                service: Some(service.clone()),
                force: Some(force),
            };
            let response = connection
                .call(ecs_rpc::DeleteService, &request)
                .await
                .map_err(|error| error.about(&service))?;
            // It is not deleted, because some changes to a service need you to delete it and create it again.
            if scaling::find(connection, &service).await.is_ok() {
                let cluster = connection.cluster.as_deref().unwrap_or("default");
                eprintln!(
                    "note: its auto scaling and alarms are kept for the next service of this name; to delete them, run `ctl scaling delete {service} --cluster {cluster}`"
                );
            }
            connection.show(&response, |response| {
                views::service::services(response.service.as_slice())
            })
        }
        Command::Pause { service, pause } => {
            let request = PauseServiceRequest {
                cluster: connection.cluster.clone(),
                service: Some(service.clone()),
                seconds: Some(config::whole_seconds("for", &pause)?),
            };
            let response = connection.call(console_rpc::PauseService, &request).await?;
            connection.show(&response, |_| {
                format!("requests to {service} wait for {pause}, or until `ctl service resume {service}`")
            })
        }
        Command::Resume { service } => {
            let request = ResumeServiceRequest {
                cluster: connection.cluster.clone(),
                service: Some(service.clone()),
            };
            let response = connection
                .call(console_rpc::ResumeService, &request)
                .await?;
            connection.show(&response, |_| format!("requests to {service} have resumed"))
        }
        Command::Events { service } => {
            let service = find(connection, &service).await?;
            connection.show(&service.events, |events| views::service::events(events))
        }
    }
}

/// Returns every service of the cluster.
pub(crate) async fn all(connection: &Connection) -> Result<Vec<Service>, Error> {
    let arns = arns(connection).await?;
    Ok(describe(connection, &arns).await?.services)
}

pub(crate) async fn arns(connection: &Connection) -> Result<Vec<String>, Error> {
    every_page(async |next_token| {
        let cluster = connection.cluster.clone();
        let request = ListServicesRequest {
            cluster,
            next_token,
            // The default page has only ten.
            max_results: Some(100),
            ..ListServicesRequest::default()
        };
        let page = connection.call(ecs_rpc::ListServices, &request).await?;
        Ok((page.service_arns, page.next_token))
    })
    .await
}

async fn list(connection: &Connection) -> Result<(), Error> {
    let service_arns = arns(connection).await?;
    if connection.format == Format::Json {
        let all = ListServicesResponse {
            service_arns,
            next_token: None,
        };
        return output::write_json(&all);
    }
    if service_arns.is_empty() {
        for cluster in
            crate::command::lookup::suggestion::clusters_with_service(connection, |_| true).await
        {
            eprintln!(
                "hint: cluster {cluster} has services; run `ctl --cluster {cluster} service list`"
            );
        }
    }
    let services = describe(connection, &service_arns).await?.services;
    output::write_line(&views::service::services(&services))
}

pub(crate) async fn describe(
    connection: &Connection,
    services: &[String],
) -> Result<DescribeServicesResponse, Error> {
    let mut all = DescribeServicesResponse::default();
    for some in services.chunks(DESCRIBE_BATCH_SIZE) {
        let cluster = connection.cluster.clone();
        let request = DescribeServicesRequest {
            cluster,
            services: some.to_vec(),
            ..Default::default()
        };
        let response = connection.call(ecs_rpc::DescribeServices, &request).await?;
        all.services.extend(response.services);
        all.failures.extend(response.failures);
    }
    Ok(all)
}

/// Returns one service. DescribeServices lists a missing service under `failures`, which becomes a
/// `ServiceNotFoundException` here.
pub(crate) async fn find(connection: &Connection, service: &str) -> Result<Service, Error> {
    let response = describe(connection, &[service.to_owned()]).await?;
    response
        .services
        .into_iter()
        .next()
        .ok_or_else(|| Error::Rejected {
            message: format!("service not found: {service}"),
            exception: "ServiceNotFoundException".to_owned(),
            cause: None,
        })
}
