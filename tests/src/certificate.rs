//! Generates certificates from a test CA, to stand in for user-supplied ones.

use std::fs;
use std::path::{Path, PathBuf};

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

/// A self-signed CA that clients must trust explicitly.
#[derive(Debug)]
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
}

/// A PEM-encoded certificate and private key.
#[derive(Debug, Clone, Default)]
pub struct Certificate {
    pub certificate: String,
    pub private_key: String,
}

impl Authority {
    /// Creates a CA with this common name.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn new(name: &str) -> anyhow::Result<Self> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key)?.pem();
        Ok(Self {
            issuer: Issuer::new(params, key),
            certificate,
        })
    }

    /// Writes the CA certificate to a file for clients to trust.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        Ok(fs::write(path, &self.certificate)?)
    }

    /// Issues a certificate for these names.
    ///
    /// # Errors
    /// Fails if a name is invalid.
    pub fn issue(&self, names: &[&str]) -> anyhow::Result<Certificate> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let key = KeyPair::generate()?;
        let params = CertificateParams::new(names)?;
        Ok(Certificate {
            certificate: params.signed_by(&key, &self.issuer)?.pem(),
            private_key: key.serialize_pem(),
        })
    }
}

impl Certificate {
    /// Writes the certificate and key into `folder`, and returns their paths.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub fn write(&self, folder: &Path, name: &str) -> anyhow::Result<(PathBuf, PathBuf)> {
        let certificate = folder.join(format!("{name}.pem"));
        let key = folder.join(format!("{name}.key"));
        fs::write(&certificate, &self.certificate)?;
        fs::write(&key, &self.private_key)?;
        Ok((certificate, key))
    }
}
