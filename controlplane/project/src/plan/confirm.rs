//! Corrects a plan by the result of its dry run, so that it prints the changes that happen.

use roadstead_core::state::release::{Kind, Verb};

use super::Change;
use super::deployment::{forces_deployment, has_check, new_check};
use super::merge::digest;
use crate::live::Description;
use crate::{Action, Current, difference, fields};

/// The API fills in defaults and respells values, so only its result shows whether a request changes anything.
pub fn confirm(changes: &mut [Change], before: &Current, after: &Current) {
    // A service needs no deployment for a health check that turns out to be the same. The check comes after the service.
    let mut same_checks = Vec::new();
    for change in changes.iter_mut().rev() {
        change
            .undescribed
            .retain(|cause| !same_checks.contains(cause));
        if let Action::UpdateService(request) = &mut change.action
            && !change.undescribed.iter().any(forces_deployment)
        {
            request.force_new_deployment = None;
        }

        let [old, new] =
            [before, after].map(|state| Description::find(state, change.kind, &change.name));
        let Some(new) = new else { continue };
        let values = new.values();

        if let Some(fields) = &mut change.fields {
            for path in &fields.changed {
                if let Some((recorded, value)) = fields.declared.get_mut(path).zip(values.get(path))
                {
                    *recorded = digest(path, value);
                }
            }
        }

        let Some(mut old) = old.filter(|_| change.action.verb() == Verb::Change) else {
            continue;
        };
        let changed = fields::changed(&old.values(), &values);
        if changed.is_empty() && change.undescribed.is_empty() {
            change.action = Action::Keep;
        }
        if change.kind == Kind::TargetGroup && !has_check(&changed) {
            same_checks.push(new_check(&change.name));
        }

        // Entries are compared by position, so both sides need one order.
        old.set(&old.values());
        let old_json = old.to_json();
        old.set(&values);
        change.differences = difference::between(&old_json, &old.to_json());
        if let Some(fields) = &mut change.fields {
            fields.changed = changed;
        }
    }
}
