//! Creates, enables, disables and deletes access keys.

use std::sync::Arc;

use crate::id::AccessKeyId;
use crate::state::ClusterState;
use crate::state::access_key::AccessKey;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::limits::MAX_ACCESS_KEYS;
use crate::state::sealed::Sealed;
use crate::{Event, Exception, Rejection, Timestamp};

/// Enough to give each application and machine its own key.
const MAX_KEYS_PER_USER: usize = 50;

impl ClusterState {
    pub(super) fn create_access_key(
        &mut self,
        id: AccessKeyId,
        (user, needs_user): (String, bool),
        secret: Sealed,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if !crate::state::document::user::is_valid_name(&user) {
            return Err(Rejection::validation(format!(
                "UserName must have 1 to 64 letters, digits and _+=,.@-, not '{user}'."
            )));
        }
        let of_user = self
            .documents
            .contains_key(&DocumentId::new(DocumentKind::User, &user));
        if needs_user && !of_user {
            return Err(Rejection::new(
                Exception::NoSuchEntity,
                format!("The user with name {user} cannot be found."),
            ));
        }
        self.check_room_for(&secret, None)?;
        let own = self.access_keys.values().filter(|key| key.user == user);
        if own.count() >= MAX_KEYS_PER_USER || self.access_keys.len() >= MAX_ACCESS_KEYS {
            return Err(Rejection::limit_exceeded(format!(
                "User {user} has {MAX_KEYS_PER_USER} access keys, or all users together have {MAX_ACCESS_KEYS}; delete some."
            )));
        }
        let key = AccessKey {
            user,
            secret,
            created_at: at,
            of_user,
            inactive: false,
        };
        self.access_keys.insert(id.clone(), Arc::new(key));
        Ok(vec![Event::AccessKeyChanged(id)])
    }

    pub(super) fn switch_access_key(
        &mut self,
        id: &AccessKeyId,
        inactive: bool,
    ) -> Result<Vec<Event>, Rejection> {
        if self.access_key(id)?.inactive == inactive {
            return Ok(Vec::new());
        }
        if let Some(key) = self.access_keys.get_mut(id) {
            Arc::make_mut(key).inactive = inactive;
        }
        Ok(vec![Event::AccessKeyChanged(id.clone())])
    }

    pub(super) fn delete_access_key(&mut self, id: AccessKeyId) -> Result<Vec<Event>, Rejection> {
        self.access_key(&id)?;
        self.access_keys.remove(&id);
        Ok(vec![Event::AccessKeyChanged(id)])
    }
}
