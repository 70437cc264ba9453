//! The `ctl certificate` subcommands that order certificates through ACME.

use std::time::{Duration, Instant, SystemTime};

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::acm::{
    Account, RegisterAccountRequest, RenewCertificateRequest, RequestCertificateRequest, acm_rpc,
    acme_rpc,
};

use super::describe;
use crate::command::lookup::name;
use crate::views;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const ISSUE_TIMEOUT: Duration = Duration::from_secs(300);
/// One attempt per validation method, made back to back.
const ATTEMPTS: u32 = 2;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Register an account with an ACME certificate authority (CA).
    ///
    /// You need an account before you can request certificates.
    #[command(after_help = "\
Examples:
  ctl certificate register --directory https://acme-v02.api.letsencrypt.org/directory \\
    --email ops@shop.example --agree-to-terms")]
    Register {
        /// URL of the CA's ACME directory.
        ///
        /// For Let's Encrypt, use `https://acme-v02.api.letsencrypt.org/directory`.
        #[arg(long, value_name = "URL")]
        directory: String,
        /// Contact email address for the account.
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Agree to the CA's terms of service.
        ///
        /// Without this flag, the command tells you where to read the terms.
        #[arg(long)]
        agree_to_terms: bool,
        /// PEM file with the root certificate to trust for the ACME directory.
        ///
        /// Needed only if the servers do not already trust the directory's HTTPS certificate.
        #[arg(long, value_name = "FILE")]
        ca_bundle: Option<String>,
    },
    /// Show the ACME account.
    Account,
    /// Request a certificate from the ACME certificate authority.
    ///
    /// Waits up to 5 minutes for the certificate to be issued. It is then renewed automatically.
    #[command(after_help = "Examples:\n  ctl certificate request shop.example www.shop.example")]
    Request {
        /// Domain names for the certificate.
        ///
        /// Each name must resolve to your load balancers.
        #[arg(required = true)]
        names: Vec<String>,
        /// Do not wait for the certificate to be issued.
        #[arg(long)]
        no_wait: bool,
    },
    /// Renew an ACME certificate now, and wait for it to be issued.
    Renew {
        /// ARN or domain name of the certificate.
        certificate: String,
    },
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let view = |account: &Account| format!("account {} at {}", account.url(), account.directory());
    match command {
        Command::Register {
            directory,
            email,
            agree_to_terms,
            ca_bundle,
        } => {
            let request = RegisterAccountRequest {
                directory: Some(directory),
                email,
                agree_to_terms: Some(agree_to_terms),
                ca_bundle: ca_bundle.as_deref().map(input::read_text).transpose()?,
            };
            let account = connection.call(acme_rpc::RegisterAccount, &request).await?;
            connection.show(&account, view)
        }
        Command::Account => {
            let account = connection.get(acme_rpc::DescribeAccount).await?;
            connection.show(&account, view)
        }
        Command::Request { names, no_wait } => {
            let arn = request(connection, &names).await?;
            if !no_wait {
                until_issued(connection, &arn, None).await?;
            }
            show(connection, &arn).await
        }
        Command::Renew { certificate } => {
            let arn = name::certificate(connection, &certificate).await?;
            let before = describe(connection, &arn)
                .await?
                .certificate
                .unwrap_or_default();
            renew(connection, &arn).await?;
            until_issued(connection, &arn, before.imported_at).await?;
            show(connection, &arn).await
        }
    }
}

/// Requests a certificate for `names` and returns its ARN.
pub(in crate::command) async fn request(
    connection: &Connection,
    names: &[String],
) -> Result<String, Error> {
    let request = RequestCertificateRequest {
        domain_name: names.first().cloned(),
        subject_alternative_names: names.iter().skip(1).cloned().collect(),
        ..Default::default()
    };
    let response = connection
        .call(acm_rpc::RequestCertificate, &request)
        .await?;
    Ok(response.certificate_arn.unwrap_or_default())
}

async fn renew(connection: &Connection, arn: &str) -> Result<(), Error> {
    let request = RenewCertificateRequest {
        certificate_arn: Some(arn.to_owned()),
    };
    connection
        .call(acm_rpc::RenewCertificate, &request)
        .await
        .map(drop)
}

/// Waits for an issued certificate newer than `than`. A previously failed order is retried immediately.
pub(in crate::command) async fn until_issued(
    connection: &Connection,
    arn: &str,
    than: Option<f64>,
) -> Result<(), Error> {
    let (begun, mut is_first) = (Instant::now(), true);
    loop {
        let certificate = describe(connection, arn)
            .await?
            .certificate
            .unwrap_or_default();
        if certificate.status() == "ISSUED" && certificate.imported_at > than {
            return Ok(());
        }
        let order = certificate.order.clone().unwrap_or_default();
        // The authority can postpone the next attempt for days.
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let is_postponed =
            order.failures() > 0 && order.next_attempt_at() > (now + ISSUE_TIMEOUT).as_secs_f64();

        if std::mem::take(&mut is_first) && order.failures() > 0 {
            renew(connection, arn).await?;
        } else if order.failures() >= ATTEMPTS || is_postponed || begun.elapsed() > ISSUE_TIMEOUT {
            let name = certificate.domain_name();
            let why = order.failure.as_deref().unwrap_or("no answer");
            return Err(Error::InvalidInput(format!(
                "the certificate for {name} was not issued: {why}\nhint: {}",
                hint(why)
            )));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Mentions DNS only if a challenge failed. The control plane starts such a failure with the challenge type.
fn hint(failure: &str) -> String {
    let retry = "the request is retried automatically, or run this command again to retry now";
    if failure.starts_with("http-01:") || failure.starts_with("tls-alpn-01:") {
        format!("the name must resolve to the load balancers, on port 80 or 443; {retry}")
    } else {
        retry.to_owned()
    }
}

pub(super) async fn show(connection: &Connection, arn: &str) -> Result<(), Error> {
    connection.show(&describe(connection, arn).await?, |response| {
        views::certificate::detail(response.certificate.as_ref())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failed_challenge_is_blamed_on_dns() {
        assert!(hint("http-01: the authority says: connection refused").contains("must resolve"));
        assert!(!hint("the authority rejects the account").contains("must resolve"));
    }
}
