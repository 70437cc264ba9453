//! Expands the project file shorthands `targetGroup`, `path` and `host` to the AWS CLI's format.

use roadstead_base::input::Value;

/// Expands a listener's `targetGroup: web` to a forward action.
pub fn listener(value: Value) -> Value {
    each(value, |name, value| match name.as_str() {
        "targetGroup" => ("defaultActions".to_owned(), forward(value)),
        _ => (name, value),
    })
}

/// Expands a rule's `targetGroup: web` to a forward action, and `path` and `host` to conditions.
pub fn rule(value: Value) -> Value {
    let mut conditions = Vec::new();
    let rest = match value {
        Value::Members(members) => members,
        other => return other,
    };
    let mut members = Vec::new();
    for (name, value) in rest {
        match (name.as_str(), value) {
            ("targetGroup", value) => members.push(("actions".to_owned(), forward(value))),
            ("path", value) => conditions.push(condition("path-pattern", value)),
            ("host", value) => conditions.push(condition("host-header", value)),
            ("conditions", Value::List(values)) => conditions.extend(values),
            (_, value) => members.push((name, value)),
        }
    }
    if !conditions.is_empty() {
        members.push(("conditions".to_owned(), Value::List(conditions)));
    }
    Value::Members(members)
}

/// Renames `targetGroup` to `targetGroupArn` in a service's load balancers.
pub fn service(value: Value) -> Value {
    each(value, |name, value| match (name.as_str(), value) {
        ("loadBalancers", Value::List(values)) => {
            let renamed = values.into_iter().map(|balancer| {
                each(balancer, |name, value| match name.as_str() {
                    "targetGroup" => ("targetGroupArn".to_owned(), value),
                    _ => (name, value),
                })
            });
            (name, Value::List(renamed.collect()))
        }
        (_, value) => (name, value),
    })
}

fn each(value: Value, change: impl Fn(String, Value) -> (String, Value)) -> Value {
    match value {
        Value::Members(members) => {
            let members = members.into_iter();
            Value::Members(members.map(|(name, value)| change(name, value)).collect())
        }
        other => other,
    }
}

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn forward(target_group: Value) -> Value {
    Value::List(vec![Value::Members(vec![
        ("type".to_owned(), text("forward")),
        ("targetGroupArn".to_owned(), target_group),
    ])])
}

fn condition(field: &str, values: Value) -> Value {
    let values = match values {
        Value::List(values) => values,
        one => vec![one],
    };
    Value::Members(vec![
        ("field".to_owned(), text(field)),
        ("values".to_owned(), Value::List(values)),
    ])
}
