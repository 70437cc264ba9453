//! Permissions beyond an operation's own action. Table entries name these functions in `also(..)`.
//!
//! `effects` checks a launch again when it is written. The functions here let a dry run or a denied request fail early.

pub(crate) mod kms;

use roadstead_core::id::TaskId;
use roadstead_core::state::document::file_system::EXPORT_TAG;
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::{Rejection, arn};
use roadstead_proto::ecs::TaskOverride;
use roadstead_wire::request;

use super::on::Subject;
use super::on::ecs::registered;
use crate::access::container::{self, GET_SECRET, Overrides};
use crate::access::grant::MinimumRole::Global;
use crate::access::permission::Permission;
use crate::api::aws::daemon;
use crate::convert;

/// A request that cannot be parsed needs nothing more: the handler rejects it.
fn to_register_as<T: serde::de::DeserializeOwned>(
    subject: &Subject<'_>,
    content: fn(T) -> Result<NewTaskDefinition, Rejection>,
) -> Vec<Permission> {
    let content = request::read(subject.input)
        .ok()
        .and_then(|request| content(request).ok());
    content.map_or_else(Vec::new, |content| {
        container::to_launch(subject.state, &content, Overrides::default())
    })
}

pub(crate) fn to_register(subject: &Subject<'_>) -> Vec<Permission> {
    to_register_as(subject, convert::task_definition::from_request)
}

pub(crate) fn to_register_daemon(subject: &Subject<'_>) -> Vec<Permission> {
    to_register_as(subject, daemon::definition::content)
}

/// The definition is checked again, because overrides can run other commands in it.
pub(crate) fn to_run(subject: &Subject<'_>) -> Vec<Permission> {
    let Subject { state, members, .. } = subject;
    let overrides = members.get("overrides").map(request::read::<TaskOverride>);
    let overrides = overrides.and_then(Result::ok);
    let overrides = Overrides::from_request(overrides.as_ref());
    let named = members.text(&["taskDefinition"]);
    match named.and_then(|name| registered(state, name)) {
        Some(definition) => container::to_launch(state, &definition.content, overrides),
        None => overrides.to_pass(state),
    }
}

pub(crate) fn to_execute(subject: &Subject<'_>) -> Vec<Permission> {
    let named = subject.members.text(&["task"]).map(arn::short_name);
    let task = named.and_then(|id| subject.state.tasks.get(&TaskId::new(id)));
    task.map_or_else(Vec::new, |task| container::to_execute(subject.state, task))
}

/// Hosts mount the tag's export as root, and it may contain other file systems.
pub(crate) fn to_create_file_system(subject: &Subject<'_>) -> Vec<Permission> {
    let tags = subject.members.tags();
    Vec::from_iter(
        tags.iter()
            .any(|(key, _)| key == EXPORT_TAG)
            .then(|| container::use_host(&format!("the tag {EXPORT_TAG}"))),
    )
}

/// A pull-through cache sends the secret to a host that the caller names.
pub(crate) fn to_send_credential(subject: &Subject<'_>) -> Vec<Permission> {
    secrets(subject, "credentialArn")
}

/// The caller needs permission for every listed secret, or the whole request is denied.
pub(crate) fn to_read_secrets(subject: &Subject<'_>) -> Vec<Permission> {
    secrets(subject, "SecretIdList")
}

fn secrets(subject: &Subject<'_>, field: &str) -> Vec<Permission> {
    let named = subject.members.texts(&[field]).into_iter();
    let known = named.filter_map(|name| subject.state.find_secret(name));
    let arns = known.map(|secret| subject.state.arns().secret(&secret.name));
    arns.map(|arn| Permission::new(GET_SECRET, arn, Global(Operator)))
        .chain(kms::to_read_secret(subject))
        .collect()
}
