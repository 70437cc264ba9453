//! Starts a volume job, and shows its progress until it ends. The job continues if `ctl` is interrupted.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::size;
use roadstead_base::output::terminal::write_status;
use roadstead_client::proto::console::{
    DescribeVolumeJobRequest, StartVolumeJobRequest, VolumeJob, volumes_rpc,
};
use roadstead_client::proto::ecs::Task;
use tokio::time::sleep;

use super::{Name, free};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often progress is printed when standard error is not a terminal.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
const START_TIMEOUT: Duration = Duration::from_mins(5);

pub(in crate::command) fn request(
    connection: &Connection,
    volume: &str,
    kind: &str,
) -> StartVolumeJobRequest {
    StartVolumeJobRequest {
        cluster: connection.cluster.clone(),
        name: Some(volume.to_owned()),
        kind: Some(kind.to_owned()),
        ..Default::default()
    }
}

async fn start(
    connection: &Connection,
    request: &StartVolumeJobRequest,
) -> Result<VolumeJob, Error> {
    connection.call(volumes_rpc::StartVolumeJob, request).await
}

/// Returns the job that a request would start, and fixes the request to that job's snapshot and host.
pub(in crate::command) async fn plan(
    connection: &Connection,
    request: &mut StartVolumeJobRequest,
) -> Result<VolumeJob, Error> {
    let job = start(
        connection,
        &StartVolumeJobRequest {
            dry_run: Some(true),
            ..request.clone()
        },
    )
    .await?;
    request.snapshot = job
        .snapshots
        .first()
        .and_then(|snapshot| snapshot.id.clone());
    request.host = job.to_instance.clone().filter(|_| job.kind() != "drill");
    warn(&job);
    Ok(job)
}

pub(super) fn warn(job: &VolumeJob) {
    for warning in &job.warnings {
        eprintln!("warning: {warning}");
    }
}

/// Returns when the job has succeeded, and the services that it restarts have a running task.
pub(in crate::command) async fn run(
    connection: &Connection,
    request: &StartVolumeJobRequest,
) -> Result<VolumeJob, Error> {
    let mut status = StatusLine::default();
    let mut job = start(connection, request).await?;
    while ["blocked", "running"].contains(&job.status()) {
        status.show(job.detail(), job.done_bytes(), job.total_bytes());
        sleep(POLL_INTERVAL).await;
        let described = DescribeVolumeJobRequest {
            cluster: request.cluster.clone(),
            id: job.id.take(),
        };
        job = match described.id {
            Some(_) => {
                connection
                    .call(volumes_rpc::DescribeVolumeJob, &described)
                    .await?
            }
            None => start(connection, request).await?,
        };
    }
    if job.status() != "done" {
        let consequence = if job.kind() == "snapshot" {
            "The volume and its earlier snapshots are"
        } else {
            "The volume is"
        };
        return Err(Error::InvalidInput(format!(
            "the {} of volume {} failed: {}. {consequence} unchanged.",
            job.kind(),
            request.name(),
            job.detail().trim_end_matches('.')
        )));
    }
    let started = Instant::now();
    while let Some(service) = service_without_task(connection, &job).await? {
        if started.elapsed() > START_TIMEOUT {
            return Err(Error::InvalidInput(format!(
                "the {} has finished, but service {service} has not started within 5 minutes; run `ctl why {service}`",
                job.kind()
            )));
        }
        status.show(&format!("starting service {service}"), 0, 0);
        sleep(POLL_INTERVAL).await;
    }
    Ok(job)
}

async fn service_without_task<'a>(
    connection: &Connection,
    job: &'a VolumeJob,
) -> Result<Option<&'a String>, Error> {
    let mut tasks = Vec::new();
    for volume in job.volumes.iter().filter(|_| !job.services.is_empty()) {
        tasks.extend(free::tasks(connection, volume).await?);
    }
    let runs = |task: &Task, service: &str| {
        task.last_status() == "RUNNING" && task.group().strip_prefix("service:") == Some(service)
    };
    Ok(job
        .services
        .iter()
        .find(|service| !tasks.iter().any(|task| runs(task, service))))
}

pub(super) async fn cancel(connection: &Connection, volume: &Name) -> Result<(), Error> {
    let job = connection
        .call(volumes_rpc::CancelVolumeJob, &volume.request(connection))
        .await?;
    connection.show(&job, |job| {
        format!(
            "cancelled the {} of volume {}",
            job.kind(),
            job.volumes.join(", ")
        )
    })
}

#[derive(Default)]
struct StatusLine(Option<(String, Instant)>);

impl StatusLine {
    fn show(&mut self, step: &str, done: u64, total: u64) {
        let is_terminal = io::stderr().is_terminal();
        if step.is_empty()
            || !is_terminal
                && self
                    .0
                    .as_ref()
                    .is_some_and(|(shown, at)| shown == step && at.elapsed() < LOG_INTERVAL)
        {
            return;
        }
        let line = if total == 0 {
            step.to_owned()
        } else {
            format!("{step}: {} of {}", size(done), size(total))
        };
        if is_terminal {
            write_status(&line);
        } else {
            eprintln!("{line}");
        }
        self.0 = Some((step.to_owned(), Instant::now()));
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        if self.0.is_some() && io::stderr().is_terminal() {
            write_status("");
        }
    }
}
