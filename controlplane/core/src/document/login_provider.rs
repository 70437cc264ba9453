//! The OpenID Connect provider that operators log in with.

use serde::{Deserialize, Serialize};

use super::{Document, DocumentKind};
use crate::state::sealed::Sealed;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Provider {
    /// Without `https://`.
    pub issuer: String,
    pub client_id: String,
    pub client_secret: Option<Sealed>,
    pub claim: String,
    pub device_endpoint: String,
    pub token_endpoint: String,
}

impl Document for Provider {
    const KIND: DocumentKind = DocumentKind::LoginProvider;
}
