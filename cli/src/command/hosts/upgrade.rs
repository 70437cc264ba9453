//! `ctl upgrade`: upgrades roles one at a time. Each runs the new binary on trial, and keeps it if healthy.
//!
//! The command is safe to interrupt. A role rolls back automatically if its trial is not confirmed, and a second run
//! skips roles that are already upgraded.

mod binaries;
mod order;
mod versions;

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::progress::byte_counter;
use roadstead_client::proto::console::{
    Automation, InspectHostsRequest, ListProblemsRequest, Problem, RoleFacts, RoleReport,
    TakeOverRequest, console_rpc, operators_rpc,
};
use roadstead_client::proto::maintenance::order::Kind;
use roadstead_client::proto::maintenance::{KeepProgram, SendProgram, TryProgram, UndoProgram};
use roadstead_client::with_causes;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::backup::recovery_key::UpgradeBackup;
use super::role_reports::{self, name};
use binaries::Binary;
use order::{check_ready, has, plan, rollback_blocker};

const PART: u64 = 1 << 20;
/// How long after this command's own timeout a role rolls back automatically.
const MARGIN: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time for roles to find the leader after a restart or election, as after a rolled-back upgrade.
const TIME_TO_RECONNECT: Duration = Duration::from_secs(15);

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The command first writes a backup to this machine, and prints a recovery key if the cluster has none.
Roles are upgraded in this order: followers, the leader, load balancers, agents.
Every role must run version 0.5.0 or later.

Each role stores the new binary in its data directory. The installed `ctl` is not changed, and takes
over again when a package replaces it.

Examples:
  ctl upgrade --to 0.6.0 --dry-run
  ctl upgrade --binary ./ctl")]
#[command(group = clap::ArgGroup::new("source").args(["binary", "to"]).required(true))]
pub(crate) struct Upgrade {
    /// New `ctl` binary. Repeat it for each CPU architecture in the cluster.
    #[arg(long, value_name = "FILE")]
    binary: Vec<PathBuf>,
    /// Release to download and verify for each CPU architecture, instead of --binary.
    #[arg(long, value_name = "VERSION", value_parser = super::download::version)]
    to: Option<String>,
    /// Timeout for each role to become healthy, up to 30m.
    #[arg(long, default_value = "2m", value_name = "DURATION")]
    timeout: String,
    /// How long each role must stay healthy before the next is upgraded, up to 25m.
    #[arg(long, default_value = "5s", value_name = "DURATION")]
    settle: String,
    /// Print the upgrade order without changing anything.
    #[arg(long)]
    dry_run: bool,
}

struct Run<'a> {
    connection: &'a Connection,
    timeout: Duration,
    settle: Duration,
}

pub(crate) async fn run(connection: &Connection, upgrade: Upgrade) -> Result<(), Error> {
    let mut binaries = upgrade
        .binary
        .iter()
        .map(|path| Binary::read(path).with_context(|| format!("cannot read {}", path.display())))
        .collect::<Result<Vec<_>, _>>()?;
    let run = Run {
        connection,
        timeout: config::duration("timeout", &upgrade.timeout)?,
        settle: config::duration("settle", &upgrade.settle)?,
    };
    if run.timeout > Duration::from_mins(30) || run.settle > Duration::from_mins(25) {
        return Err(Error::InvalidInput(
            "--timeout must be at most 30m, and --settle at most 25m".to_owned(),
        ));
    }

    let roles = Box::pin(inspect(connection, run.timeout)).await?;
    check_ready(&roles).map_err(|why| not_upgraded(&why))?;
    check_authors(connection).await?;
    check_security_groups(connection).await?;
    if let Some(version) = &upgrade.to {
        binaries = Box::pin(binaries::download(&roles, version)).await?;
    }
    let planned = plan(&roles, &binaries).map_err(|why| not_upgraded(&why))?;
    let names = Vec::from_iter(planned.iter().map(|(role, _)| name(role)));
    if upgrade.dry_run {
        return connection.show(&json!({"planned": names}), |_| {
            if names.is_empty() {
                "nothing to upgrade: every role already runs this binary".to_owned()
            } else {
                format!("would upgrade, in this order:\n  {}", names.join("\n  "))
            }
        });
    }

    let backup = Box::pin(UpgradeBackup::take(connection))
        .await
        .map_err(|error| not_upgraded(&format!("the backup failed: {}", with_causes(&error))))?;
    for (number, (role, binary)) in planned.iter().enumerate() {
        eprintln!("[{}/{}] {}", number + 1, planned.len(), name(role));
        if let Err(why) = Box::pin(run.upgrade(role, binary)).await {
            eprintln!("{} failed: {why}", name(role));
            let left = Box::pin(run.roll_back_roles(&planned[..=number])).await;
            return Err(Error::InvalidInput(format!(
                "the upgrade stopped at {}: {why}. {left}",
                name(role)
            )));
        }
    }
    Box::pin(backup.register_key(connection)).await.context(
        "the roles were upgraded, but the recovery key was not set; run `ctl backup key`",
    )?;

    let digests = Vec::from_iter(binaries.iter().map(|binary| &binary.digest));
    let shown = json!({"programDigest": digests.first(), "programDigests": digests, "upgraded": names, "backup": backup.file});
    connection.show(&shown, |_| {
        format!(
            "all {} roles run binary {}; upgraded now: {}",
            roles.len(),
            Vec::from_iter(digests.iter().map(|digest| format!("{digest:.12}"))).join(" or "),
            names.len()
        )
    })
}

