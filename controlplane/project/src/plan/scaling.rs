//! Plans the changes to auto scaling.

use roadstead_core::state::release::Kind;
use serde_json::{Value as Json, json};

use crate::difference;
use crate::scaling::Put;
use crate::{Action, Change, Current};

/// The optional fields that depend on no other.
const KEPT_IN_ALARMS: [&str; 3] = ["ActionsEnabled", "AlarmDescription", "TreatMissingData"];

/// Each alarm must follow its policy.
pub(crate) fn plan(puts: &[Put], current: &Current) -> Vec<Change> {
    let (mut changes, mut policy) = (Vec::new(), &Json::Null);
    for mut put in puts.iter().cloned() {
        let mut existing = current
            .scaling
            .get(&(put.kind, put.name.clone()))
            .unwrap_or(&Json::Null);
        if put.kind == Kind::ScalingPolicy {
            policy = existing;
        } else if put.kind == Kind::ScalingAlarm {
            put.invoke(policy, existing);
            if policy.is_null() {
                existing = policy;
            }
        }
        changes.push(change(existing, put));
    }
    changes
}

/// Compares the fields that the request sets. `current` is null if the resource does not exist.
pub(crate) fn change(current: &Json, mut put: Put) -> Change {
    let mut compared = json!({});
    if let Some(fields) = put.input.as_object_mut() {
        // The request replaces the whole alarm, but an omitted field keeps its value.
        for field in KEPT_IN_ALARMS
            .iter()
            .filter(|_| put.kind == Kind::ScalingAlarm)
        {
            if let Some(value @ Json::Null) = fields.get_mut(*field) {
                value.clone_from(&current[field]);
            }
        }
        fields.retain(|_, value| !(value.is_null() || value.as_array().is_some_and(Vec::is_empty)));
        for field in fields.keys() {
            compared[field] = current[field].clone();
        }
    }
    let (kind, name) = (put.kind, put.name.clone());
    if current.is_null() {
        return Change::of(kind, &name, Action::CreateScaling(Box::new(put)));
    }
    let differences = difference::between(&compared, &put.input);
    let action = if differences.is_empty() {
        Action::Keep
    } else {
        Action::ModifyScaling(Box::new(put))
    };
    Change {
        differences,
        ..Change::of(kind, &name, action)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_fields_in_the_file_are_compared() {
        let action = |current: Json| {
            let input = json!({"MinCapacity": null, "MaxCapacity": 3});
            let put = Put {
                resource: String::new(),
                kind: Kind::ScalableTarget,
                name: String::new(),
                policy: None,
                input,
            };
            change(&current, put).action
        };
        assert_eq!(
            action(json!({"MinCapacity": 1, "MaxCapacity": 3})),
            Action::Keep
        );
        assert!(matches!(
            action(json!({"MaxCapacity": 2})),
            Action::ModifyScaling(_)
        ));
        assert!(matches!(action(Json::Null), Action::CreateScaling(_)));
    }
}
