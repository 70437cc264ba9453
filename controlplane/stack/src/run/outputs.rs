//! The outputs and exports of a stack.

use std::collections::BTreeSet;

use roadstead_core::state::document::readable;
use roadstead_core::state::document::stack::{Output, Stack};

use super::Run;
use crate::evaluate::Evaluator;
use crate::readiness::World;
use crate::value::{Invalid, invalid, text};

const MAX_OUTPUT_BYTES: usize = 4096;
/// The stack's document holds them.
const MAX_BYTES_OF_OUTPUTS: usize = 64 << 10;

impl Run {
    pub(super) fn outputs(
        &self,
        evaluator: &mut Evaluator<'_>,
        world: World<'_>,
    ) -> Result<Vec<Output>, Invalid> {
        let mut outputs = Vec::new();
        for (name, entry) in evaluator.enabled("Outputs")? {
            let output = evaluator
                .evaluate(entry)
                .map_err(|error| error.within(name))?;
            let value = text(&output["Value"]).filter(|value| value.len() <= MAX_OUTPUT_BYTES);
            outputs.push(Output {
                output_key: name.clone(),
                output_value: value.ok_or_else(|| {
                    invalid!(
                        "The output {name} must be a string of at most {MAX_OUTPUT_BYTES} bytes."
                    )
                })?,
                description: text(&output["Description"])
                    .map(|description| format!("{description:.256}")),
                export_name: text(&output["Export"]["Name"]).map(|name| format!("{name:.255}")),
            });
        }

        let bytes: usize = outputs.iter().map(|output| output.output_value.len()).sum();
        if bytes > MAX_BYTES_OF_OUTPUTS {
            return Err(invalid!(
                "The outputs are limited to {} KiB in total.",
                MAX_BYTES_OF_OUTPUTS >> 10
            ));
        }

        // A rollback must be able to finish.
        if !self.is_rollback() {
            check_exports(&self.stack, &outputs, &readable(world.state))?;
        }
        Ok(outputs)
    }
}

/// Checks that a stack can have these outputs from now on.
///
/// # Errors
/// Fails if an export's name is taken in the stack's region, or if another stack imports a value that would change.
pub fn check_exports(stack: &Stack, outputs: &[Output], stacks: &[Stack]) -> Result<(), Invalid> {
    let exports =
        |outputs: &[Output]| {
            Vec::from_iter(outputs.iter().filter_map(|output| {
                Some((output.export_name.clone()?, output.output_value.clone()))
            }))
        };
    let (old, new) = (exports(&stack.outputs), exports(outputs));

    let mut names = BTreeSet::new();
    if let Some((name, _)) = new.iter().find(|(name, _)| !names.insert(name)) {
        return Err(invalid!("Two outputs export the name {name}."));
    }
    for other in stacks
        .iter()
        .filter(|other| other.id != stack.id && other.region == stack.region)
    {
        if let Some((name, _)) = exports(&other.outputs)
            .iter()
            .find(|(name, _)| names.contains(name))
        {
            return Err(invalid!(
                "Export with name {name} is already exported by stack {}.",
                other.name
            ));
        }
        if let Some((name, _)) = old
            .iter()
            .find(|export| other.imports.contains(&export.0) && !new.contains(export))
        {
            return Err(invalid!(
                "Export {name} cannot be updated or deleted as it is in use by {}.",
                other.name
            ));
        }
    }
    Ok(())
}