/// An automation without an author stops running, and only a person can say whose it is.
async fn check_authors(connection: &Connection) -> Result<(), Error> {
    let request = TakeOverRequest {
        dry_run: Some(true),
        ..TakeOverRequest::default()
    };
    let response = connection.call(operators_rpc::TakeOver, &request).await?;
    let names = Vec::from_iter(response.automations.iter().map(Automation::name));
    if names.is_empty() {
        return Ok(());
    }
    Err(not_upgraded(&format!(
        "these automations have no author: {}. Review them, and run `ctl operator take-over --unowned`",
        names.join(", ")
    )))
}

/// The upgrade enforces the security groups that 0.2.0 only stored. A server of 0.5.0 reports those that would close a listener.
async fn check_security_groups(connection: &Connection) -> Result<(), Error> {
    let response = connection
        .call(console_rpc::ListProblems, &ListProblemsRequest::default())
        .await?;
    let mut reasons = response.problems.iter().map(Problem::reason);
    let closed = reasons.find_map(|reason| reason.split_once(" They would admit no client."));
    closed.map_or(Ok(()), |(cause, _)| {
        Err(not_upgraded(&format!(
            "{cause} After the upgrade, they would admit no client. Add an ingress rule first."
        )))
    })
}

fn not_upgraded(reason: &str) -> Error {
    Error::InvalidInput(format!("nothing was upgraded: {reason}"))
}

/// Inspects all roles, and also their binaries if all are healthy. On a slow host, computing the first digest can take
/// more than one poll.
async fn inspect(connection: &Connection, timeout: Duration) -> Result<Vec<RoleReport>, Error> {
    let limit = timeout.min(TIME_TO_RECONNECT);
    let roles = inspect_until_healthy(connection, InspectHostsRequest::default(), limit).await?;
    if roles
        .iter()
        .any(|role| role_reports::trouble(role).is_some())
    {
        return Ok(roles);
    }
    let request = InspectHostsRequest {
        program: Some(true),
        ..Default::default()
    };
    inspect_until_healthy(connection, request, timeout).await
}

