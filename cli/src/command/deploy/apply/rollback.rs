//! `ctl rollback`, which is also `ctl up --rollback`.

use std::time::{Duration, Instant};

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ReleaseRequest, ReleaseRollback};

use super::target::Selection;
use super::{Flags, record, release_deployed, submit};

const RECOVERY_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
#[command(mut_arg("prune", |flag| flag.hide(true).conflicts_with("release")), mut_arg("force", |flag| flag.hide(true)))]
pub(crate) struct Rollback {
    /// Release to return to, from `ctl releases` [default: the successful one before the current one].
    pub(super) release: Option<u32>,
    /// Also give secrets the values that they had in that release. Without this, a rotated credential never returns unasked.
    #[arg(long)]
    pub(super) restore_secrets: bool,
    /// `ctl up --rollback` is about the code, and passes over the releases that have changed only secrets.
    #[arg(skip)]
    pub(super) skips_secrets: bool,
    #[command(flatten)]
    pub(super) selection: Selection,
    #[command(flatten)]
    pub(super) flags: Flags,
}

pub(in crate::command) async fn run(
    connection: &Connection,
    rollback: Rollback,
) -> Result<(), Error> {
    let target = rollback.selection.require(connection).await?;
    let flags = &rollback.flags;
    let connection = &target.connection;
    target.announce("rolling back");
    if target.name != target.production {
        target.describe().await?;
    }

    let request = |restore_secrets| {
        Ok::<_, Error>(ReleaseRequest {
            rollback: Some(ReleaseRollback {
                project: Some(target.name.clone()),
                number: rollback.release,
                restore_secrets: (!rollback.skips_secrets).then_some(restore_secrets),
            }),
            ..flags.request(connection)?
        })
    };
    let mut restores_secrets = rollback.restore_secrets;
    if !(restores_secrets || rollback.skips_secrets || flags.yes || flags.dry_run) {
        let kept = submit::plan(connection, &request(false)?)
            .await?
            .kept_secrets
            .join(", ");
        let question =
            format!("Also return {kept} to the earlier value? Do so only if it has not leaked.");
        restores_secrets = !kept.is_empty() && confirm::prompt(&question)? == Some(true);
    }
    Box::pin(release_deployed(&target, flags, request(restores_secrets)?)).await?;

    if flags.dry_run || flags.follow.watch()?.is_none() {
        return Ok(());
    }
    expect_no_outage(connection, &target.name).await
}

/// A rollback leaves some services as they are, so it can complete without ending the outage.
async fn expect_no_outage(connection: &Connection, project: &str) -> Result<(), Error> {
    let started = Instant::now();
    loop {
        let workloads = record::get(connection, project).await?.workloads;
        let Some(down) = workloads.iter().find(|workload| workload.outage.is_some()) else {
            return Ok(());
        };

        if started.elapsed() > RECOVERY_TIMEOUT {
            let (name, reason) = (down.name(), down.outage());
            let message = format!(
                "{name} is still down after the rollback: {reason}\nhint: run `ctl why {name}`, or deploy a file that worked"
            );
            return Err(Error::release_failed(message));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
