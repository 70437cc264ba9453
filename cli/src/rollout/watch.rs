//! The rollout watch loop: reads, displays and evaluates views, and reconnects when the server restarts.

use std::io::Write as _;
use std::time::{Duration, Instant};

use roadstead_base::connection::{Connection, MAX_BYTES, is_final};
use roadstead_base::error::Error;
use roadstead_base::output;
use roadstead_client::Backoff;
use roadstead_client::proto::console::console_client::ConsoleClient;
use roadstead_client::proto::console::{ServiceView, WatchServiceRequest};
use tonic::{Status, Streaming};

use super::lines::{self, Lines};
use super::live::Screen;
use super::progress;
use super::receipt::Receipt;
use super::{Rollout, Watch};
use crate::stream::task_log;

/// How long the control plane may be unreachable before the watch gives up. The rollout does not depend on the watch.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a server may take to open the stream and to send its first view.
const OPEN_STREAM_TIMEOUT: Duration = Duration::from_secs(10);
/// Redraw interval for the elapsed time.
const FRAME: Duration = Duration::from_millis(100);
const KEEPS_RETRYING: &str = "The deployment keeps retrying for now, because a dependency may still be starting. To fix the cause, press Ctrl-C and deploy again.";

/// How progress is displayed.
#[derive(Debug)]
pub(crate) enum Display {
    /// A terminal.
    Live(Box<Screen>),
    /// A pipe.
    Lines(Box<Lines>),
    /// No progress output, only the receipt.
    Silent,
}

/// Why one stream of views ended.
enum End {
    Completed,
    Lost(Status),
}

/// Displays the rollout until the control plane has a verdict. `receipt` holds the last known values, even on failure.
///
/// # Errors
/// Fails if the rollout fails, the control plane remains unreachable, or the user interrupts.
pub(crate) async fn until_the_end(
    connection: &Connection,
    rollout: &Rollout,
    options: Watch,
    display: &mut Display,
    receipt: &mut Receipt,
) -> Result<(), Error> {
    tokio::select! {
        outcome = watch(connection, rollout, options, display, receipt) => outcome,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(anyhow::Error::from)?;
            Err(Error::Interrupted(format!(
                "stopped watching; the rollout of {} continues; see `ctl service describe {}`",
                rollout.service, rollout.service
            )))
        }
    }
}

async fn watch(
    connection: &Connection,
    rollout: &Rollout,
    options: Watch,
    display: &mut Display,
    receipt: &mut Receipt,
) -> Result<(), Error> {
    let began = Instant::now();
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
    let mut lost: Option<Instant> = None;
    let mut is_redirected = false;
    loop {
        let status = match open(connection, rollout, options.progress_timeout_ms).await {
            Ok((first, stream)) => {
                is_redirected = false;
                if lost.take().is_some() {
                    backoff.reset();
                    display.note(
                        rollout,
                        "the control plane is reachable again",
                        began.elapsed(),
                    )?;
                }
                let watched = WatchState {
                    connection,
                    rollout,
                    options,
                    display,
                    receipt,
                    began,
                };
                match watched.read(first, stream).await? {
                    End::Completed => return Ok(()),
                    End::Lost(status) => status,
                }
            }
            Err(status) => status,
        };
        if is_final(&status) {
            return Err(status.into());
        }

        // A follower names the leader, which is no outage.
        if connection.control_plane.learn(&status) && !std::mem::replace(&mut is_redirected, true) {
            continue;
        }

        if lost.is_none() {
            let note = format!(
                "lost the control plane ({}); trying again",
                status.message()
            );
            display.note(rollout, &note, began.elapsed())?;
        }
        if lost.get_or_insert_with(Instant::now).elapsed() > RECONNECT_TIMEOUT {
            return Err(Error::NotReady(format!(
                "no response for {}; the rollout of {} continues",
                humantime::format_duration(RECONNECT_TIMEOUT),
                rollout.service
            )));
        }
        tokio::time::sleep(backoff.pause()).await;
    }
}

/// Opens a stream and waits for its first view, which a server sends at once.
async fn open(
    connection: &Connection,
    rollout: &Rollout,
    progress_timeout_ms: Option<i64>,
) -> Result<(ServiceView, Streaming<ServiceView>), Status> {
    let request = WatchServiceRequest {
        cluster: connection.cluster.clone(),
        service: Some(rollout.service.clone()),
        deployment: Some(rollout.deployment.clone()),
        progress_timeout_ms,
    };
    let opening = async {
        let channel = connection.control_plane.connect().await;
        let channel = channel.map_err(|error| Status::unavailable(error.to_string()))?;
        let mut stream = ConsoleClient::new(channel)
            .max_decoding_message_size(MAX_BYTES)
            .watch_service(request)
            .await?
            .into_inner();
        match stream.message().await? {
            Some(first) => Ok((first, stream)),
            None => Err(Status::unavailable("the server closed the status stream")),
        }
    };
    match tokio::time::timeout(OPEN_STREAM_TIMEOUT, opening).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Status::unavailable("the server is not responding")),
    }
}

