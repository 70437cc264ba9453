//! Loads a Compose project into one document, as `docker compose config` does.
//!
//! | step | modules |
//! |---|---|
//! | find the files and the variables | `sources`, `environment`, `environments`, `boundary` |
//! | validate and interpolate each file, and expand its short syntax | `normalize`, `schema`, `variables`, `scalar`, `syntax`, `ports`, `paths` |
//! | resolve `include` and `extends`, and merge the files | `project`, `merge` |
//! | apply profiles, env files and defaults | `services` |
//! | add the files in `roadstead.d`, and connect the application to them | `recipes`, `providers` |
//! | record how the services use the variables | `recording` |

mod boundary;
mod environment;
mod environments;
mod merge;
mod normalize;
mod paths;
mod ports;
mod project;
mod providers;
pub(crate) mod recipes;
mod recording;
#[cfg(feature = "fixture")]
pub mod samples;
mod scalar;
mod schema;
mod services;
mod sources;
mod state;
mod syntax;
mod variables;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub use boundary::Boundary;
pub use environments::environment_name;
use roadstead_base::error::Error;
use roadstead_base::input::{InputError, Problem};
pub use sources::{Sources, find, is_compose};

type Variables = BTreeMap<String, String>;
type Object = serde_json::Map<String, serde_json::Value>;

/// The only extension field that the loader keeps.
const EXTENSION: &str = "x-roadstead";

/// The flags and the process state that select a project.
#[derive(Debug, Default, Clone)]
pub struct Options {
    /// If empty, `COMPOSE_FILE` or the default names are used. `-` is standard input.
    pub files: Vec<String>,
    /// The text of the file `-`.
    pub stdin: Option<String>,
    pub env_files: Vec<String>,
    pub profiles: Vec<String>,
    pub project_name: Option<String>,
    /// With an environment, its own `.env.NAME` and `compose.NAME.yaml` replace the files for development.
    pub environment_name: Option<String>,
    pub is_preview: bool,
    pub working_dir: PathBuf,
    /// The variables of the process.
    pub environment: BTreeMap<String, String>,
}

/// A merged and interpolated project in Compose's long syntax.
#[derive(Debug)]
pub struct Model {
    pub document: serde_json::Value,
    pub warnings: Vec<String>,
}

fn invalid(file: &str, problems: Vec<Problem>) -> Error {
    let file = file.to_owned();
    InputError::Request { file, problems }.into()
}

/// Returns the end of an error message about a name, or nothing if no candidate is similar.
fn suggestion<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    // Keeps the time linear when a file has thousands of services, each with an error.
    const MAX_CANDIDATES: usize = 200;
    let closest =
        roadstead_base::spelling::closest(name, candidates.into_iter().take(MAX_CANDIDATES));
    closest.map_or_else(String::new, |name| format!("; did you mean {name}?"))
}

#[cfg(test)]
mod tests;
