//! Accepts `describe` output as a request, by removing its wrapper and read-only fields.
//!
//! There is one entry for each request type that is read from a file.

use crate::json::Value;

struct Description {
    request: &'static str,
    /// The response fields that contain a description or a list of them.
    wrappers: &'static [&'static str],
    read_only: &'static [&'static str],
    /// Pairs of a field's name in the description and its name in the request.
    renamed: &'static [(&'static str, &'static str)],
    /// The error message for a file that contains a list.
    list: &'static str,
}

const DESCRIPTIONS: [Description; 2] = [
    Description {
        request: "RegisterTaskDefinitionRequest",
        wrappers: &["taskDefinition"],
        read_only: &[
            "taskDefinitionArn",
            "revision",
            "status",
            "requiresAttributes",
            "compatibilities",
            "registeredAt",
            "registeredBy",
            "deregisteredAt",
            "deleteRequestedAt",
        ],
        renamed: &[],
        list: "this is a bare list of containers, without the definition around it: write \
               {\"family\": \"NAME\", \"containerDefinitions\": [...]}",
    },
    Description {
        request: "CreateServiceRequest",
        wrappers: &["service", "services"],
        read_only: &[
            "serviceArn",
            "status",
            "runningCount",
            "pendingCount",
            "platformFamily",
            "roleArn",
            "createdAt",
            "createdBy",
            "deployments",
            "events",
            "taskSets",
            "currentServiceDeployment",
            "currentServiceRevisions",
            "resourceManagementType",
        ],
        renamed: &[("clusterArn", "cluster")],
        list: "this is a list; a request is for one service, with its fields in {}",
    },
];

/// A field's path, name and value.
pub(crate) type Member<'a> = (String, &'a str, &'a Value);

/// Extracts the request fields from either a request or a description.
pub(crate) fn members<'a>(request: &str, given: &'a [(String, Value)]) -> Vec<Member<'a>> {
    let top = |(name, value): &'a (String, Value)| (name.clone(), name.as_str(), value);
    let mut members: Vec<Member<'a>> = given.iter().map(top).collect();
    let Some(description) = DESCRIPTIONS
        .iter()
        .find(|description| description.request == request)
    else {
        return members;
    };
    let is_wrapper = |(_, name, _): &Member<'a>| contains(description.wrappers, name);
    if let Some(at) = members.iter().position(is_wrapper)
        && let Some((path, inner)) = unwrapped(members[at].1, members[at].2)
    {
        members.remove(at);
        let within =
            |(name, value): &'a (String, Value)| (format!("{path}.{name}"), name.as_str(), value);
        members.extend(inner.iter().map(within));
    }
    members.retain(|(_, name, _)| !contains(description.read_only, name));
    for (_, name, _) in &mut members {
        let mut renamed = description.renamed.iter();
        if let Some((_, to)) = renamed.find(|(from, _)| from.eq_ignore_ascii_case(name)) {
            *name = to;
        }
    }
    members
}

/// Returns the error message for a list given in place of a request.
pub(crate) fn about_a_list(request: &str) -> &'static str {
    let description = DESCRIPTIONS
        .iter()
        .find(|description| description.request == request);
    description.map_or("expected fields in {}, found a list", |description| {
        description.list
    })
}

/// Returns the single description in a response. Several would be ambiguous, and give `None`.
fn unwrapped<'a>(name: &str, value: &'a Value) -> Option<(String, &'a [(String, Value)])> {
    match value {
        Value::Members(inner) => Some((name.to_owned(), inner)),
        Value::List(values) => match values.as_slice() {
            [Value::Members(inner)] => Some((format!("{name}[0]"), inner)),
            _ => None,
        },
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Text(_) => None,
    }
}

fn contains(names: &[&str], name: &str) -> bool {
    names
        .iter()
        .any(|candidate| candidate.eq_ignore_ascii_case(name))
}
