//! The values that stand for the resources and exports that a stack leaves in AWS.

use std::collections::BTreeMap;

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::stack::{Binding, Stack};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console::{
    DeleteStackBindingsRequest, ListStackBindingsRequest, StackBinding, StackBindingAttribute,
    StackBindingList,
};
use roadstead_stack::definition::EXPORT_PREFIX;
use roadstead_stack::limits::{MAX_PARAMETER_BYTES, MAX_RESOURCES};
use roadstead_stack::template::is_logical_id;

use super::{prepare, validation};
use crate::api::Api;
use crate::clock;
use crate::error::ApiError;
use crate::store::document::{find, removal, replacement};

const MAX_ATTRIBUTES: usize = 20;
/// Of a binding's name or a stack's path. Logical IDs have up to 255 bytes on each level.
const MAX_PATH_BYTES: usize = 2048;

/// Returns the start of the document names of a stack's bindings: `Shop:` for `Shop`, and `Shop:Child/` for `Shop/Child`.
fn prefix(path: &str) -> String {
    match path.split_once('/') {
        Some((outermost, nested)) => format!("{outermost}:{nested}/"),
        None => format!("{path}:"),
    }
}

/// Returns the name of the outermost stack.
fn check_path(path: &str) -> Result<&str, ApiError> {
    let mut parts = path.split('/');
    let outermost = parts.next().unwrap_or(path);
    prepare::check_name(outermost, "The stack's name")?;

    if path.len() > MAX_PATH_BYTES || !parts.all(is_logical_id) {
        return Err(validation(
            "Name a nested stack by the logical IDs that lead to it, such as Shop/Backend.",
        ));
    }
    Ok(outermost)
}

/// Returns whether this is a logical ID or an export, after the logical IDs of any nested stacks.
fn is_binding_name(name: &str) -> bool {
    match (name.strip_prefix(EXPORT_PREFIX), name.split_once('/')) {
        (Some(export), _) => (1..=255).contains(&export.len()),
        (None, Some((child, rest))) => {
            name.len() <= MAX_PATH_BYTES && is_logical_id(child) && is_binding_name(rest)
        }
        (None, None) => is_logical_id(name),
    }
}

/// A nested stack that exists can also be bound under its generated name.
pub(super) fn of_stack(
    state: &ClusterState,
    stack: &Stack,
) -> Result<BTreeMap<String, Binding>, Rejection> {
    let mut bindings = under(state, &stack.name)?;
    bindings.extend(under(state, stack.path())?);
    Ok(bindings)
}

/// Returns the bindings of the stack with this path, and of its nested stacks.
///
/// An unreadable binding is an error. Without it, the stack would create the resource.
fn under(state: &ClusterState, path: &str) -> Result<BTreeMap<String, Binding>, Rejection> {
    let start = prefix(path);
    let mut bindings = BTreeMap::new();
    for (key, _) in state.documents_under(DocumentKind::StackBinding, start.clone()) {
        bindings.extend(find(state, key)?.map(|binding| (key[start.len()..].to_owned(), binding)));
    }
    Ok(bindings)
}

fn describe(state: &ClusterState, stack: &str) -> Result<StackBindingList, ApiError> {
    let bindings = under(state, stack)?
        .into_iter()
        .map(|(name, binding)| StackBinding {
            name: Some(name),
            value: Some(binding.value),
            attributes: binding
                .attributes
                .into_iter()
                .map(|(name, value)| StackBindingAttribute {
                    name: Some(name),
                    value: Some(value),
                })
                .collect(),
        });
    Ok(StackBindingList {
        stack_name: Some(stack.to_owned()),
        bindings: bindings.collect(),
    })
}

/// Keeps the value and the attributes that the request leaves out.
pub(super) async fn put(
    api: &Api,
    request: StackBindingList,
) -> Result<StackBindingList, ApiError> {
    let stack = request.stack_name();
    let outermost = check_path(stack)?;
    let too_many = || {
        validation(format!(
            "A stack and its nested stacks have at most {MAX_RESOURCES} bindings."
        ))
    };
    if request.bindings.len() > MAX_RESOURCES {
        return Err(too_many());
    }

    for given in &request.bindings {
        let (name, state) = (given.name(), api.read().await?);
        if !is_binding_name(name) {
            return Err(validation(format!(
                "'{name:.100}' is neither a logical ID nor the name of an export."
            )));
        }

        let key = prefix(stack) + name;
        let mut binding: Binding = find(&state, &key)?.unwrap_or_default();
        binding.bound_at = clock::now();
        binding.value = given.value.clone().unwrap_or(binding.value);
        binding.attributes.extend(
            given
                .attributes
                .iter()
                .map(|attribute| (attribute.name().to_owned(), attribute.value().to_owned())),
        );

        let mut texts = binding
            .attributes
            .iter()
            .flat_map(|(name, value)| [name, value])
            .chain([&binding.value]);
        if binding.attributes.len() > MAX_ATTRIBUTES
            || texts.any(|text| text.len() > MAX_PARAMETER_BYTES || text.contains('\0'))
        {
            return Err(validation(format!(
                "A binding has at most {MAX_ATTRIBUTES} attributes, and values of up to {MAX_PARAMETER_BYTES} bytes."
            )));
        }
        api.command(replacement(&state, &key, &binding)?).await?;
    }

    let state = api.newest();
    if state
        .documents_in(DocumentKind::StackBinding, outermost)
        .count()
        > MAX_RESOURCES
    {
        return Err(too_many());
    }
    describe(&state, stack)
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteStackBindingsRequest,
) -> Result<StackBindingList, ApiError> {
    let stack = request.stack_name();
    check_path(stack)?;

    for name in &request.names {
        let (key, state) = (prefix(stack) + name, api.read().await?);
        if !crate::store::document::is_stored::<Binding>(&state, &key) {
            return Err(validation(format!(
                "Stack {stack} has no binding {name:.300}. `ctl stack bindings {stack}` lists them."
            )));
        }
        api.command(removal::<Binding>(&state, &key)).await?;
    }
    describe(&api.newest(), stack)
}

pub(super) async fn list(
    api: &Api,
    request: ListStackBindingsRequest,
) -> Result<StackBindingList, ApiError> {
    check_path(request.stack_name())?;
    describe(&*api.read().await?, request.stack_name())
}
