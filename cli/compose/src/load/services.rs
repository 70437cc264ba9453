//! Completes a merged project: applies profiles, env files and defaults, and checks the references between services.

use std::collections::BTreeSet;
use std::path::Path;

use roadstead_base::error::Error;
use roadstead_base::input::Problem;
use serde_json::{Value, json};

use super::environment::{DEFAULT_NAME, Format};
use super::merge::strings;
use super::project::section;
use super::state::State;
use super::{Object, Variables, suggestion};

/// Returns the problems of the project. Fails if one of its env files is invalid.
pub(super) fn complete(
    project: &mut Value,
    profiles: &[&str],
    variables: &Variables,
    state: &mut State,
) -> Result<Vec<Problem>, Error> {
    let mut services = Object::new();
    for (name, service) in section(project, "services") {
        let own: Vec<&str> = strings(&service["profiles"]).collect();
        if own.is_empty()
            || profiles
                .iter()
                .any(|profile| *profile == "*" || own.contains(profile))
        {
            services.insert(name.clone(), service.take());
        } else {
            state.inactive_services.insert(name.clone());
        }
    }
    let active: BTreeSet<String> = services.keys().cloned().collect();
    let mut problems = Vec::new();
    for (name, service) in &mut services {
        let mut found = check(name, service);
        for keys in [("env_file", "environment"), ("label_file", "labels")] {
            found.extend(fold_files(name, service, keys, variables, state)?);
        }
        add_defaults(service);
        add_implied_dependencies(service);
        found.extend(resolve_dependencies(
            service,
            &active,
            &state.inactive_services,
        ));
        remove_nulls(service);
        if service.pointer("/networks/default").is_some() {
            set_default(&mut project["networks"]["default"], json!({}));
        }
        let path = format!("services.{name}");
        problems.extend(found.into_iter().map(|problem| problem.within(&path)));
    }
    project["services"] = Value::Object(services);
    for kind in ["volumes", "networks", "secrets", "configs"] {
        for (name, resource) in section(project, kind) {
            if let Err(message) = complete_resource(resource) {
                problems.push(Problem::new(format!("{kind}.{name}"), message));
            }
        }
    }
    Ok(problems)
}

fn check(name: &str, service: &Value) -> Vec<Problem> {
    let has = |pointer: &str| {
        service
            .pointer(pointer)
            .is_some_and(|value| value.as_str() != Some(""))
    };
    let is_allowed = |next: char| next.is_ascii_alphanumeric() || "._-".contains(next);
    let test = service["healthcheck"]["test"][0].as_str();
    let rules = [
        (
            name.is_empty() || !name.chars().all(is_allowed),
            "a service name may contain only letters, digits, '.', '_' and '-'",
        ),
        (
            !has("/image") && !has("/build") && !has("/provider"),
            "image or build is required",
        ),
        (
            has("/network_mode") && has_networks(service),
            "set either network_mode or networks, not both",
        ),
        (
            has("/build/dockerfile") && has("/build/dockerfile_inline"),
            "set either build.dockerfile or build.dockerfile_inline, not both",
        ),
        (
            !matches!(test, None | Some("CMD" | "CMD-SHELL" | "NONE")),
            "healthcheck.test must start with CMD, CMD-SHELL or NONE",
        ),
    ];
    let broken = rules.into_iter().filter(|(is_broken, _)| *is_broken);
    broken
        .map(|(_, message)| Problem::new("", message))
        .collect()
}

fn has_networks(service: &Value) -> bool {
    service["networks"]
        .as_object()
        .is_some_and(|networks| !networks.is_empty())
}

