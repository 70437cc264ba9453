//! Command-line flags for a listener's protocol.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::elb::{Certificate, MutualAuthenticationAttributes};

use crate::command::lookup::name;

/// Listener protocol: HTTPS with a certificate, otherwise HTTP or TCP.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Args {
    /// Serve HTTPS with this certificate (domain name or ARN).
    #[arg(long, value_name = "CERTIFICATE")]
    certificate: Option<String>,
    /// Require client certificates signed by a CA in this PEM file (mutual TLS).
    #[arg(long, value_name = "FILE")]
    client_authority: Option<String>,
    /// Stop requiring client certificates.
    #[arg(long, conflicts_with = "client_authority")]
    no_client_authority: bool,
    /// Serve HTTP without TLS (the default for a new listener).
    #[arg(long, conflicts_with_all = ["certificate", "client_authority", "no_client_authority"])]
    plain: bool,
    /// Forward TCP connections unchanged.
    ///
    /// Rules on a TCP listener can match the source address (--source-ip) and the TLS server name (--host).
    #[arg(long, conflicts_with_all = ["certificate", "client_authority", "no_client_authority", "plain"])]
    tcp: bool,
    /// Forward UDP datagrams.
    #[arg(long, conflicts_with_all = ["certificate", "client_authority", "no_client_authority", "plain", "tcp"])]
    udp: bool,
}

impl Args {
    pub(crate) fn is_empty(&self) -> bool {
        !self.plain
            && !self.tcp
            && !self.udp
            && self.certificate.is_none()
            && self.client_authority.is_none()
            && !self.no_client_authority
    }

    /// Returns the protocol, if one was chosen.
    pub(crate) fn name(&self) -> Option<&'static str> {
        match (self.plain, self.tcp, self.is_empty()) {
            _ if self.udp => Some("UDP"),
            (true, ..) => Some("HTTP"),
            (_, true, _) => Some("TCP"),
            (false, false, true) => None,
            (false, false, false) => Some("HTTPS"),
        }
    }

    /// Returns the certificate that was given.
    pub(crate) async fn certificates(
        &self,
        connection: &Connection,
    ) -> Result<Vec<Certificate>, Error> {
        match &self.certificate {
            Some(name) => Ok(vec![certificate(connection, name).await?]),
            None => Ok(Vec::new()),
        }
    }

    /// Returns the mutual TLS settings, if any were given.
    pub(crate) fn mutual_authentication(
        &self,
    ) -> Result<Option<MutualAuthenticationAttributes>, Error> {
        let client_authority = match &self.client_authority {
            Some(file) => Some(input::read_text(file)?),
            None if self.no_client_authority => None,
            None => return Ok(None),
        };
        let mode = if client_authority.is_some() {
            "verify"
        } else {
            "off"
        };
        Ok(Some(MutualAuthenticationAttributes {
            mode: Some(mode.to_owned()),
            client_authority,
        }))
    }
}

/// Resolves a domain name or ARN to a listener certificate.
pub(crate) async fn certificate(connection: &Connection, name: &str) -> Result<Certificate, Error> {
    Ok(Certificate {
        certificate_arn: Some(name::certificate(connection, name).await?),
        is_default: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_makes_it_https_and_nothing_says_nothing() {
        let nothing = Args::default();
        assert_eq!((nothing.name(), nothing.is_empty()), (None, true));
        let secure = Args {
            certificate: Some("a.example".into()),
            ..Args::default()
        };
        assert_eq!(secure.name(), Some("HTTPS"));
        assert_eq!(secure.mutual_authentication().unwrap(), None);
        let plain = Args {
            plain: true,
            ..Args::default()
        };
        assert_eq!(plain.name(), Some("HTTP"));
        let open = Args {
            no_client_authority: true,
            ..Args::default()
        };
        let mode = open.mutual_authentication().unwrap().unwrap().mode;
        assert_eq!(mode.as_deref(), Some("off"));
    }
}
