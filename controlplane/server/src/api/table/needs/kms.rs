//! The permissions on a KMS key that reading or writing a secret or parameter needs.

use roadstead_core::ClusterState;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::parameter::Parameter;
use roadstead_core::state::secret::{CURRENT, Secret};
use roadstead_wire::protocol::Service;
use roadstead_wire::request;

use super::{Permission, Subject};
use crate::access::container::{decrypt, use_key};
use crate::api::aws::ssm::parameter::filter::is_below;
use crate::convert::parameter;

fn secrets<'s>(subject: &Subject<'s>) -> impl Iterator<Item = &'s Secret> {
    let names = subject
        .members
        .texts(&["SecretId", "SecretIdList", "credentialArn"]);
    names
        .into_iter()
        .filter_map(|name| subject.state.find_secret(name))
}

pub(crate) fn to_read_secret(subject: &Subject<'_>) -> Vec<Permission> {
    let versions =
        secrets(subject).filter_map(|secret| match subject.members.text(&["VersionId"]) {
            Some(id) => secret.version(id),
            None => secret.staged(subject.members.text(&["VersionStage"]).unwrap_or(CURRENT)),
        });
    versions
        .filter_map(|version| decrypt(subject.state, Service::SecretsManager, &version.value))
        .collect()
}

/// Changing the key re-encrypts the staged versions, so it must not be a way around their current key.
pub(crate) fn to_write_secret(subject: &Subject<'_>) -> Vec<Permission> {
    let (state, secret) = (subject.state, secrets(subject).next());
    let reference = subject
        .members
        .text(&["KmsKeyId"])
        .or(secret.and_then(|secret| secret.kms_key_id.as_deref()));
    let key = reference.and_then(|reference| KmsKey::find(state, reference));
    let encrypt = key.map(|key| {
        use_key(
            state,
            "kms:GenerateDataKey",
            Service::SecretsManager,
            &key.id,
        )
    });
    let moved = secret
        .filter(|_| subject.members.has("KmsKeyId"))
        .into_iter()
        .flat_map(Secret::staged_versions);
    moved
        .filter_map(|version| decrypt(state, Service::SecretsManager, &version.value))
        .chain(encrypt)
        .collect()
}

fn find_parameter<'s>(state: &'s ClusterState, reference: &str) -> Option<&'s Parameter> {
    let (name, _) = parameter::name(Some(reference)).ok()?;
    state.parameters.get(&name).map(AsRef::as_ref)
}

pub(in crate::api::table) fn is_on(subject: &Subject<'_>, field: &str) -> bool {
    let value = subject.members.get(field);
    value.is_some_and(|value| request::read(value) == Ok(true))
}

/// Each version can have another key.
pub(crate) fn to_read_history(subject: &Subject<'_>) -> Vec<Permission> {
    let name = subject.members.text(&["Name"]);
    name.filter(|_| is_on(subject, "WithDecryption"))
        .and_then(|name| find_parameter(subject.state, name))
        .into_iter()
        .flat_map(|parameter| &parameter.history)
        .filter_map(|earlier| decrypt(subject.state, Service::Ssm, &earlier.value))
        .chain(to_read_parameters(subject))
        .collect()
}

pub(crate) fn to_read_parameters(subject: &Subject<'_>) -> Vec<Permission> {
    let Subject { state, members, .. } = subject;
    if !is_on(subject, "WithDecryption") {
        return Vec::new();
    }
    let named = members
        .texts(&["Name", "Names"])
        .into_iter()
        .filter_map(|reference| {
            let (name, version) = parameter::versioned(reference);
            find_parameter(state, name)?.value_at(version)
        });
    let is_recursive = is_on(subject, "Recursive");
    let by_path = members.text(&["Path"]).into_iter().flat_map(|path| {
        state
            .parameters
            .iter()
            .filter(move |(name, _)| is_below(name.as_str(), path.trim_matches('/'), is_recursive))
    });
    let mut values = Vec::from_iter(named.chain(by_path.map(|(_, parameter)| &parameter.value)));
    values.dedup_by(|left, right| left.kms_key == right.kms_key);
    values
        .into_iter()
        .filter_map(|value| decrypt(state, Service::Ssm, value))
        .collect()
}

pub(crate) fn to_write_parameter(subject: &Subject<'_>) -> Vec<Permission> {
    let Subject { state, members, .. } = subject;
    let current = || {
        find_parameter(state, members.text(&["Name"])?)?
            .declared
            .key_id
            .as_deref()
    };
    let key = members
        .text(&["KeyId"])
        .or_else(current)
        .and_then(|reference| KmsKey::find(state, reference));
    key.map(|key| use_key(state, "kms:Encrypt", Service::Ssm, &key.id))
        .into_iter()
        .collect()
}