/// Polls until all roles are healthy or `limit` expires, and returns the last result. Fails at once if a role is too old.
async fn inspect_until_healthy(
    connection: &Connection,
    request: InspectHostsRequest,
    limit: Duration,
) -> Result<Vec<RoleReport>, Error> {
    let deadline = Instant::now() + limit;
    loop {
        let roles = role_reports::inspect(connection, request.clone()).await?;
        versions::check_running(&roles).map_err(|why| not_upgraded(&why))?;
        match roles.iter().find_map(role_reports::trouble) {
            Some(trouble) if Instant::now() < deadline => eprintln!("waiting for {trouble}"),
            Some(_) | None => return Ok(roles),
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl Run<'_> {
    async fn upgrade(&self, role: &RoleReport, binary: &Binary) -> Result<(), String> {
        let order = async |kind| {
            role_reports::order(self.connection, role, kind)
                .await
                .map_err(|error| error.to_string())
        };
        let all = async || {
            Ok(role_reports::all(self.connection)
                .await?
                .iter()
                .find_map(role_reports::trouble))
        };
        // Only the previous role's own health was checked. If it was the leader, this role accepts no commands until it
        // finds the new one.
        role_reports::until_healthy(self.timeout, Duration::ZERO, all).await?;
        self.send(role, binary)
            .await
            .map_err(|error| with_causes(&error))?;
        // Check again after the slow upload: a second server must not restart while one is down.
        role_reports::until_healthy(self.timeout, Duration::ZERO, all).await?;
        let seconds = (self.timeout + self.settle + MARGIN).as_secs();
        order(Kind::TryProgram(TryProgram {
            digest: binary.digest.clone(),
            seconds,
        }))
        .await?;
        let tried = self
            .until(
                role,
                self.settle,
                "it is not running the new binary",
                |facts| facts.program_digest() == binary.digest,
            )
            .await?;
        order(Kind::KeepProgram(KeepProgram {
            digest: binary.digest.clone(),
        }))
        .await?;
        // A server or agent restarts once more, to replace the process that supervised its trial.
        let is_final = |facts: &RoleFacts| {
            role.role() == "load-balancer" || facts.started_at != tried.started_at
        };
        self.until(
            role,
            Duration::ZERO,
            "it did not keep the new binary",
            |facts| facts.program_digest() == binary.digest && is_final(facts),
        )
        .await
        .map(drop)
    }

    async fn send(&self, role: &RoleReport, binary: &Binary) -> Result<(), Error> {
        let cannot = || format!("cannot read {}", binary.path.display());
        let mut file =
            byte_counter("sent").wrap_read(File::open(&binary.path).with_context(cannot)?);
        let mut offset = 0;
        loop {
            let mut data = Vec::new();
            let read = file
                .by_ref()
                .take(PART)
                .read_to_end(&mut data)
                .with_context(cannot)?;
            if read == 0 {
                return Ok(());
            }
            role_reports::order(
                self.connection,
                role,
                Kind::SendProgram(SendProgram { offset, data }),
            )
            .await?;
            offset += read as u64;
        }
    }

    async fn look(&self, role: &RoleReport) -> Result<Option<RoleReport>, Error> {
        let request = InspectHostsRequest {
            id: role.id.clone(),
            program: Some(true),
            network: None,
        };
        Ok(role_reports::inspect(self.connection, request).await?.pop())
    }

    /// Waits until a role is healthy and satisfies `wanted`, and returns its facts.
    async fn until(
        &self,
        role: &RoleReport,
        settle: Duration,
        otherwise: &str,
        wanted: impl Fn(&RoleFacts) -> bool,
    ) -> Result<RoleFacts, String> {
        let last_facts = std::cell::RefCell::new(None);
        let trouble = async || {
            let now = self.look(role).await?.unwrap_or_else(|| RoleReport {
                facts: None,
                ..role.clone()
            });
            let trouble = role_reports::trouble(&now)
                .or_else(|| (!has(&now, &wanted)).then(|| otherwise.to_owned()));
            last_facts.replace(now.facts);
            Ok(trouble)
        };
        role_reports::until_healthy(self.timeout, settle, trouble).await?;
        Ok(last_facts.into_inner().unwrap_or_default())
    }

    /// Rolls roles back to their previous binaries in reverse order, and describes the result.
    async fn roll_back_roles(&self, touched: &[(&RoleReport, &Binary)]) -> String {
        // If this fails, no server is known to use the older data format, so no server is rolled back.
        let now = role_reports::all(self.connection).await.unwrap_or_default();
        let (mut left, mut is_server_away) = (Vec::new(), false);
        for (role, binary) in touched.iter().rev() {
            let outcome = if let Some(why) = rollback_blocker(role, &now, is_server_away) {
                Err(why.to_owned())
            } else {
                eprintln!("rolling back: {}", name(role));
                let outcome = Box::pin(self.undo(role, binary)).await;
                is_server_away |= role.role() == "server" && outcome.is_err();
                outcome
            };
            left.extend(outcome.err().map(|why| format!("{} ({why})", name(role))));
        }
        if left.is_empty() {
            return "Every role runs its previous binary".to_owned();
        }
        format!("These roles were not rolled back: {}", left.join(", "))
    }

    async fn undo(&self, role: &RoleReport, binary: &Binary) -> Result<(), String> {
        let trouble = async || {
            let Some(now) = self.look(role).await? else {
                return Ok(Some("it is no longer in the cluster".to_owned()));
            };
            if has(&now, |facts| facts.program_digest() == binary.digest) {
                role_reports::order(
                    self.connection,
                    role,
                    Kind::UndoProgram(UndoProgram {
                        digest: binary.digest.clone(),
                    }),
                )
                .await?;
                return Ok(Some("it still runs the new binary".to_owned()));
            }
            Ok(role_reports::trouble(&now))
        };
        // A role that accepts no commands rolls back when its trial expires.
        role_reports::until_healthy(
            self.timeout + self.settle + 3 * MARGIN,
            Duration::ZERO,
            trouble,
        )
        .await
        .map(drop)
    }
}
