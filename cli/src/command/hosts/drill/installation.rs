//! `ctl drill installation`: deploys a temporary project, runs the checks, and deletes the project.

mod checks;
mod ctl;
mod project;

use std::time::Instant;

use roadstead_base::connection::Connection;
use roadstead_base::context::Globals;
use roadstead_base::error::Error;
use roadstead_base::output::grid::grid;
use roadstead_base::{config, stop};
use roadstead_client::proto::console::DrillReceipt;
use serde_json::json;

use super::Drill;
use checks::{Check, Checks};
use ctl::Ctl;

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Options of installation")]
pub(super) struct Options {
    /// BusyBox image to run. To check ECR, pass a copy that is stored there [default: busybox:1.37].
    #[arg(long)]
    image: Option<String>,
    /// Unused port that the load balancers open during the drill [default: 18080].
    #[arg(long)]
    port: Option<u16>,
    /// Check that a task gets the credentials of this role in AWS.
    #[arg(long, value_name = "ARN")]
    aws_role: Option<String>,
    /// Check that a task gets this secret or parameter from AWS, with --aws-role as its execution role.
    #[arg(long, value_name = "ARN", requires = "aws_role")]
    aws_secret: Option<String>,
}

impl Options {
    fn image(&self) -> &str {
        self.image.as_deref().unwrap_or("busybox:1.37")
    }

    fn port(&self) -> u16 {
        self.port.unwrap_or(18080)
    }
}

pub(super) async fn run(
    connection: &Connection,
    drill: &Drill,
    globals: &Globals,
) -> Result<(), Error> {
    let (options, started) = (&drill.installation, Instant::now());
    let ctl = Ctl {
        globals,
        limit: config::duration("limit", &drill.limit)?,
    };
    let plan = format!(
        "installation: run {} on every active host as the project {}, open port {}, and delete the project again",
        options.image(),
        project::NAME,
        options.port()
    );
    if drill.dry_run {
        return connection.show(&json!({"plan": [plan]}), |_| plan.clone());
    }
    eprintln!("{plan}");
    let mut checks = Checks::new(connection, &ctl, options).await?;
    // An earlier drill may have been killed.
    project::delete(&ctl).await?;
    let outcome = stop::on_signal()?
        .run_until_cancelled(Box::pin(run_checks(&mut checks)))
        .await;
    eprintln!("cleaning up");
    let cleanup = project::delete(&ctl).await;
    let Some(mut rows) = outcome else {
        cleanup?;
        return Err(Error::Interrupted(
            "the drill was interrupted, and its project is deleted".to_owned(),
        ));
    };
    rows.push(row(
        "cleanup",
        cleanup.map(|()| "the project and its volume are deleted".to_owned()),
    ));

    let failed = Vec::from_iter(
        rows.iter()
            .filter(|[_, result, _]| result == FAILED)
            .map(|[name, ..]| name.as_str()),
    );
    let trouble = (!failed.is_empty()).then(|| format!("failed checks: {}", failed.join(", ")));
    let receipt = DrillReceipt {
        fault: Some("installation".to_owned()),
        target: Some(format!(
            "cluster {}",
            connection.cluster.as_deref().unwrap_or("default")
        )),
        survived: Some(trouble.is_none()),
        seconds: Some(started.elapsed().as_secs_f64()),
        trouble: trouble.clone(),
        ..DrillReceipt::default()
    };
    let results =
        Vec::from_iter(rows.iter().map(
            |[name, result, detail]| json!({"name": name, "result": result, "detail": detail}),
        ));
    let json = json!({"checks": results, "receipts": [super::record(connection, receipt).await]});
    connection.show(&json, |_| grid(["CHECK", "RESULT", "DETAIL"], rows))?;
    trouble.map_or(Ok(()), |trouble| Err(Error::InvalidInput(trouble)))
}

const FAILED: &str = "FAILED";

async fn run_checks(checks: &mut Checks<'_>) -> Vec<[String; 3]> {
    let mut rows = Vec::new();
    for (check, name) in Check::ALL {
        rows.push(if let Some(reason) = checks.reason_to_skip(check) {
            [name, "skipped", reason].map(str::to_owned)
        } else {
            eprintln!("checking {name}");
            row(name, checks.run(check).await)
        });
    }
    rows
}

fn row(name: &str, outcome: anyhow::Result<String>) -> [String; 3] {
    match outcome {
        Ok(detail) => [name.to_owned(), "passed".to_owned(), detail],
        Err(error) => [name.to_owned(), FAILED.to_owned(), format!("{error:#}")],
    }
}
