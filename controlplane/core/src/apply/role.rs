//! Creates, changes and deletes IAM roles.

use std::sync::Arc;

use crate::id::RoleName;
use crate::state::ClusterState;
use crate::state::limits::MAX_ROLES;
use crate::state::role::{Role, RoleChange};
use crate::{Event, Exception, Rejection};

impl ClusterState {
    pub(super) fn create_role(&mut self, role: Role) -> Result<Vec<Event>, Rejection> {
        role.check()?;
        let name = role.name.clone();
        if self.roles.contains_key(&name) {
            return Err(Rejection::new(
                Exception::EntityAlreadyExists,
                format!("Role with name {name} already exists."),
            ));
        }
        if self.roles.len() >= MAX_ROLES {
            return Err(Rejection::limit_exceeded(format!(
                "The limit of {MAX_ROLES} roles has been reached; delete some."
            )));
        }
        self.roles.insert(name.clone(), Arc::new(role));
        Ok(vec![Event::RoleChanged(name)])
    }

    pub(super) fn change_role(
        &mut self,
        name: &RoleName,
        change: RoleChange,
    ) -> Result<Vec<Event>, Rejection> {
        let before = self.role(name)?;
        let mut role = Role::clone(before);
        role.change(change)?;
        role.check()?;
        if role == **before {
            return Ok(Vec::new());
        }
        self.roles.insert(name.clone(), Arc::new(role));
        Ok(vec![Event::RoleChanged(name.clone())])
    }

    pub(super) fn delete_role(&mut self, name: &RoleName) -> Result<Vec<Event>, Rejection> {
        let role = self.role(name)?;
        if !role.attached_policies.is_empty() {
            return Err(Rejection::new(
                Exception::DeleteConflict,
                "Cannot delete entity, must detach all policies first.",
            ));
        }
        if !role.inline_policies.is_empty() {
            return Err(Rejection::new(
                Exception::DeleteConflict,
                "Cannot delete entity, must delete policies first.",
            ));
        }
        self.roles.remove(name);
        Ok(vec![Event::RoleChanged(name.clone())])
    }
}
