//! Follows a service deployment until it finishes, then prints a summary (the receipt).
//!
//! The control plane gives the verdict. `progress` reads a service view, and `live` and `lines` render views as text. All three are pure. `watch` is the
//! I/O loop: it reads views, reconnects after a server restart, and returns when the rollout ends.

mod lines;
mod live;
pub(crate) mod progress;
mod receipt;
mod watch;

use std::io::IsTerminal as _;

use futures_util::future::LocalBoxFuture;
use roadstead_base::config::{self, ConfigError};
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::ecs::{Service, UpdateServiceRequest};

pub(crate) use crate::rollout::receipt::Receipt;
use crate::rollout::watch::Display;

/// Flags that control how a command waits for the rollout it starts.
#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct Follow {
    /// Do not wait for the rollout to finish.
    #[arg(long)]
    no_wait: bool,
    /// Also wait until the old tasks have stopped, and new tasks without a health check have run for 40 seconds.
    ///
    /// By default, the command returns when the new tasks have taken over, and the old ones stop in the background.
    #[arg(long, conflicts_with = "no_wait")]
    wait_for_old_tasks: bool,
    /// Fail if the rollout makes no progress for this long [default: 10m].
    ///
    /// Progress means that a new task becomes healthy or an old task stops.
    #[arg(long, value_name = "DURATION")]
    progress_timeout: Option<String>,
    /// Also print ECS's service events.
    #[arg(long, short)]
    pub(crate) verbose: bool,
}

/// The flag that overrules the verdict on the deployments of one command.
#[derive(Debug, Default, Clone, Copy, clap::Args)]
pub(crate) struct Overrule {
    /// Deploy even if the new version fails requests, crashes after it was ready, or starts from a cached image.
    ///
    /// Its tasks must still become ready. The next deployment is judged as usual.
    #[arg(long)]
    ignore_errors: bool,
}

impl Overrule {
    pub(crate) fn to_field(self) -> Option<bool> {
        self.ignore_errors.then_some(true)
    }

    /// Adds this flag and the timeout to an update.
    pub(crate) fn add_to(
        self,
        request: UpdateServiceRequest,
        follow: &Follow,
    ) -> Result<UpdateServiceRequest, ConfigError> {
        Ok(UpdateServiceRequest {
            ignore_errors: self.to_field(),
            progress_timeout_ms: follow.progress_timeout_ms()?,
            ..request
        })
    }
}

impl Follow {
    pub(crate) fn progress_timeout_ms(&self) -> Result<Option<i64>, ConfigError> {
        Ok(Watch::new(self.progress_timeout.as_deref(), self.verbose)?.progress_timeout_ms)
    }

    /// Returns the watch options, or `None` with `--no-wait`.
    ///
    /// # Errors
    /// Fails if `--progress-timeout` is not a valid duration.
    pub(crate) fn watch(&self) -> Result<Option<Watch>, ConfigError> {
        let watch = Watch {
            awaits_old_tasks: self.wait_for_old_tasks,
            ..Watch::new(self.progress_timeout.as_deref(), self.verbose)?
        };
        Ok((!self.no_wait).then_some(watch))
    }
}

/// Wait flags for `service create`, which does not wait by default.
#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct Wait {
    /// Wait for the first rollout to finish.
    #[arg(long)]
    wait: bool,
    /// Exit with code 4 if no new task becomes healthy for this long [default: 10m].
    #[arg(long, value_name = "DURATION", requires = "wait")]
    progress_timeout: Option<String>,
    /// Also print ECS's service events.
    #[arg(long, short, requires = "wait")]
    verbose: bool,
}

impl Wait {
    /// Returns the watch options, or `None` without `--wait`.
    ///
    /// # Errors
    /// Fails if `--progress-timeout` is not a valid duration.
    pub(crate) fn watch(&self) -> Result<Option<Watch>, ConfigError> {
        if !self.wait {
            return Ok(None);
        }
        Watch::new(self.progress_timeout.as_deref(), self.verbose).map(Some)
    }
}

/// Options for following a rollout.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Watch {
    progress_timeout_ms: Option<i64>,
    verbose: bool,
    /// A quick and successful rollout leaves only one line.
    is_brief: bool,
    awaits_old_tasks: bool,
}

impl Watch {
    /// After the rotation of a secret, the user may revoke the value that the old tasks have.
    pub(crate) const ROTATION: Self = Self {
        progress_timeout_ms: None,
        verbose: false,
        is_brief: false,
        awaits_old_tasks: true,
    };

    pub(crate) fn brief(self, is_brief: bool) -> Self {
        Self { is_brief, ..self }
    }

