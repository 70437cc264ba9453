//! The table of resource types, in `types.json`. Each type comes after those that it can depend on.
//!
//! A call sends every argument whose name matches a field of AWS's request, and then the fields of its `set`. There, an object with
//! the field `argument` stands for that argument's value. These fields apply if the plan has no value:
//!
//! - `default` is sent instead.
//! - `numbered` is sent with the resource's number appended, where the provider would generate a unique value.
//! - `isGuess` means that the provider may send something else, so an error proves nothing.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

/// The first words of the types that Roadstead will never serve. Any other type outside the table is only "not checked".
const OF_OTHER_SERVICES: &str = "api apigatewayv2 appmesh athena backup cloudfront cloudtrail codebuild codepipeline cognito db docdb \
    dynamodb eks elasticache elasticsearch glue kinesis lambda memorydb mq msk opensearch rds redshift s3 ses sesv2 sfn sqs vpclattice";

static TYPES: LazyLock<Vec<Type>> =
    LazyLock::new(|| serde_json::from_str(include_str!("types.json")).expect("the table is valid"));

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Type {
    kind: String,
    /// Patterns for the types that its handlers look up. If the dry run lacks one of their resources, an error proves nothing.
    pub needs: String,
    /// JSON pointers into the response of the first call.
    pub id: Option<String>,
    pub arn: Option<String>,
    /// The endings of the arguments in which other resources name one of this type.
    named_by: String,
    /// Paths that AWS's model leaves out.
    pub(super) extra_fields: String,
    pub calls: Vec<Call>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Call {
    pub action: String,
    pub(super) on: Occasion,
    /// The call is made only if this argument is set, and once for each of its blocks.
    pub(super) each: Option<String>,
    pub(super) set: Map<String, Value>,
}

#[derive(Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Occasion {
    #[default]
    Create,
    /// Sends only the arguments that change.
    Update,
    Both,
}

/// Types outside the table come first, so that their absence is known when others need them.
pub(super) fn position(kind: &str) -> Option<usize> {
    TYPES.iter().position(|entry| entry.kind == kind)
}

/// Returns the types whose ID or ARN an argument takes.
pub(super) fn named_by(argument: &str) -> Vec<&'static str> {
    let named = TYPES.iter().filter(|entry| {
        let mut endings = entry.named_by.split_whitespace();
        endings.any(|ending| argument.ends_with(ending))
    });
    named.map(|entry| entry.kind.as_str()).collect()
}

#[must_use]
pub fn find(kind: &str) -> Option<&'static Type> {
    position(kind).map(|index| &TYPES[index])
}

#[must_use]
pub fn is_of_other_service(kind: &str) -> bool {
    let mut services = OF_OTHER_SERVICES.split(' ');
    services.any(|service| kind.split('_').next() == Some(service))
}

#[cfg(test)]
mod tests {
    use roadstead_core::wildcard;

    use super::*;

    #[test]
    fn a_type_comes_after_those_that_it_needs() {
        for (index, entry) in TYPES.iter().enumerate() {
            for pattern in entry.needs.split_whitespace() {
                let mut later = TYPES[index..].iter();
                let needed = later.find(|other| wildcard::matches(pattern, &other.kind));
                assert!(needed.is_none(), "{} needs {pattern}", entry.kind);
            }
        }
    }
}
