//! Selects the cryptography of every TLS connection and certificate.

use rustls::crypto::{CryptoProvider, ring};

/// Returns ring's provider.
#[must_use]
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but the rest of the binary uses it: docs/design/0019"
)]
pub fn provider() -> CryptoProvider {
    ring::default_provider()
}

/// Makes [`provider`] the default of this process, for libraries that build their own TLS clients.
pub fn install() {
    // An error means that it is installed already.
    let _ = provider().install_default();
}

/// Generates a P-256 key. ACME accounts need that curve, and every TLS client supports it.
///
/// # Errors
/// Fails if the system has no randomness.
pub fn generate_key() -> Result<rcgen::KeyPair, rcgen::Error> {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}
