//! Creates, modifies and deletes target groups.

use std::sync::Arc;

use crate::id::TargetGroupName;
use crate::state::ClusterState;
use crate::state::target_group::{TargetGroup, TargetGroupSpec, group_not_found};
use crate::{Cause, Event, Exception, Rejection};

const MAX_NAME_LENGTH: usize = 32;

impl ClusterState {
    pub(crate) fn create_target_group(
        &mut self,
        name: TargetGroupName,
        spec: TargetGroupSpec,
    ) -> Result<Vec<Event>, Rejection> {
        check_name(name.as_str())?;
        spec.check()?;
        self.check_external_targets(&name, &spec)?;
        match self.target_groups.get(&name) {
            Some(known) if known.spec == spec => return Ok(Vec::new()),
            Some(_) => {
                return Err(Rejection::new(
                    Exception::DuplicateTargetGroupName,
                    format!(
                        "A target group with the name '{name}' exists already with other settings."
                    ),
                )
                .because(Cause::TargetGroupExists));
            }
            None => {}
        }
        let tags = Vec::new();
        self.target_groups
            .insert(name.clone(), Arc::new(TargetGroup { name, spec, tags }));
        Ok(self.routing_changed())
    }

    pub(crate) fn modify_target_group(
        &mut self,
        name: &TargetGroupName,
        spec: TargetGroupSpec,
        before: Option<&TargetGroupSpec>,
    ) -> Result<Vec<Event>, Rejection> {
        spec.check()?;
        self.check_external_targets(name, &spec)?;
        let group = self
            .target_groups
            .get_mut(name)
            .ok_or_else(|| group_not_found(name))?;
        if before.is_some_and(|before| group.spec != *before) {
            return Err(Rejection::stale(format!(
                "target group '{name}' has changed meanwhile; look again, and try again"
            )));
        }
        if group.spec == spec {
            return Ok(Vec::new());
        }
        Arc::make_mut(group).spec = spec;
        Ok(self.routing_changed())
    }

    pub(super) fn delete_target_group(
        &mut self,
        name: &TargetGroupName,
    ) -> Result<Vec<Event>, Rejection> {
        if !self.target_groups.contains_key(name) {
            return Err(group_not_found(name));
        }
        if self.target_group_in_use(name) {
            return Err(Rejection::new(
                Exception::ResourceInUse,
                format!("Target group '{name}' is currently in use by a listener or a rule"),
            )
            .because(Cause::TargetGroupInUse));
        }
        self.check_none_fails_over_to(name)?;
        self.target_groups.remove(name);
        Ok(self.routing_changed())
    }
}

/// ELB: at most 32 letters, digits and hyphens, none at either end.
pub(super) fn check_name(name: &str) -> Result<(), Rejection> {
    let allowed = |character: char| character.is_ascii_alphanumeric() || character == '-';
    if (1..=MAX_NAME_LENGTH).contains(&name.len())
        && name.chars().all(allowed)
        && !name.starts_with('-')
        && !name.ends_with('-')
    {
        return Ok(());
    }
    Err(Rejection::validation(format!(
        "name '{name}' must have 1 to 32 letters, digits or hyphens, and no hyphen at either end"
    )))
}
