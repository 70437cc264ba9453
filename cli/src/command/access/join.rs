//! `ctl join` and `ctl login`: obtain and renew a user's client certificate.

use std::env;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use roadstead_base::connection::Connection;
use roadstead_base::context::{self, ContextFile, Environment};
use roadstead_base::error::Error;
use roadstead_base::{config, join, output, runtime};
use roadstead_client::join::{Applicant, Joined, authority_digest, decode_digest, login as log_in};
use roadstead_client::proto::join::BeginLoginResponse;
use roadstead_client::renewal::{self, RenewalError};
use roadstead_client::{Credentials, Endpoint, durable};
use tracing::debug;

/// The file, next to the certificate, that stores the time of the next renewal check.
const NEXT_RENEWAL: &str = "next-renewal";

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    join: join::Invitation,
    /// Your user name, as used in logs and by `ctl operator delete`.
    ///
    /// Ignored if the token comes from `ctl operator create`, which sets the name.
    #[arg(long, default_value = "operator")]
    name: String,
}

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Your first login needs --server and --authority. `ctl operator provider` prints their values.

Examples:
  ctl login --server https://10.0.0.11:7443 --authority DIGEST
  ctl login")]
pub(crate) struct Login {
    /// Control plane server to log in to, as https://host:port.
    #[arg(long, value_name = "ENDPOINT")]
    server: Option<String>,
    /// Digest of the control plane's certificate authority (not a secret).
    #[arg(long, value_name = "DIGEST")]
    authority: Option<String>,
    /// How to log in [default: as `ctl operator provider` has set].
    ///
    /// `browser` needs a browser on this machine. With `device`, you enter a code in a browser on any machine.
    #[arg(long, value_parser = ["browser", "device"])]
    flow: Option<String>,
}

/// Joins as an operator, and saves the control plane in the context.
///
/// # Errors
/// Fails if the token is rejected or the context cannot be written.
pub(crate) fn run(args: &Args, environment: &Environment) -> Result<(), Error> {
    let (path, _) = context::file_path(environment)?;
    let before: ContextFile = config::read_file_if_any(&path)?;
    let joined = args.join.join(Applicant::Operator(args.name.clone()))?;
    let servers = keep(&path, before, &joined)?;
    output::write_line(&format!(
        "joined {servers}; the certificate is in {}",
        context::credentials_directory(&path).display()
    ))
}

/// Logs in through the identity provider, and saves the control plane in the context.
///
/// # Errors
/// Fails if no server is known or reachable, the login is rejected, or the context cannot be written.
pub(crate) fn login(args: &Login, environment: &Environment) -> Result<(), Error> {
    let (path, _) = context::file_path(environment)?;
    let before: ContextFile = config::read_file_if_any(&path)?;
    let known =
        Credentials::load(&context::credentials_directory(&path)).map_err(anyhow::Error::from)?;
    let digest = args
        .authority
        .as_deref()
        .map_or_else(|| known.as_ref().and_then(authority_digest), decode_digest);
    let servers: Vec<Endpoint> = context::endpoints(
        &args
            .server
            .clone()
            .map_or_else(|| before.endpoints.clone(), |server| vec![server]),
    )?;
    let mut outcome = Err(Error::InvalidInput(
        "pass --server and --authority; `ctl operator provider` prints their values".to_owned(),
    ));
    for (server, digest) in servers.iter().zip(digest.iter().cycle()) {
        let login = log_in(server, *digest, args.flow.as_deref(), show_instructions);
        outcome = runtime::block_on(async { Ok(Box::pin(login).await?) });
        if !matches!(
            &outcome,
            Err(Error::Join(roadstead_client::join::JoinError::Reach { .. }))
        ) {
            break;
        }
    }
    let (name, joined) = outcome?;
    let servers = keep(&path, before, &joined)?;
    output::write_line(&format!("logged in to {servers} as {name}, for 12 hours"))
}

fn show_instructions(begun: &BeginLoginResponse) {
    let url = &begun.authorization_url;
    if url.is_empty() {
        eprintln!(
            "Open {} and enter {}",
            begun.verification_uri, begun.user_code
        );
        return;
    }

    eprintln!("Open this address in a browser on this machine:\n{url}");
    // Without a display, xdg-open would start a text browser in this terminal.
    let has_display = ["DISPLAY", "WAYLAND_DISPLAY"]
        .iter()
        .any(|name| env::var_os(name).is_some());
    let browser = env::var_os("BROWSER")
        .or_else(|| cfg!(target_os = "macos").then(|| "open".into()))
        .or_else(|| has_display.then(|| "xdg-open".into()));
    if let Some(browser) = browser.filter(|_| url.starts_with("https://")) {
        let mut command = Command::new(browser);
        command
            .arg(url)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        if let Err(error) = command.spawn() {
            debug!(%error, "cannot start a browser");
        }
    }
}

/// Saves the credentials and endpoints. Returns the server list for display.
pub(crate) fn keep(path: &Path, before: ContextFile, joined: &Joined) -> Result<String, Error> {
    joined
        .credentials
        .save(&context::credentials_directory(path))
        .map_err(anyhow::Error::from)?;
    let file = before.overlaid(ContextFile {
        endpoints: joined.servers.iter().map(ToString::to_string).collect(),
        cluster: None,
    });
    config::write_file(path, &file)?;
    Ok(file.endpoints.join(", "))
}

/// Tries to renew the user's certificate if a check is due or `in_any_case` is set. A failure does not prevent the
/// command from running.
pub(crate) async fn renew(connection: &Connection, environment: &Environment, in_any_case: bool) {
    let (Some(_), Ok((path, _))) = (
        connection.control_plane.credentials(),
        context::file_path(environment),
    ) else {
        return;
    };
    let (directory, now) = (context::credentials_directory(&path), SystemTime::now());
    let due = std::fs::read_to_string(directory.join(NEXT_RENEWAL))
        .ok()
        .and_then(|text| humantime::parse_rfc3339(&text).ok());
    if !in_any_case && due.is_some_and(|due| (now..now + Duration::from_hours(24)).contains(&due)) {
        return;
    }
    match renewal::once(&connection.control_plane, &directory).await {
        Ok(again) => {
            if let Err(error) = save_servers(connection, &path) {
                debug!(%error, "the servers were not saved");
            }
            let due = humantime::format_rfc3339_seconds(now + again).to_string();
            // If the write fails, the only cost is a renewal check on every command.
            durable::replace(&directory.join(NEXT_RENEWAL), due.as_bytes()).unwrap_or_default();
        }
        // The command's own error would only say that TLS has failed.
        Err(RenewalError::Refused(why)) => eprintln!("warning: {why}"),
        Err(error) => debug!(%error, "the certificate was not renewed"),
    }
}

/// Adds the servers that have joined since the login, so that the context outlives the ones that it started with.
fn save_servers(connection: &Connection, path: &Path) -> Result<(), Error> {
    let mut file: ContextFile = config::read_file_if_any(path)?;
    let known = context::endpoints(&file.endpoints)?;
    let current = connection.control_plane.named_servers().borrow().clone();

    // A context that names no member goes through a tunnel or a proxy.
    let is_direct = known.iter().any(|server| current.contains(server));
    if is_direct && current.iter().any(|server| !known.contains(server)) {
        let others = known.iter().filter(|server| !current.contains(server));
        file.endpoints = current
            .iter()
            .chain(others)
            .map(ToString::to_string)
            .collect();
        config::write_file(path, &file)?;
    }
    Ok(())
}
