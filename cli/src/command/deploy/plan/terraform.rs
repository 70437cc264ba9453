//! `ctl plan terraform`: has the server make the calls of an apply in a dry run.
//!
//! The plan contains secrets, so it is translated here. The server gets only requests that the apply would send to it too.

mod report;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::console::terraform_rpc;
use roadstead_project::terraform;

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
    let mut request = terraform::translate(&text, &args.skip_provider)
        .map_err(|problem| Error::InvalidInput(format!("{} {problem}", args.file)))?;
    request.cluster.clone_from(&connection.cluster);

    let report = Report {
        checked_resources: request.resources.len(),
        response: connection.call(terraform_rpc::CheckPlan, &request).await?,
    };
    connection.show(&report, Report::render)?;
    report
        .failure()
        .map_or(Ok(()), |reason| Err(Error::InvalidInput(reason)))
}
