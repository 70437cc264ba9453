//! Converts short syntax to long syntax, and adds the long syntax's defaults.

use std::path::Path;

use serde_json::{Value, json};

use super::paths::{self, Scope};
use super::{Object, ports, scalar};
use crate::words;

#[derive(Clone, Copy)]
pub(super) enum Syntax {
    Command,
    Device,
    External,
    Gpus,
    HealthTest,
    Mount,
    Port,
}

impl Syntax {
    pub(super) fn expand(self, text: &str, warnings: &mut Vec<String>) -> Result<Value, String> {
        match self {
            Self::Command => {
                let (words, operator) = words::split_as_compose(text)?;
                if let Some(operator) = operator {
                    warnings.push(format!("the command ends at the unquoted {operator}, as in Compose; use sh -c to run all of it"));
                }
                Ok(Value::from(words))
            }
            Self::Device => device(text),
            Self::External => scalar::boolean(text).map(Value::Bool),
            Self::Gpus if text == "all" => Ok(json!([{"count": "all"}])),
            Self::Gpus => Err(format!("expected all or a list, found {text:?}")),
            Self::HealthTest => Ok(json!(["CMD-SHELL", text])),
            Self::Mount => mount(text, warnings),
            Self::Port => ports::expand(text).map(Value::Array),
        }
    }

    pub(super) fn complete(self, fields: &mut Object, scope: Scope<'_>) -> Result<(), String> {
        match self {
            Self::Device => {
                fields.retain(|_, value| value.as_str() != Some(""));
                let source = fields
                    .get("source")
                    .cloned()
                    .ok_or("the device has no source")?;
                fields.entry("target").or_insert(source);
                fields.entry("permissions").or_insert(json!("rwm"));
                Ok(())
            }
            Self::Mount => complete_mount(fields, scope),
            Self::Port => ports::complete(fields),
            Self::Command | Self::External | Self::Gpus | Self::HealthTest => Ok(()),
        }
    }
}

fn device(text: &str) -> Result<Value, String> {
    if text.split(':').count() > 3 {
        return Err(format!(
            "expected SOURCE[:TARGET[:PERMISSIONS]], found {text:?}"
        ));
    }
    Ok(["source", "target", "permissions"]
        .into_iter()
        .zip(text.split(':'))
        .collect())
}

fn mount(text: &str, warnings: &mut Vec<String>) -> Result<Value, String> {
    let parts: Vec<&str> = text.split(':').collect();
    if parts.len() > 3 || parts.contains(&"") {
        return Err(format!(
            "expected [SOURCE:]TARGET[:OPTIONS], found {text:?}"
        ));
    }
    let [source, target, options @ ..] = parts.as_slice() else {
        return Ok(json!({"type": "volume", "target": text, "volume": {}}));
    };
    if source.len() == 1 && options.iter().any(|part| part.starts_with('/')) {
        return Err(format!("Windows paths are not supported: {text}"));
    }
    let kind = if source.starts_with(['.', '/', '~']) {
        "bind"
    } else {
        "volume"
    };
    let mut mount = json!({"type": kind, "source": source, "target": target});
    mount[kind] = json!({});
    for option in options.iter().flat_map(|options| options.split(',')) {
        match option {
            "ro" | "rw" => mount["read_only"] = json!(option == "ro"),
            "nocopy" => mount["volume"]["nocopy"] = json!(true),
            "z" | "Z" => mount["bind"]["selinux"] = json!(option),
            "private" | "rprivate" | "shared" | "rshared" | "slave" | "rslave" => {
                mount["bind"]["propagation"] = json!(option);
            }
            // These have no effect on Linux.
            "cached" | "delegated" | "consistent" => {}
            _ => warnings.push(format!("ignoring the unknown mount option {option:?}")),
        }
    }
    Ok(mount)
}

fn complete_mount(mount: &mut Object, scope: Scope<'_>) -> Result<(), String> {
    if let Some(Value::String(target)) = mount.get_mut("target") {
        *target = paths::clean(Path::new(target.as_str()));
    }
    if mount.get("type").and_then(Value::as_str) != Some("bind") {
        return Ok(());
    }
    let Some(Value::String(source)) = mount.get_mut("source") else {
        return Err("a bind mount needs a source".to_owned());
    };
    *source = scope.absolute(source)?;
    if let Some(Value::Object(bind)) = mount.get_mut("bind") {
        bind.entry("create_host_path").or_insert(json!(true));
    }
    Ok(())
}

/// Converts an entry of `extra_hosts` to one `name=address` for each address.
pub(super) fn extra_hosts(text: &str) -> Result<Vec<String>, String> {
    const MAX_NAME_LENGTH: usize = 253;
    let pair = text.split_once('=').or_else(|| text.split_once(':'));
    let pair = pair.filter(|(name, _)| (1..=MAX_NAME_LENGTH).contains(&name.len()));
    let (name, addresses) = pair.ok_or_else(|| format!("expected NAME=ADDRESS, found {text:?}"))?;
    let entry = |address: &str| format!("{name}={}", address.trim_matches(['[', ']']));
    Ok(addresses.split(',').map(entry).collect())
}
