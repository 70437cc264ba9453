//! Logs the local `ctl` in to a bootstrapped cluster.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::Duration;

use roadstead_base::config;
use roadstead_base::context::{self, Environment};
use roadstead_base::error::Error;
use roadstead_client::join::{self, Applicant, JoinError, Joined, Token};
use roadstead_client::{Credentials, Endpoint};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::facts::Authorities;
use super::tokens::Issuer;
use super::{Host, Target};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Login {
    context_file: PathBuf,
    /// The servers at their cluster addresses.
    internal: Vec<Endpoint>,
    /// The servers at their SSH host names, which differ on a cloud with private and public addresses.
    external: Vec<Endpoint>,
}

impl Login {
    /// `servers` must not be empty.
    pub(super) fn new(servers: &[Host], environment: &Environment) -> Result<Self, Error> {
        let external = |host: &Host| {
            // A forwarded SSH port says nothing about the server's port.
            let name = &host.ssh.host_name;
            let is_forwarded = name == "localhost" || name.starts_with("127.");
            let endpoint = format!("https://{name}").parse::<Endpoint>().ok();
            endpoint
                .filter(|_| !is_forwarded)
                .unwrap_or_else(|| host.endpoint())
        };
        Ok(Self {
            context_file: context::file_path(environment)?.0,
            internal: servers.iter().map(Host::endpoint).collect(),
            external: servers.iter().map(external).collect(),
        })
    }

    /// Returns the problem that would prevent the login, if there is one.
    pub(super) async fn check(&self, target: &Target) -> Result<Option<String>, Error> {
        config::read_file_if_any::<context::ContextFile>(&self.context_file)?;
        let directory = context::credentials_directory(&self.context_file);
        let credentials = Credentials::load(&directory).map_err(anyhow::Error::from)?;
        if credentials
            .is_some_and(|own| !Authorities::from_pem(&own.authority).matches(&target.authorities))
        {
            return Ok(Some(format!(
                "this machine is logged in to another cluster; set ROADSTEAD_CONTEXT to a new file, pass --no-login, or delete {} if that cluster is gone",
                directory.display()
            )));
        }
        if is_reachable(&self.external[0]).await || is_reachable(&self.internal[0]).await {
            return Ok(None);
        }
        Ok(Some(format!(
            "this machine cannot reach {}; allow that TCP port, or pass --no-login and run your commands on a server host",
            self.external[0]
        )))
    }

    pub(super) async fn run(&self, issuer: Issuer<'_>, name: &str) -> Result<(), Error> {
        let token = issuer.create("operator").await?;
        let mut joined = join_through(&self.internal, &token, name).await;
        if matches!(joined, Err(JoinError::Reach { .. })) && self.external != self.internal {
            joined = join_through(&self.external, &token, name).await;
        }
        issuer.delete(&token).await;
        // Without a certificate, the context's cluster belongs to another control plane, such as `ctl dev`.
        let before = if context::credentials_directory(&self.context_file).exists() {
            config::read_file_if_any(&self.context_file)?
        } else {
            context::ContextFile::default()
        };
        crate::command::access::join::keep(&self.context_file, before, &joined?).map(drop)
    }
}

async fn join_through(
    servers: &[Endpoint],
    token: &Token,
    name: &str,
) -> Result<Joined, JoinError> {
    let applicant = Applicant::Operator(name.to_owned());
    let mut joined = Box::pin(join::join(&servers[0], token, applicant)).await?;
    joined.servers = servers.to_vec();
    Ok(joined)
}

/// The server may not be listening yet, so a refused connection counts as reachable.
async fn is_reachable(server: &Endpoint) -> bool {
    let (Endpoint::Tls { port, .. }, Some(host)) = (server, server.host()) else {
        return false;
    };
    match timeout(CONNECT_TIMEOUT, TcpStream::connect((host, *port))).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}
