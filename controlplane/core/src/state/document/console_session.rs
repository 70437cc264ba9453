//! Console sessions, and the login links that start them.

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::id::AccessKeyId;
use crate::state::principal::Principal;

/// A session, or a login link that starts one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ConsoleSession {
    pub id: String,
    /// SHA-256 of the token, or of the link's code.
    pub digest: String,
    pub has_begun: bool,
    pub until: Timestamp,
    pub principal: Principal,
    /// The caller's name in logs.
    pub name: String,
    /// Distinguishes the user from a later user with the same name.
    pub user_id: Option<String>,
    /// The access key that started the session. The session is valid only as long as the key is.
    pub access_key: Option<AccessKeyId>,
}
