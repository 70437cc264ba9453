//! `ctl plan terraform`: lists the differences from AWS that a Terraform plan will meet.
//!
//! The plan contains secrets, so it is checked here. Only its task definitions go to the server, in a dry run.

mod arguments;
mod plan;
mod report;
mod resources;
mod tasks;
#[cfg(test)]
mod tests;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::{ListSettingsRequest, settings_rpc};
use roadstead_client::proto::ecs::ContainerInstance;

use crate::command::hosts::instance;
use arguments::Switches;
use report::Report;

const MAX_PLAN_BYTES: u64 = 128 << 20;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Output of `terraform show -json PLAN`, or - for standard input.
    file: String,
    /// Provider configuration that points to AWS, such as aws.amazon. Its resources are not checked. Can be repeated.
    #[arg(long, value_name = "PROVIDER")]
    skip_provider: Vec<String>,
}

pub(super) async fn run(args: &Args, connection: &Connection) -> Result<(), Error> {
    let text = input::read_text_up_to(&args.file, MAX_PLAN_BYTES)?;
    let resources = plan::parse(&text, &args.skip_provider)
        .map_err(|problem| Error::InvalidInput(format!("{} {problem}", args.file)))?;

    let settings = connection
        .call(settings_rpc::ListSettings, &ListSettingsRequest {})
        .await?;
    let switches = Switches::from_settings(&settings.settings);
    let hosts = hosts(connection).await?;

    let mut report = Report::new(resources.len(), &switches);
    for resource in &resources {
        arguments::check(resource, &switches, &mut report);
        match resource.kind.as_str() {
            "ecs_task_definition" => {
                tasks::check_definition(connection, resource, &hosts, &mut report).await?;
            }
            "ecs_service" => tasks::check_volume(resource, &hosts, &switches, &mut report),
            _ => {}
        }
    }

    connection.show(&report, Report::render)?;
    report
        .failure()
        .map_or(Ok(()), |reason| Err(Error::InvalidInput(reason)))
}

/// Returns the hosts on which the selected cluster runs its tasks.
async fn hosts(connection: &Connection) -> Result<Vec<ContainerInstance>, Error> {
    let is_default = connection.cluster.is_none();
    let connection = connection.to_cluster(
        instance::pool(connection)
            .await
            .or(connection.cluster.clone()),
    );

    match instance::arns(&connection, None).await {
        Ok(arns) => instance::describe_all(&connection, &arns).await,
        // The first host creates the default cluster.
        Err(Error::Rejected { exception, .. })
            if is_default && exception == "ClusterNotFoundException" =>
        {
            Ok(Vec::new())
        }
        Err(error) => Err(error),
    }
}
