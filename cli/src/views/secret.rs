//! Text output for secrets, parameters and environment files. Values are never included.

use std::collections::BTreeMap;

use roadstead_base::output::grid::{fields, grid, joined, number, text, time};
use roadstead_client::proto::console::EnvironmentFile;
use roadstead_client::proto::secretsmanager::{
    DescribeSecretResponse, SecretListEntry, VersionStages,
};
use roadstead_client::proto::ssm::ParameterMetadata;

/// Returns one row for each secret.
pub(crate) fn secrets(secrets: &[SecretListEntry]) -> String {
    let rows = secrets.iter().map(|secret| {
        [
            text(secret.name.as_ref()),
            secret.secret_versions_to_stages.len().to_string(),
            time(secret.last_changed_date),
            text(secret.description.as_ref()),
        ]
    });
    grid(["SECRET", "VERSIONS", "CHANGED", "DESCRIPTION"], rows)
}

/// Returns a secret with its versions.
pub(crate) fn secret(secret: &DescribeSecretResponse) -> String {
    let about = fields([
        ("ARN", text(secret.arn.as_ref())),
        ("Name", text(secret.name.as_ref())),
        ("Description", text(secret.description.as_ref())),
        ("Created", time(secret.created_date)),
        ("Changed", time(secret.last_changed_date)),
    ]);
    format!("{about}\n\n{}", versions(&secret.version_ids_to_stages))
}

/// Lists versions with a staging label first.
fn versions(versions: &BTreeMap<String, VersionStages>) -> String {
    let mut versions: Vec<_> = versions.iter().collect();
    versions.sort_by_key(|(_, of)| (of.stages.is_empty(), of.stages.first()));
    let rows = versions.into_iter();
    let rows = rows.map(|(id, of)| [id.clone(), joined(&of.stages)]);
    grid(["VERSION", "STAGES"], rows)
}

/// Returns one row for each parameter.
pub(crate) fn parameters(parameters: &[ParameterMetadata]) -> String {
    let rows = parameters.iter().map(|parameter| {
        [
            text(parameter.name.as_ref()),
            text(parameter.r#type.as_ref()),
            number(parameter.version),
            time(parameter.last_modified_date),
            text(parameter.description.as_ref()),
        ]
    });
    let headings = ["PARAMETER", "TYPE", "VERSION", "CHANGED", "DESCRIPTION"];
    grid(headings, rows)
}

/// Returns one row for each file.
pub(crate) fn environment_files(files: &[EnvironmentFile]) -> String {
    let rows = files.iter();
    let rows = rows.map(|file| [text(file.arn.as_ref()), time(file.last_changed_date)]);
    grid(["ENVIRONMENT FILE", "CHANGED"], rows)
}
