//! Stores and deletes environment files.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::environment_file::EnvironmentFile;
use crate::state::limits::MAX_ENVIRONMENT_FILES;
use crate::state::sealed::Sealed;
use crate::{Event, Rejection, Timestamp};

/// A bucket's name, a slash and a key.
const MAX_OBJECT_LENGTH: usize = 63 + 1 + 1024;

impl ClusterState {
    pub(crate) fn put_environment_file(
        &mut self,
        object: String,
        content: Sealed,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if object.len() > MAX_OBJECT_LENGTH {
            return Err(Rejection::invalid(format!(
                "The name of an environment file may have at most {MAX_OBJECT_LENGTH} bytes."
            )));
        }
        let before = self.environment_files.get(&object);
        self.check_room_for(&content, before.map(|before| &before.content))?;
        if self.environment_files.len() >= MAX_ENVIRONMENT_FILES
            && !self.environment_files.contains_key(&object)
        {
            return Err(Rejection::limit_exceeded(format!(
                "The limit of {MAX_ENVIRONMENT_FILES} environment files has been reached; delete some."
            )));
        }
        let file = EnvironmentFile {
            content,
            changed_at: at,
        };
        self.environment_files
            .insert(object.clone(), Arc::new(file));
        Ok(vec![Event::EnvironmentFileChanged(object)])
    }

    pub(super) fn delete_environment_file(
        &mut self,
        object: String,
    ) -> Result<Vec<Event>, Rejection> {
        self.environment_file(&object)?;
        self.environment_files.remove(&object);
        Ok(vec![Event::EnvironmentFileChanged(object)])
    }
}
