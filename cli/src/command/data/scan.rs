//! `ctl image scan`

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ScanImageRequest, image_registry_rpc};
use tokio::time::{Instant, sleep};

use crate::views;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const DEADLINE: Duration = Duration::from_mins(15);
const SEVERITIES: [&str; 4] = ["critical", "high", "medium", "low"];

#[derive(Debug, clap::Args)]
pub(crate) struct Scan {
    /// Image, as REPOSITORY:TAG or REPOSITORY@DIGEST.
    ///
    /// The name can include the registry's address.
    image: String,
    /// Exit with code 1 if any finding has this severity or higher.
    #[arg(long, value_name = "SEVERITY", value_parser = SEVERITIES, ignore_case = true)]
    fail_on: Option<String>,
}

pub(crate) async fn run(
    connection: &Connection,
    Scan { image, fail_on }: Scan,
) -> Result<(), Error> {
    let (began, mut request) = (
        Instant::now(),
        ScanImageRequest {
            image: Some(image.clone()),
            retry: Some(true),
        },
    );
    let response = loop {
        let response = connection
            .call(image_registry_rpc::ScanImage, &request)
            .await?;
        if response
            .scans
            .iter()
            .all(|scan| scan.status() != "IN_PROGRESS")
        {
            break response;
        }
        if began.elapsed() > DEADLINE {
            return Err(Error::InvalidInput(format!(
                "the scan of {image} did not finish within 15 minutes; run `ctl status` on the leader to see why"
            )));
        }
        if request.retry.take().is_some() {
            eprintln!("scanning {image}");
        }
        sleep(POLL_INTERVAL).await;
    };
    if let Some(failed) = response.scans.iter().find(|scan| scan.status() == "FAILED") {
        return Err(Error::InvalidInput(format!(
            "{image} cannot be scanned: {}",
            failed.description()
        )));
    }
    connection.show(&response, views::registry::scans)?;
    let rank = |severity: &str| {
        SEVERITIES
            .iter()
            .rev()
            .position(|level| level.eq_ignore_ascii_case(severity))
    };
    let worst = response
        .scans
        .iter()
        .flat_map(|scan| &scan.findings)
        .filter_map(|finding| rank(finding.severity()))
        .max();
    match fail_on {
        Some(limit) if worst >= rank(&limit) => Err(Error::InvalidInput(format!(
            "{image} has findings of severity {limit} or higher"
        ))),
        Some(_) | None => Ok(()),
    }
}
