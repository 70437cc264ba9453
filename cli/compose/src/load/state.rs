//! The size limit, the boundary and the warnings that all files of a project share.

use std::collections::{BTreeMap, BTreeSet};

use super::Boundary;
use super::environment::ServiceEnvFiles;
use super::recording::Recording;

/// Variables, port ranges, `extends` and `include` can all multiply the size of a small file.
const MAX_BYTES: usize = 32 << 20;
const MAX_LISTED_NAMES: usize = 10;

#[derive(Default)]
pub(super) struct State {
    pub(super) bytes: usize,
    pub(super) boundary: Boundary,
    /// Treats `${NAME:?}` as `${NAME}`, while not all variables are known.
    pub(super) allow_missing: bool,
    pub(super) unset_variables: BTreeSet<String>,
    /// The paths of unquoted numbers whose spelling changes, such as `1.10`.
    pub(super) changed_numbers: BTreeSet<String>,
    pub(super) inactive_services: BTreeSet<String>,
    pub(super) warnings: BTreeSet<String>,
    /// By variable: the service that provides it, and its value.
    pub(super) provided: BTreeMap<String, (String, String)>,
    pub(super) env_files: ServiceEnvFiles,
    /// Set in the pass in which `environment` keeps its templates.
    pub(super) recording: Option<Recording>,
}

impl State {
    /// Returns a state in which a required variable may be missing.
    pub(super) fn lenient() -> Self {
        Self {
            allow_missing: true,
            ..Self::default()
        }
    }

    /// Counts bytes towards the size limit.
    pub(super) fn charge(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.is_exhausted() {
            return Err(format!(
                "the project expands to more than {} MiB",
                MAX_BYTES >> 20
            ));
        }
        Ok(())
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.bytes > MAX_BYTES
    }

    pub(super) fn into_warnings(self) -> Vec<String> {
        let summaries = [
            summary(
                "using an empty string for variables that are not set",
                &self.unset_variables,
            ),
            summary(
                "skipping services whose profiles are not active",
                &self.inactive_services,
            ),
            summary(
                "unquoted numbers are reformatted, as 1.10 is to 1.1; quote them",
                &self.changed_numbers,
            ),
        ];
        summaries
            .into_iter()
            .flatten()
            .chain(self.warnings)
            .collect()
    }
}

fn summary(message: &str, names: &BTreeSet<String>) -> Option<String> {
    let listed: Vec<&str> = names
        .iter()
        .take(MAX_LISTED_NAMES)
        .map(String::as_str)
        .collect();
    let more = match names.len() - listed.len() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    (!names.is_empty()).then(|| format!("{message}: {}{more}", listed.join(", ")))
}