/// Replaces a list of env files with their values. The service's own values win, even those that are unset.
fn fold_files(
    name: &str,
    service: &mut Value,
    (files_key, values_key): (&str, &str),
    variables: &Variables,
    state: &mut State,
) -> Result<Vec<Problem>, Error> {
    let mut problems = Vec::new();
    let Value::Array(files) = service[files_key].take() else {
        return Ok(problems);
    };
    let own: Variables = section(service, values_key)
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect();
    let mut values = Variables::new();
    for file in &files {
        let path = file
            .get("path")
            .unwrap_or(file)
            .as_str()
            .expect("the schema requires a path");
        let format = if file["format"] == "raw" {
            Format::Raw
        } else {
            Format::Dotenv
        };
        match (
            state.env_files.find(Path::new(path), format)?,
            &mut state.recording,
        ) {
            ((_, None), _) if file["required"].as_bool() != Some(false) => {
                problems.push(Problem::new(files_key, format!("{path} does not exist")));
            }
            ((key, found), Some(recording)) if values_key == "environment" => {
                recording
                    .receivers
                    .extend((key == DEFAULT_NAME).then(|| name.to_owned()));
                let entries = found
                    .map(|found| found.entries().clone())
                    .filter(|entries| !entries.is_empty());
                values.extend(entries.iter().flatten().cloned());
                recording
                    .env_files
                    .extend(entries.map(|entries| (key, entries)));
            }
            ((_, Some(found)), _) => found.parse(&[variables, &own], &mut values, state)?,
            ((_, None), _) => {}
        }
    }
    for (name, value) in values {
        if service[values_key].get(&name).is_none() {
            service[values_key][name] = Value::String(value);
        }
    }
    Ok(problems)
}

fn set_default(value: &mut Value, default: Value) {
    if value.is_null() {
        *value = default;
    }
}

fn add_defaults(service: &mut Value) {
    // An unset variable leaves an empty string, which Compose treats as an absent field.
    if let Value::Object(fields) = service {
        fields.retain(|_, value| value.as_str() != Some(""));
    }
    if let Some(Value::Array(servers)) = service.get_mut("dns") {
        servers.retain(|server| server.as_str() != Some(""));
    }
    if !has_networks(service) && service["network_mode"].is_null() && service["provider"].is_null()
    {
        service["networks"] = json!({"default": {}});
    }
    if service["pull_policy"] == "if_not_present" {
        service["pull_policy"] = json!("missing");
    }
    if let Some(build) = service.get_mut("build")
        && build["dockerfile_inline"].is_null()
    {
        set_default(&mut build["dockerfile"], json!("Dockerfile"));
    }
    for secret in service["secrets"].as_array_mut().into_iter().flatten() {
        let target = secret["source"]
            .as_str()
            .map(|source| format!("/run/secrets/{source}"));
        set_default(&mut secret["target"], json!(target));
    }
}

fn add_implied_dependencies(service: &mut Value) {
    let name = |text: &str| {
        text.split_once(':')
            .map_or(text, |(name, _)| name)
            .to_owned()
    };
    let mut implied: Vec<(String, Value)> = strings(&service["links"])
        .map(|link| (name(link), json!({"restart": true})))
        .collect();
    for key in ["network_mode", "ipc", "pid", "uts"] {
        if let Some(owner) = service[key]
            .as_str()
            .and_then(|mode| mode.strip_prefix("service:"))
        {
            implied.push((owner.to_owned(), json!({"restart": true})));
        }
    }
    for source in strings(&service["volumes_from"]) {
        if !source.starts_with("container:") {
            implied.push((name(source), json!({})));
        }
    }
    for (name, dependency) in implied {
        set_default(&mut service["depends_on"][name], dependency);
    }
}

/// Adds defaults to the dependencies, and clears the optional ones on inactive services.
fn resolve_dependencies(
    service: &mut Value,
    active: &BTreeSet<String>,
    inactive: &BTreeSet<String>,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (name, dependency) in section(service, "depends_on") {
        set_default(&mut dependency["condition"], json!("service_started"));
        set_default(&mut dependency["required"], json!(true));
        if inactive.contains(name) && dependency["required"].as_bool() == Some(false) {
            *dependency = Value::Null;
        } else if inactive.contains(name) {
            let message =
                format!("service {name} is in an inactive profile; enable it with --profile");
            problems.push(Problem::new("depends_on", message));
        } else if !active.contains(name) {
            let hint = suggestion(name, active.iter().map(String::as_str));
            problems.push(Problem::new(
                "depends_on",
                format!("service {name} is not defined{hint}"),
            ));
        }
    }
    problems
}

fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

/// Converts the legacy `external: {name: ...}`, and rejects conflicting sources.
fn complete_resource(resource: &mut Value) -> Result<(), &'static str> {
    if let Some(name) = resource.pointer("/external/name").cloned() {
        if resource.get("name").is_some_and(|own| *own != name) {
            return Err("name and external.name differ; use only name");
        }
        resource["name"] = name;
    }
    if resource["external"].is_object() {
        resource["external"] = json!(true);
    }
    let sources = ["file", "environment", "content"].into_iter();
    if sources.filter(|key| resource.get(*key).is_some()).count() > 1 {
        return Err("set only one of file, environment and content");
    }
    Ok(())
}
