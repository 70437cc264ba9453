//! The values that a stack can read from other stacks, with `Fn::ImportValue` and `Fn::GetStackOutput`.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::state::document::readable;
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_stack::definition::{EXPORT_PREFIX, output_name};
use serde_json::json;

use super::binding;
use crate::api::Api;
use crate::error::ApiError;

/// As in AWS, reading an output that is not exported needs the permission to describe its stack.
pub(super) fn permitted(
    api: &Api,
    state: &ClusterState,
    stack: &Stack,
) -> Result<BTreeMap<String, String>, ApiError> {
    let api = api.for_stack(stack);
    values(state, stack, &|producer| {
        let request = json!({"StackName": producer.id});
        api.require("cloudformation:DescribeStacks", &request)
            .is_ok()
    })
}

/// Returns the exports in the stack's region, and the outputs of the stacks in any region that `is_readable` selects. Bindings override
/// both.
pub(super) fn values(
    state: &ClusterState,
    stack: &Stack,
    is_readable: &dyn Fn(&Stack) -> bool,
) -> Result<BTreeMap<String, String>, ApiError> {
    let producers = readable::<Stack>(state).into_iter().filter(|other| {
        other.id != stack.id
            && other.status != Status::DeleteInProgress
            && !other.outputs.is_empty()
    });

    let mut values = BTreeMap::new();
    for producer in producers {
        let has_access = is_readable(&producer);
        for output in producer.outputs {
            if has_access {
                let name = output_name(&producer.region, &producer.name, &output.output_key);
                values.insert(name, output.output_value.clone());
            }
            if let Some(name) = output
                .export_name
                .filter(|_| producer.region == stack.region)
            {
                values.entry(name).or_insert(output.output_value);
            }
        }
    }

    let bindings = binding::of_stack(state, stack)?.into_iter();
    values.extend(bindings.filter_map(|(name, binding)| {
        Some((name.strip_prefix(EXPORT_PREFIX)?.to_owned(), binding.value))
    }));
    Ok(values)
}
