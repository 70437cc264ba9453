//! A process's TLS identity: its certificate, its private key and the shared certificate authority (CA).

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::{fmt, io};

use tonic::transport::{Certificate, ClientTlsConfig, Identity};

use crate::durable;

/// The name in every server certificate. Clients verify this name, because server addresses may change.
pub const SERVER_NAME: &str = "server.roadstead";

const AUTHORITY: &str = "authority.pem";
const CERTIFICATE: &str = "certificate.pem";
const KEY: &str = "key.pem";

/// An error loading or saving credentials.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {}", .path.display())]
pub struct CredentialsError {
    pub operation: &'static str,
    pub path: PathBuf,
    #[source]
    pub cause: io::Error,
}

/// A certificate, its private key and the trusted CA certificates, all PEM-encoded.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub authority: String,
    pub certificate: String,
    pub key: String,
}

impl Credentials {
    /// Returns the credentials directory inside a role's data directory.
    #[must_use]
    pub fn directory(data_dir: &Path) -> PathBuf {
        data_dir.join("tls")
    }

    /// Loads credentials written by [`Credentials::save`]. Returns `None` if there is no certificate.
    ///
    /// # Errors
    /// Fails if one of the other files is missing, or a file cannot be read.
    pub fn load(directory: &Path) -> Result<Option<Self>, CredentialsError> {
        if !directory.join(CERTIFICATE).exists() {
            return Ok(None);
        }
        let read = |name| {
            let path = directory.join(name);
            fs::read_to_string(&path).map_err(|cause| failed("read", &path, cause))
        };
        Ok(Some(Self {
            authority: read(AUTHORITY)?,
            key: read(KEY)?,
            certificate: read(CERTIFICATE)?,
        }))
    }

    /// Saves the credentials, readable only by the owner. The certificate is written last, so its presence implies that
    /// the other files exist.
    ///
    /// # Errors
    /// Fails if the directory cannot be written.
    pub fn save(&self, directory: &Path) -> Result<(), CredentialsError> {
        let made = DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory);
        made.map_err(|cause| failed("create", directory, cause))?;
        for (name, text) in [
            (AUTHORITY, &self.authority),
            (KEY, &self.key),
            (CERTIFICATE, &self.certificate),
        ] {
            let path = directory.join(name);
            durable::replace(&path, text.as_bytes())
                .map_err(|cause| failed("write", &path, cause))?;
        }
        Ok(())
    }

    /// Returns the client configuration for mutual TLS.
    #[must_use]
    pub fn client_config(&self) -> ClientTlsConfig {
        self.trust_config().identity(self.identity())
    }

    /// Returns a TLS configuration that verifies the server but presents no client certificate.
    pub(crate) fn trust_config(&self) -> ClientTlsConfig {
        ClientTlsConfig::new()
            .domain_name(SERVER_NAME)
            .ca_certificate(Certificate::from_pem(&self.authority))
            .timeout(crate::timeouts::HANDSHAKE_TIMEOUT)
    }

    /// Returns the certificate with its key.
    #[must_use]
    pub fn identity(&self) -> Identity {
        Identity::from_pem(self.chain(), &self.key)
    }

    /// Appends the CA certificate, because a joining client only knows its digest.
    pub(crate) fn chain(&self) -> String {
        format!("{}{}", self.certificate, self.authority)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Credentials")
            .finish_non_exhaustive()
    }
}

fn failed(operation: &'static str, path: &Path, cause: io::Error) -> CredentialsError {
    let path = path.to_owned();
    CredentialsError {
        operation,
        path,
        cause,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn saved_credentials_load_and_only_their_owner_can_read_the_key() {
        let folder = tempfile::tempdir().unwrap();
        let directory = Credentials::directory(folder.path());
        assert_eq!(Credentials::load(&directory).unwrap(), None);
        let credentials = Credentials {
            authority: "a".into(),
            certificate: "c".into(),
            key: "k".into(),
        };
        for _ in 0..2 {
            credentials.save(&directory).unwrap();
        }
        assert_eq!(Credentials::load(&directory).unwrap(), Some(credentials));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&directory), 0o700);
        assert_eq!(mode(&directory.join(KEY)), 0o600);
        fs::remove_file(directory.join(KEY)).unwrap();
        let error = Credentials::load(&directory).unwrap_err().to_string();
        assert!(error.contains("key.pem"), "{error}");
    }

    #[test]
    fn a_key_is_not_shown() {
        let credentials = Credentials {
            authority: "a".into(),
            certificate: "c".into(),
            key: "secret".into(),
        };
        assert_eq!(format!("{credentials:?}"), "Credentials { .. }");
    }
}
