//! Reads the CDI specifications of GPUs from JSON and YAML files.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use roadstead_wire::json::{self, Value};
use roadstead_wire::yaml;
use serde::Deserialize;

use super::edits::Edits;
use crate::runtime::Cause;

const MAX_FILE_BYTES: u64 = 4 << 20;
/// Anywhere else, an unquoted number is a string, as in `name: 0`.
const NUMERIC_FIELDS: [&str; 7] = [
    "major",
    "minor",
    "fileMode",
    "uid",
    "gid",
    "timeout",
    "additionalGids",
];

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Specification {
    /// `VENDOR/gpu`.
    pub(super) kind: String,
    pub(super) devices: Vec<Device>,
    /// For every container that gets one of the devices.
    #[serde(default)]
    pub(super) container_edits: Edits,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Device {
    pub(super) name: String,
    pub(super) container_edits: Edits,
}

/// Reads all specifications of GPUs. A later directory replaces each kind that it defines, so no outdated device survives.
pub(super) fn read_all(directories: &[PathBuf], problems: &mut Vec<String>) -> Vec<Specification> {
    let mut all = Vec::<Specification>::new();
    for directory in directories {
        let paths = files(directory).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                problems.push(format!("{}: {error}", directory.display()));
            }
            Vec::new()
        });
        let mut found = Vec::<Specification>::new();
        for path in paths {
            match read(&path) {
                Ok(specification) => found.extend(specification),
                Err(error) => problems.push(format!("{}: {error}", path.display())),
            }
        }
        all.retain(|earlier| found.iter().all(|later| later.kind != earlier.kind));
        all.extend(found);
    }
    all
}

fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == "json" || extension == "yaml")
            && path.is_file()
        {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

/// Returns `None` for another class of device.
fn read(path: &Path) -> Result<Option<Specification>, Cause> {
    if fs::metadata(path)?.len() > MAX_FILE_BYTES {
        return Err("the file is larger than 4 MiB".into());
    }
    let text = fs::read_to_string(path)?;
    let document = if path
        .extension()
        .is_some_and(|extension| extension == "json")
    {
        json::parse(&text)?
    } else {
        yaml::parse(&text)?
    };
    let kind = document.member("kind").and_then(Value::text);
    if !kind.ok_or("missing field `kind`")?.ends_with("/gpu") {
        return Ok(None);
    }
    Ok(Some(serde_json::from_value(to_json("", document))?))
}

fn to_json(field: &str, value: Value) -> serde_json::Value {
    match value {
        Value::Null => serde_json::Value::Null,
        Value::Bool(flag) => flag.into(),
        Value::Number(text) if NUMERIC_FIELDS.contains(&field) => {
            text.parse().unwrap_or_else(|_| text.into())
        }
        Value::Number(text) | Value::Text(text) => text.into(),
        Value::List(values) => values
            .into_iter()
            .map(|value| to_json(field, value))
            .collect(),
        Value::Members(fields) => fields
            .into_iter()
            .filter(|(_, value)| *value != Value::Null)
            .map(|(name, value)| (name.clone(), to_json(&name, value)))
            .collect(),
    }
}
