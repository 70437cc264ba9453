//! Tags in requests and responses: the formats in which AWS's services write them, and the error codes for invalid ones.

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use roadstead_core::state::document::Tag;
use roadstead_core::state::tag;
pub(crate) use roadstead_core::state::tag::{TagChange, TagPairs};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use roadstead_proto::{acm, ecs, elb, secretsmanager, ssm};
use roadstead_wire::protocol::Service;
use serde::{Deserialize, Serialize};

use crate::error::{INVALID_TAG, TOO_MANY_TAGS};

/// The tags of a request. As a field of a request, it reads a list of `Key` and `Value`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(from = "Vec<Tag>")]
pub(crate) struct Tags(TagPairs);

impl Tags {
    /// Reads tags in any format, and drops exact duplicates.
    pub(crate) fn new(tags: &impl Format) -> Self {
        let mut seen = BTreeSet::new();
        let mut pairs = tags.to_pairs();
        pairs.retain(|pair| seen.insert(pair.clone()));
        Self(pairs)
    }

    /// Writes stored tags in the format of a response.
    pub(crate) fn print<F: Format>(pairs: &[(String, String)]) -> F {
        F::from_pairs(pairs)
    }

    /// Returns the stored form for a new document, if the tags are within the limits.
    pub(crate) fn checked(&self) -> Result<TagPairs, Rejection> {
        tag::check(&self.0)?;
        Ok(self.0.clone())
    }

    /// Returns the stored form for a command or a [`TagChange`], which check the limits when they are applied.
    pub(crate) fn into_pairs(self) -> TagPairs {
        self.0
    }

    pub(crate) fn into_change(self) -> TagChange {
        TagChange::add(self.0)
    }

    /// Returns the command that tags a new resource, unless there are no tags.
    pub(crate) fn into_command(self, resource: TaggedResource) -> Option<Command> {
        (!self.0.is_empty()).then(|| self.into_change().into_command(resource))
    }
}

impl From<Vec<Tag>> for Tags {
    fn from(tags: Vec<Tag>) -> Self {
        Self::new(&tags)
    }
}

/// One of the ways in which AWS's services write a set of tags.
pub(crate) trait Format {
    fn to_pairs(&self) -> TagPairs;
    fn from_pairs(pairs: &[(String, String)]) -> Self;
}

pub(crate) type TagMap = BTreeMap<String, String>;

impl Format for TagMap {
    fn to_pairs(&self) -> TagPairs {
        self.clone().into_iter().collect()
    }

    fn from_pairs(pairs: &[(String, String)]) -> Self {
        pairs.iter().cloned().collect()
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct KmsTag {
    tag_key: String,
    tag_value: String,
}

/// Implements [`Format`] for lists of these types, whose two fields are strings or optional strings.
macro_rules! list_formats {
    ($key:ident, $value:ident: $($type:ty),+) => {$(
        impl Format for Vec<$type> {
            fn to_pairs(&self) -> TagPairs {
                let text = |field: Option<String>| field.unwrap_or_default();
                let pair = |tag: &$type| (text(tag.$key.clone().into()), text(tag.$value.clone().into()));
                self.iter().map(pair).collect()
            }

            fn from_pairs(pairs: &[(String, String)]) -> Self {
                type Entry = $type;
                let entry = |(key, value): &(String, String)| Entry { $key: key.clone().into(), $value: value.clone().into() };
                pairs.iter().map(entry).collect()
            }
        }
    )+};
}

list_formats!(key, value: Tag, acm::Tag, ecs::Tag, elb::Tag, secretsmanager::Tag, ssm::Tag);
list_formats!(tag_key, tag_value: KmsTag);

/// Returns a service's own code for an error about tags, or `None` for any other error.
pub(crate) fn error_code(service: Service, code: &str) -> Option<&'static str> {
    let (invalid, too_many) = match service {
        Service::Acm | Service::S3 => (INVALID_TAG, TOO_MANY_TAGS),
        Service::ApplicationAutoScaling => ("ValidationException", TOO_MANY_TAGS),
        Service::AutoScaling => ("ValidationError", "LimitExceeded"),
        Service::CloudFormation | Service::Sts => ("ValidationError", "ValidationError"),
        Service::CloudMap => ("InvalidInput", TOO_MANY_TAGS),
        Service::CloudWatch => ("InvalidParameterValue", "InvalidParameterValue"),
        Service::CodeDeploy => ("InvalidTagsToAddException", "InvalidTagsToAddException"),
        Service::Ec2 => ("InvalidParameterValue", "TagLimitExceeded"),
        Service::Ecr => ("InvalidTagParameterException", TOO_MANY_TAGS),
        Service::Ecs => ("ClientException", "ClientException"),
        Service::Efs => ("BadRequest", "BadRequest"),
        Service::ElasticLoadBalancing => ("ValidationError", "TooManyTags"),
        Service::Events | Service::Scheduler => ("ValidationException", "ValidationException"),
        Service::Iam => ("InvalidInput", "LimitExceeded"),
        Service::Kms => ("TagException", "LimitExceededException"),
        Service::Logs => ("InvalidParameterException", TOO_MANY_TAGS),
        Service::Route53 => ("InvalidInput", "InvalidInput"),
        Service::SecretsManager => ("InvalidParameterException", "InvalidParameterException"),
        Service::Sns => ("InvalidParameter", "TagLimitExceeded"),
        Service::Ssm => ("ValidationException", "TooManyTagsError"),
        Service::Waf => ("WAFInvalidParameterException", "WAFLimitsExceededException"),
    };
    match code {
        INVALID_TAG => Some(invalid),
        TOO_MANY_TAGS => Some(too_many),
        _ => None,
    }
}