    fn new(progress_timeout: Option<&str>, verbose: bool) -> Result<Self, ConfigError> {
        let timeout = progress_timeout
            .map(|text| config::duration("progress-timeout", text))
            .transpose()?;
        Ok(Self {
            progress_timeout_ms: timeout
                .map(|timeout| timeout.as_millis().try_into().unwrap_or(i64::MAX)),
            verbose,
            is_brief: false,
            awaits_old_tasks: false,
        })
    }
}

/// The deployment that is followed.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Rollout {
    pub(crate) service: String,
    /// `ecs-svc/…`
    pub(crate) deployment: String,
    /// `family:revision`
    pub(crate) task_definition: String,
}

/// Follows the rollout that an update started, or reports that it started none.
///
/// # Errors
/// Fails if the rollout fails, the control plane remains unreachable, or the user interrupts.
pub(crate) async fn follow(
    connection: &Connection,
    before: &Service,
    after: &Service,
    options: Watch,
) -> Result<(), Error> {
    let rollout = primary(after);
    if rollout.deployment == primary(before).deployment {
        return show_nothing_started(connection.format, after, &rollout);
    }
    follow_primary(connection, after, options).await
}

/// Follows the newest deployment of a service, and prints its receipt.
///
/// # Errors
/// As [`follow`].
pub(crate) async fn follow_primary(
    connection: &Connection,
    service: &Service,
    options: Watch,
) -> Result<(), Error> {
    let never = Box::pin(std::future::pending());
    let (receipt, outcome) = watch_until(connection, &primary(service), options, never).await;
    if connection.format == Format::Json {
        // Print one object even on failure, with the counts so far and the last known state.
        output::write_json(&receipt)?;
    }
    outcome
}

/// Returns the receipt for an update that needed no deployment. Also prints a notice unless the format is JSON.
pub(crate) fn without_deployment(
    format: Format,
    service: &Service,
) -> (Receipt, Result<(), Error>) {
    let rollout = primary(service);
    let shown = match format {
        Format::Json => Ok(()),
        Format::Table => show_nothing_started(format, service, &rollout),
    };
    (Receipt::nothing(&rollout, state(service)), shown)
}

/// Follows a service's first deployment, printing progress unless the format is JSON.
///
/// # Errors
/// As [`follow`].
pub(crate) async fn follow_first(
    connection: &Connection,
    service: &Service,
    options: Watch,
) -> Result<(), Error> {
    let rollout = primary(service);
    let never = Box::pin(std::future::pending());
    watch_until(connection, &rollout, options, never).await.1
}

/// Watches a rollout until it ends or `stop` completes, and returns its receipt and outcome. Text output shows both.
pub(crate) async fn watch_until(
    connection: &Connection,
    rollout: &Rollout,
    options: Watch,
    stop: LocalBoxFuture<'_, ()>,
) -> (Receipt, Result<(), Error>) {
    let mut display = match connection.format {
        Format::Json => Display::Silent,
        Format::Table if std::io::stdout().is_terminal() => {
            Display::Live(Box::new(live::Screen::new(options.verbose)))
        }
        Format::Table => Display::Lines(Box::new(
            lines::Lines::new(options.verbose).brief(options.is_brief),
        )),
    };
    let mut receipt = Receipt::nothing(rollout, None);
    let watch = watch::until_the_end(connection, rollout, options, &mut display, &mut receipt);
    let outcome = tokio::select! {
        outcome = watch => outcome,
        () = stop => Ok(()),
    };
    if let Some(line) = receipt
        .line(rollout)
        .filter(|_| options.is_brief && connection.format == Format::Table)
    {
        let written = display.erase().and_then(|()| output::write_line(&line));
        return (receipt, outcome.and(written));
    }
    if connection.format == Format::Table && receipt.is_known() {
        let written = output::write_line(&receipt.text(rollout));
        return (receipt, outcome.and(written));
    }
    (receipt, outcome)
}

/// Returns the newest deployment, which is listed first.
pub(crate) fn primary(service: &Service) -> Rollout {
    let primary = service.deployments.first().cloned().unwrap_or_default();
    Rollout {
        service: service.service_name.clone().unwrap_or_default(),
        deployment: primary.id.unwrap_or_default(),
        task_definition: progress::short(primary.task_definition.as_deref()).to_owned(),
    }
}

fn state(service: &Service) -> Option<String> {
    let primary = service.deployments.first();
    primary.and_then(|primary| primary.rollout_state.clone())
}

fn show_nothing_started(format: Format, service: &Service, current: &Rollout) -> Result<(), Error> {
    if format == Format::Json {
        let receipt = Receipt::nothing(current, state(service));
        return output::write_json(&receipt);
    }
    output::write_line(&format!(
        "service {} is updated; no new deployment was needed ({}, desired count {})",
        current.service,
        current.task_definition,
        service.desired_count()
    ))
}

#[cfg(test)]
mod golden;
