//! Reads a Compose file: each service becomes a task definition and a service, each published port a listener.
//!
//! What has no counterpart is told by its path, never dropped in silence.

mod amount;
mod environment;
mod linux;
mod order;
mod ports;
mod service;
mod storage;
mod variables;

use std::collections::BTreeMap;

use super::project::{Project, Secret};
use crate::input::{Problem, Value};

pub(super) use environment::parse as parse_environment;

/// What a Compose file refers to.
pub(super) struct Surroundings<'a> {
    /// The name of the folder is that of the project, unless it has one of its own.
    pub(super) folder: String,
    /// Where relative paths begin.
    pub(super) path: String,
    /// Of the process, and of `.env` below it.
    pub(super) environment: BTreeMap<String, String>,
    /// Reads a file beside the Compose file.
    pub(super) read: &'a dyn Fn(&str) -> Result<String, String>,
}

/// Notes what is wrong, which refuses the file, and what is left out.
#[derive(Default)]
struct Notes {
    problems: Vec<Problem>,
    left_out: Vec<Problem>,
}

impl Notes {
    fn refuse(&mut self, path: &str, what: impl Into<String>) {
        self.problems.push(Problem::new(path, what));
    }

    fn leave_out(&mut self, path: &str, what: impl Into<String>) {
        self.left_out.push(Problem::new(path, what));
    }
}

/// Returns whether a file is of Compose: its services stand under their names, and not in a list.
pub(super) fn is_compose(value: &Value) -> bool {
    matches!(value.member("services"), Some(Value::Members(_)))
}

/// Converts a file, and returns what it left out.
///
/// # Errors
/// Returns everything that does not fit.
pub(super) fn read(
    value: &Value,
    surroundings: &Surroundings<'_>,
) -> Result<(Project, Vec<Problem>), Vec<Problem>> {
    let mut notes = Notes::default();
    let value = variables::filled_in(value, &surroundings.environment, &mut notes);
    let own_name = value.member("name").and_then(text);
    let given = surroundings.environment.get("COMPOSE_PROJECT_NAME");
    let name = own_name.or_else(|| given.cloned());
    let prefix = fitting(name.as_ref().unwrap_or(&surroundings.folder));
    let mut project = Project {
        is_named: name.is_some(),
        name: name.or_else(|| Some(prefix.clone())),
        ..Project::default()
    };
    let names = Names {
        prefix,
        volumes: value.member("volumes").cloned().unwrap_or(Value::Null),
        secrets: value.member("secrets").cloned().unwrap_or(Value::Null),
    };
    for (name, value) in members(&value) {
        match name.as_str() {
            "services" => {
                for (name, value) in members(value) {
                    service::convert(
                        (&names, name),
                        value,
                        surroundings,
                        &mut project,
                        &mut notes,
                    );
                }
                order::arrange(value, &names, &mut project, &mut notes);
            }
            "name" => {}
            // Their entries are told where a service uses them.
            "version" | "networks" | "volumes" | "secrets" | "configs" => {}
            extension if extension.starts_with("x-") => {}
            "include" => notes.refuse(
                name,
                "merge the files into one with `docker compose config`",
            ),
            _ => notes.leave_out(name, "not supported"),
        }
    }
    if notes.problems.is_empty() {
        Ok((project, notes.left_out))
    } else {
        Err(notes.problems)
    }
}

/// How resources are called.
struct Names {
    /// Begins the name of everything.
    prefix: String,
    /// What the file says of its named volumes.
    volumes: Value,
    secrets: Value,
}

impl Names {
    fn service(&self, name: &str) -> String {
        format!("{}-{}", self.prefix, fitting(name))
    }

    fn volume(&self, name: &str) -> String {
        self.of(&self.volumes, name)
    }

    /// Returns the options of the driver `local`, by which a volume is on NFS, for instance.
    fn volume_options(&self, name: &str) -> BTreeMap<String, String> {
        let found = self.volumes.member(name);
        let options = found.and_then(|volume| volume.member("driver_opts"));
        let options = options.map(members).unwrap_or_default().iter();
        options
            .filter_map(|(name, value)| Some((name.clone(), text(value)?)))
            .collect()
    }

    fn secret(&self, name: &str) -> Secret {
        let file = self.secrets.member(name);
        let file = file.and_then(|secret| secret.member("file"));
        Secret {
            name: self.of(&self.secrets, name),
            file: file.and_then(text),
        }
    }

    /// Those of the project begin with its name, unless they have one of their own.
    fn of(&self, all: &Value, name: &str) -> String {
        let found = all.member(name);
        let own = found.and_then(|one| one.member("name")).and_then(text);
        let external = found.and_then(|one| one.member("external"));
        match own {
            Some(own) => own,
            None if external == Some(&Value::Bool(true)) => name.to_owned(),
            None => format!("{}_{name}", self.prefix),
        }
    }
}

/// Returns a text with what the names of all resources may have.
fn fitting(text: &str) -> String {
    let letter = |one: char| match one {
        one if one.is_ascii_alphanumeric() => one.to_ascii_lowercase(),
        _ => '-',
    };
    let name: String = text.chars().map(letter).collect();
    name.trim_matches('-').to_owned()
}

fn members(value: &Value) -> &[(String, Value)] {
    match value {
        Value::Members(members) => members,
        _ => &[],
    }
}

/// Returns what stands for a text, a number or a flag.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::Text(text) | Value::Number(text) => Some(text.clone()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Null | Value::List(_) | Value::Members(_) => None,
    }
}

/// Returns the texts of a list; one alone is a list of one.
fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::List(values) => values.iter().filter_map(text).collect(),
        one => text(one).into_iter().collect(),
    }
}

#[cfg(test)]
mod tests;
