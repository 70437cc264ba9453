//! `ctl exec`

mod raw;

use std::io::{self, IsTerminal as _, Read as _, Write};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::stream::purpose::Purpose;
use roadstead_client::proto::stream::to_agent::Message as ToThere;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{EndOfData, Execute};
use tokio::signal::unix::{SignalKind, signal};

use crate::command::lookup::target;
use crate::stream::{self, CHUNK, Receiver, Sender, Stream, Target};
use raw::Raw;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Exits with the command's exit code, with 127 if the command is not found, or with 126 if it cannot
be executed.

Examples:
  ctl exec -it web -- sh
  ctl exec web -- cat /etc/hosts
  ctl exec -i web -- psql < dump.sql")]
pub(crate) struct Exec {
    /// Task ID or ARN, replica name, or a service name to use its primary or its newest running task.
    #[arg(value_name = "TASK|SERVICE")]
    target: String,
    /// Attach standard input.
    #[arg(short, long)]
    interactive: bool,
    /// Allocate a terminal.
    #[arg(short, long)]
    tty: bool,
    /// Container to use, if the task has more than one.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// User to run as, by name or ID [default: the container's user].
    ///
    /// Use USER:GROUP to set the group too.
    #[arg(short, long, value_name = "USER")]
    user: Option<String>,
    /// Working directory [default: the container's working directory].
    #[arg(short, long, value_name = "DIRECTORY")]
    workdir: Option<String>,
    /// Set an environment variable.
    ///
    /// Can be repeated. Variables that come from secrets cannot be overridden.
    #[arg(short, long = "env", value_name = "NAME=VALUE", value_parser = variable)]
    environment: Vec<String>,
    /// Command to run, and its arguments.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<String>,
}

fn variable(text: &str) -> Result<String, String> {
    match text.split_once('=') {
        Some((name, _)) if !name.is_empty() => Ok(text.to_owned()),
        _ => Err("expected NAME=VALUE".to_owned()),
    }
}

/// Runs a command in a container and waits for it to exit.
///
/// # Errors
/// Fails if the command fails.
pub(crate) async fn run(connection: &Connection, exec: Exec) -> Result<(), Error> {
    if exec.interactive && exec.tty && !io::stdin().is_terminal() {
        return Err(Error::InvalidInput(
            "standard input is not a terminal: omit --tty (-t)".to_owned(),
        ));
    }
    let target = Target {
        task: target::task(connection, &exec.target).await?,
        container: exec.container,
    };
    let execute = Execute {
        command: exec.command,
        input: exec.interactive,
        terminal: exec.tty.then(raw::size),
        user: exec.user.unwrap_or_default(),
        working_directory: exec.workdir.unwrap_or_default(),
        environment: exec.environment,
    };
    let Stream {
        sender, receiver, ..
    } = stream::open(connection, &target, Purpose::Execute(execute)).await?;
    if exec.interactive {
        send_input(sender.clone());
    }
    if exec.tty {
        on_terminal(exec.interactive, &sender, receiver).await
    } else {
        print(receiver).await
    }
}

/// Forwards standard input until EOF. Uses a detached thread so that a blocked read cannot delay process exit.
fn send_input(sender: Sender) {
    std::thread::spawn(move || {
        let (mut input, mut chunk) = (io::stdin().lock(), vec![0; CHUNK]);
        loop {
            match input.read(&mut chunk) {
                Ok(read @ 1..) => {
                    if !sender.send_blocking(ToThere::Data(chunk[..read].to_vec())) {
                        return;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // Treat read errors as EOF.
                Ok(0) | Err(_) => break,
            }
        }
        sender.send_blocking(ToThere::EndOfData(EndOfData {}));
    });
}

/// Prints the command's output, and forwards local terminal size changes.
async fn on_terminal(raw: bool, sender: &Sender, receiver: Receiver) -> Result<(), Error> {
    // Install signal handlers before entering raw mode, so that the terminal is restored on exit.
    let mut resized = signal(SignalKind::window_change())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    let _raw = if raw { Some(Raw::begin()?) } else { None };
    let mut printed = std::pin::pin!(print(receiver));
    // The size may have changed since the initial request.
    let mut changed = true;
    loop {
        if changed {
            sender.send(ToThere::TerminalSize(raw::size())).await;
        }
        changed = tokio::select! {
            printed = &mut printed => return printed,
            _ = resized.recv() => true,
            _ = interrupt.recv() => return Err(ended_by(2)),
            _ = terminate.recv() => return Err(ended_by(15)),
            _ = hangup.recv() => return Err(ended_by(1)),
        };
    }
}

fn ended_by(signal: u8) -> Error {
    Error::Ended {
        code: 128 + signal,
        failure: None,
    }
}

async fn print(mut receiver: Receiver) -> Result<(), Error> {
    loop {
        match receiver.next().await? {
            Message::Data(data) => write(io::stdout, data).await?,
            Message::ErrorData(data) => write(io::stderr, data).await?,
            Message::End(end) => return stream::failure(end).map_or(Ok(()), Err),
            Message::Join(_) | Message::Opened(_) | Message::EndOfData(_) => {}
        }
    }
}

/// Writes on a blocking thread, so that a slow reader cannot stall the control plane connection.
async fn write<T: Write + 'static>(to: fn() -> T, data: Vec<u8>) -> io::Result<()> {
    let written = roadstead_client::spawn_blocking(move || {
        let mut to = to();
        to.write_all(&data)?;
        to.flush()
    });
    written.await?
}
