//! `ctl console`: prints a login link for the web console.

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::Format;
use roadstead_client::proto::console::{
    CreateConsoleLinkRequest, EndConsoleSessionsRequest, console_sessions_rpc,
};
use serde_json::json;

use crate::command::access::aws;

#[derive(Debug, clap::Args)]
pub(crate) struct Console {
    #[command(subcommand)]
    command: Option<Command>,
    /// IAM user to log in or log out.
    ///
    /// The user's policies apply to the console session.
    #[arg(long, global = true, value_name = "NAME")]
    user: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// End all console sessions, and invalidate unused login links.
    ///
    /// With --user, only that user's sessions and links are affected.
    Logout,
}

pub(crate) async fn run(connection: &Connection, console: Console) -> Result<(), Error> {
    match console.command {
        None => link(connection, CreateConsoleLinkRequest { user: console.user }).await,
        Some(Command::Logout) => {
            let request = EndConsoleSessionsRequest { user: console.user };
            let response = connection
                .call(console_sessions_rpc::EndConsoleSessions, &request)
                .await?;
            connection.show(&response, |response| {
                format!("sessions and login links revoked: {}", response.ended())
            })
        }
    }
}

async fn link(connection: &Connection, request: CreateConsoleLinkRequest) -> Result<(), Error> {
    let (url, endpoint) = aws::endpoint(connection).await?;
    let link = connection
        .call(console_sessions_rpc::CreateConsoleLink, &request)
        .await?;
    // Browsers do not send the fragment, so the code stays out of proxy logs.
    let path = format!("/console/#/login/{}", link.code());
    let shown = json!({"url": format!("{url}{path}"), "expiresAt": link.expires_at, "authority": endpoint.authority});
    connection.show(&shown, |_| format!("{url}{path}"))?;
    if connection.format == Format::Table {
        eprintln!("The link works once and expires in 10 minutes.");
        match (connection.host(), endpoint.port, url.rsplit_once(':')) {
            (None, Some(port), _) => {
                eprintln!(
                    "On another computer, replace the start of the link with https://THIS_HOST:{port}."
                );
            }
            (None, None, Some((_, port))) => eprintln!(
                "On another computer, first run `ssh -L {port}:127.0.0.1:{port} THIS_HOST`."
            ),
            _ => {}
        }
    }
    Ok(())
}
