//! `ctl certificate`

pub(crate) mod order;

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::acm::{
    CertificateSummary, DeleteCertificateRequest, DescribeCertificateRequest,
    DescribeCertificateResponse, ImportCertificateRequest, ListCertificatesRequest,
    ListCertificatesResponse, acm_rpc,
};

use crate::command::lookup::name;
use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Order(order::Command),
    /// Import a certificate for HTTPS listeners, or replace one.
    ///
    /// Imported certificates are not renewed automatically.
    #[command(after_help = "\
Examples:
  ctl certificate import --certificate shop.pem --private-key shop.key
  ctl certificate import --certificate new.pem --private-key new.key --replace shop.example")]
    Import {
        /// PEM file with the certificate, optionally followed by its chain.
        #[arg(long, value_name = "FILE")]
        certificate: String,
        /// PEM file with the private key.
        ///
        /// The key is stored encrypted, and is never displayed.
        #[arg(long, value_name = "FILE")]
        private_key: String,
        /// PEM file with the intermediate certificates.
        #[arg(long, value_name = "FILE")]
        chain: Option<String>,
        /// Certificate to replace, by ARN or domain name.
        ///
        /// New connections use the new certificate immediately, and existing connections stay open.
        #[arg(long, value_name = "CERTIFICATE")]
        replace: Option<String>,
    },
    /// List certificates and their expiry dates.
    List,
    /// Show a certificate and the listeners that use it.
    Describe {
        /// ARN or domain name of the certificate.
        certificate: String,
    },
    /// Delete a certificate that no listener uses.
    Delete {
        /// ARN or domain name of the certificate.
        certificate: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Order(command) => order::run(command, connection).await,
        Command::Import {
            certificate,
            private_key,
            chain,
            replace,
        } => {
            let pem = input::read_text(&certificate)?;
            let (own, mut rest) = split(&pem);
            if let Some(chain) = chain {
                rest.push_str(&input::read_text(&chain)?);
            }
            let certificate_arn = match replace {
                Some(replaced) => Some(name::certificate(connection, &replaced).await?),
                None => None,
            };
            let request = ImportCertificateRequest {
                certificate_arn,
                certificate: Some(own.into_bytes()),
                private_key: Some(input::read_text(&private_key)?.into_bytes()),
                certificate_chain: (!rest.is_empty()).then(|| rest.into_bytes()),
                ..ImportCertificateRequest::default()
            };
            let response = connection
                .call(acm_rpc::ImportCertificate, &request)
                .await?;
            connection.show(&response, |response| {
                response.certificate_arn.clone().unwrap_or_default()
            })
        }
        Command::List => {
            let certificate_summary_list = list(connection).await?;
            let all = ListCertificatesResponse {
                certificate_summary_list,
                next_token: None,
            };
            connection.show(&all, |all| {
                views::certificate::list(&all.certificate_summary_list)
            })
        }
        Command::Describe { certificate } => {
            let arn = name::certificate(connection, &certificate).await?;
            order::show(connection, &arn).await
        }
        Command::Delete { certificate } => {
            let request = DeleteCertificateRequest {
                certificate_arn: Some(name::certificate(connection, &certificate).await?),
            };
            let response = connection
                .call(acm_rpc::DeleteCertificate, &request)
                .await?;
            connection.show(&response, |_| {
                format!("certificate {certificate} is deleted")
            })
        }
    }
}

async fn describe(
    connection: &Connection,
    arn: &str,
) -> Result<DescribeCertificateResponse, Error> {
    let request = DescribeCertificateRequest {
        certificate_arn: Some(arn.to_owned()),
    };
    connection
        .call(acm_rpc::DescribeCertificate, &request)
        .await
}

/// Returns every certificate.
pub(crate) async fn list(connection: &Connection) -> Result<Vec<CertificateSummary>, Error> {
    list_for(connection, None).await
}

/// Lists at least the certificates that cover a host name.
pub(crate) async fn list_for(
    connection: &Connection,
    host: Option<&str>,
) -> Result<Vec<CertificateSummary>, Error> {
    every_page(async |next_token| {
        let request = ListCertificatesRequest {
            next_token,
            covers: host.map(str::to_owned),
            ..ListCertificatesRequest::default()
        };
        let page = connection.call(acm_rpc::ListCertificates, &request).await?;
        Ok((page.certificate_summary_list, page.next_token))
    })
    .await
}

/// Splits the leaf certificate from the rest of the chain, because CAs often issue both in one file.
fn split(pem: &str) -> (String, String) {
    const END: &str = "-----END CERTIFICATE-----";
    match pem.find(END) {
        Some(end) => {
            let (own, rest) = pem.split_at(end + END.len());
            let rest = rest.trim_start();
            (format!("{own}\n"), rest.to_owned())
        }
        None => (pem.to_owned(), String::new()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_the_whole_chain_is_split_after_the_first_certificate() {
        let block = |name: &str| {
            format!("-----BEGIN CERTIFICATE-----\n{name}\n-----END CERTIFICATE-----\n")
        };
        let (own, rest) = split(&format!("{}{}", block("leaf"), block("ca")));
        assert_eq!((own, rest), (block("leaf"), block("ca")));
        assert_eq!(split(&block("leaf")), (block("leaf"), String::new()));
        assert_eq!(split("no PEM"), ("no PEM".to_owned(), String::new()));
    }
}
