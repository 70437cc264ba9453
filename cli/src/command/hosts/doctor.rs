//! `ctl doctor`: shows the server's findings.

mod bundle;

use std::path::PathBuf;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::grid;
use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{DiagnoseResponse, hosts_rpc};
use serde_json::json;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Write a support bundle for a bug report to this new JSON file.
    ///
    /// It has names, addresses, versions and states, but no secrets, variables, commands or logs.
    #[arg(long, value_name = "FILE", conflicts_with = "record")]
    bundle: Option<PathBuf>,
    /// Delete a stored record that is reported as unreadable, instead of running the checks.
    #[arg(long = "delete-unreadable", value_name = "KIND/NAME")]
    record: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long, requires = "record")]
    yes: bool,
}

pub(crate) async fn run(connection: &Connection, args: Args) -> Result<(), Error> {
    if let Some(name) = args.record {
        return Box::pin(super::unreadable::delete(connection, name, args.yes)).await;
    }
    if let Some(path) = args.bundle {
        return Box::pin(bundle::write(connection, &path)).await;
    }
    let report = connection.get(hosts_rpc::Diagnose).await?;
    let json = json!({"findings": report.findings, "roles": report.roles});
    connection.show(&json, |_| page(&report))?;
    if report
        .findings
        .iter()
        .any(|finding| finding.severity() == "problem")
    {
        return Err(Error::Ended {
            code: 1,
            failure: None,
        });
    }
    Ok(())
}

fn page(report: &DiagnoseResponse) -> String {
    let clean = if report.roles.is_empty() {
        "not checked"
    } else {
        "ok"
    };
    let checks = report.checks.iter().map(|check| {
        // The worst findings come first.
        let worst = report
            .findings
            .iter()
            .find(|finding| finding.check() == check);
        [
            check.clone(),
            worst.map_or(clean, |finding| finding.severity()).to_owned(),
        ]
    });
    let details = report.findings.iter().map(|finding| {
        let [severity, about, found, advice] = [
            finding.severity(),
            finding.about(),
            finding.found(),
            finding.advice(),
        ]
        .map(plain);
        format!("\n\n{severity}: {about}: {found}\n  {advice}")
    });
    format!(
        "{}\n\nRoles checked: {}{}",
        grid(["CHECK", "RESULT"], checks),
        report.roles.len(),
        String::from_iter(details)
    )
}
