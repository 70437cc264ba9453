//! Translates a Terraform plan into the calls that the AWS provider would make, for a dry run on the server.
//!
//! No rule about what Roadstead accepts belongs here: the handlers decide that.

mod plan;
mod references;
mod request;
#[cfg(test)]
mod tests;
pub mod types;

use roadstead_proto::console::CheckPlanRequest;

/// The names of the fields of AWS's requests. `tests/tools/aws-model.py` writes it.
pub const AWS_MODEL: &str = include_str!("terraform/model.json");

/// The only field of an object that stands for the ID or ARN of an earlier resource.
pub const REFERENCE: &str = "$ref";

/// The only field of an object that stands for a value that only the apply can compute. It names the argument.
const UNKNOWN: &str = "$unknown";

/// Reads the output of `terraform show -json`.
///
/// # Errors
/// Returns the end of a sentence that starts with the file's name.
pub fn translate(text: &str, skipped_providers: &[String]) -> Result<CheckPlanRequest, String> {
    let mut resources = plan::parse(text, skipped_providers)?;
    resources.sort_by_key(|resource| types::position(&resource.kind));

    let translated = resources.iter().enumerate();
    Ok(CheckPlanRequest {
        cluster: None,
        region: resources.iter().rev().find_map(plan::Resource::region),
        resources: translated
            .map(|(number, resource)| request::translate(resource, number))
            .collect(),
    })
}
