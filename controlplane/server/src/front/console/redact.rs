//! Removes credentials from the few responses that contain any, so that they never reach a page.

use roadstead_core::alarm::Action;
use roadstead_core::scaling::alarm_rule::action;
use serde_json::Value;

use crate::webhook;

/// Returns the JSON response of an operation without its credentials.
pub(super) fn response(operation: &str, response: String) -> String {
    let redact: fn(&mut Value) = match operation {
        "PutChannel" => |value| value["signingKey"] = Value::Null,
        "PutOperator" => |value| value["token"] = Value::Null,
        "DescribeAlarms" => alarm_webhooks,
        _ => return response,
    };
    let mut value: Value = serde_json::from_str(&response).expect("handlers return JSON");
    redact(&mut value);
    value.to_string()
}

/// The path of a webhook is often its password.
fn alarm_webhooks(response: &mut Value) {
    for alarm in items(response, "MetricAlarms") {
        for field in ["AlarmActions", "OKActions", "InsufficientDataActions"] {
            for target in items(alarm, field) {
                if let Some(Action::Call(url)) = target.as_str().map(action)
                    && !url.starts_with("arn:")
                {
                    *target = Value::String(webhook::public_part(&url));
                }
            }
        }
    }
}

fn items<'a>(object: &'a mut Value, field: &str) -> &'a mut [Value] {
    match object.get_mut(field) {
        Some(Value::Array(items)) => items.as_mut_slice(),
        _ => &mut [],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn credentials_are_removed_and_other_fields_remain() {
        let alarm = json!({"OKActions": ["https://public.example/hidden"]});
        for (operation, value) in [
            (
                "PutChannel",
                json!({"channel": "public", "signingKey": "hidden"}),
            ),
            (
                "PutOperator",
                json!({"operator": "public", "token": "hidden"}),
            ),
            ("DescribeAlarms", json!({"MetricAlarms": [alarm]})),
        ] {
            let text = response(operation, value.to_string());
            assert!(
                text.contains("public") && !text.contains("hidden"),
                "{text}"
            );
        }
    }
}
