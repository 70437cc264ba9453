//! Console sessions, and the login links that start them.

use serde::{Deserialize, Serialize};

use super::{Document, DocumentKind};
use crate::Timestamp;
use crate::id::AccessKeyId;
use crate::principal::Principal;

/// A session, or the link to one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ConsoleSession {
    pub id: String,
    /// SHA-256 of the token, or of the link's code.
    pub digest: String,
    pub has_begun: bool,
    pub until: Timestamp,
    pub principal: Principal,
    /// Who it is in logs.
    pub name: String,
    /// Tells its user from a later one of the same name.
    pub user_id: Option<String>,
    /// The session ends with the key that began it.
    pub access_key: Option<AccessKeyId>,
}

impl Document for ConsoleSession {
    const KIND: DocumentKind = DocumentKind::ConsoleSession;
}