/// The state that a stream of views updates.
struct WatchState<'a> {
    connection: &'a Connection,
    rollout: &'a Rollout,
    options: Watch,
    display: &'a mut Display,
    receipt: &'a mut Receipt,
    began: Instant,
}

impl WatchState<'_> {
    async fn read(
        self,
        first: ServiceView,
        mut stream: Streaming<ServiceView>,
    ) -> Result<End, Error> {
        let rollout = self.rollout;
        let mut frame = tokio::time::interval(FRAME);
        let (mut view, mut crashed_task, mut has_shown_crash) = (first, None, false);
        loop {
            self.receipt.update(rollout, &view);
            self.display.view(rollout, &view, self.began.elapsed())?;
            if let Some(outcome) = outcome(rollout, &view, self.options) {
                return outcome.map(|()| End::Completed);
            }
            if !has_shown_crash && view.crashed_task.is_some() && view.crashed_task != crashed_task
            {
                crashed_task.clone_from(&view.crashed_task);
                let (task, container) = (view.crashed_task(), view.crashed_container());
                let lines =
                    task_log::last_lines(self.connection, &rollout.service, task, container);
                if let Some(lines) = Box::pin(lines).await {
                    self.display.erase()?;
                    eprintln!("\n{lines}\n{KEEPS_RETRYING}\n");
                    has_shown_crash = true;
                }
            }

            view = loop {
                tokio::select! {
                    message = stream.message() => match message {
                        Ok(Some(view)) => break view,
                        Ok(None) => {
                            return Ok(End::Lost(Status::unavailable("the server closed the status stream")));
                        }
                        Err(status) => return Ok(End::Lost(status)),
                    },
                    _ = frame.tick() => self.display.tick(rollout, &view, self.began.elapsed())?,
                }
            };
        }
    }
}

/// Returns `None` until the verdict is in.
fn outcome(rollout: &Rollout, view: &ServiceView, options: Watch) -> Option<Result<(), Error>> {
    let described = view.service.as_ref()?;
    // The leader may still be of the last release during an upgrade.
    let own = progress::find(described, &rollout.deployment);
    let state = view
        .verdict
        .as_deref()
        .unwrap_or(own.map_or("FAILED", |own| own.rollout_state()));

    let service = rollout.service.clone();
    let reason = view.failure.as_deref().unwrap_or("its deployment failed");
    let reason = reason.trim_end_matches('.');
    match state {
        "SUCCEEDED" | "COMPLETED" => Some(Ok(())),
        "RETIRING" if !options.awaits_old_tasks => Some(Ok(())),
        "FAILED" if progress::rolled_back(view, &rollout.deployment).is_some() => {
            let next = progress::short(described.task_definition.as_deref());
            let reason = format!("{reason}; the service continues with {next}");
            Some(Err(Error::RolledBack { service, reason }))
        }
        "FAILED" => {
            let continues = own.is_some_and(|own| {
                own.status() == "PRIMARY" && own.rollout_state() == "IN_PROGRESS"
            });
            let reason = format!(
                "{reason}{}",
                if continues {
                    "; the control plane keeps trying"
                } else {
                    ""
                }
            );
            Some(Err(Error::Rollout { service, reason }))
        }
        _ => None,
    }
}

impl Display {
    fn view(
        &mut self,
        rollout: &Rollout,
        view: &ServiceView,
        elapsed: Duration,
    ) -> Result<(), Error> {
        match self {
            Self::Live(screen) => {
                screen.set_view(view.clone());
                draw(screen, rollout, elapsed)
            }
            Self::Lines(lines) => {
                for line in lines.after(view, &rollout.deployment, elapsed) {
                    output::write_line(&line)?;
                }
                Ok(())
            }
            Self::Silent => Ok(()),
        }
    }

    fn tick(
        &mut self,
        rollout: &Rollout,
        view: &ServiceView,
        elapsed: Duration,
    ) -> Result<(), Error> {
        match self {
            Self::Live(screen) => draw(screen, rollout, elapsed),
            // The quiet time can end without a new view.
            Self::Lines(lines) if lines.is_empty() => self.view(rollout, view, elapsed),
            Self::Lines(_) | Self::Silent => Ok(()),
        }
    }

    /// Removes the last frame from a terminal.
    pub(super) fn erase(&mut self) -> Result<(), Error> {
        if let Self::Live(screen) = self {
            std::io::stdout().write_all(screen.erase().as_bytes())?;
        }
        Ok(())
    }

    fn note(&mut self, rollout: &Rollout, note: &str, elapsed: Duration) -> Result<(), Error> {
        match self {
            Self::Live(screen) => {
                screen.set_note(note.to_owned());
                draw(screen, rollout, elapsed)
            }
            Self::Lines(_) => output::write_line(&lines::timed(elapsed, note)),
            Self::Silent => {
                tracing::warn!(service = rollout.service, "{note}");
                Ok(())
            }
        }
    }
}

fn draw(screen: &mut Screen, rollout: &Rollout, elapsed: Duration) -> Result<(), Error> {
    let mut stdout = std::io::stdout().lock();
    stdout.write_all(screen.redraw(rollout, elapsed).as_bytes())?;
    stdout.flush()?;
    Ok(())
}
