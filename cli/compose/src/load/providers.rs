//! `x-roadstead.provides` and `uses`: gives the application the variables, the network and the dependency for a backing service.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::input::Problem;
use serde_json::{Value, json};

use super::project::section;
use super::state::State;
use super::{EXTENSION, Object, suggestion};

/// Rewrites both keys as standard Compose keys. `own` has the services that are not part of a recipe.
pub(super) fn connect(
    project: &mut Value,
    own: &BTreeSet<String>,
    state: &mut State,
) -> Vec<Problem> {
    let (mut providers, mut built_images, mut problems) =
        (BTreeMap::new(), BTreeSet::new(), Vec::new());
    let mut reject = |name: &str, key: &str, message: String| {
        problems.push(Problem::new(
            format!("services.{name}.{EXTENSION}.{key}"),
            message,
        ));
    };
    for (name, service) in section(project, "services") {
        built_images.extend(
            service
                .get("build")
                .and(service["image"].as_str())
                .map(str::to_owned),
        );
        match take(service, "provides") {
            None => {}
            Some(Value::Object(variables)) => {
                join(service, name);
                for (variable, value) in &variables {
                    let text = value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned);
                    state
                        .provided
                        .insert(variable.clone(), (name.clone(), text));
                }
                providers.insert(name.clone(), variables);
            }
            Some(_) => reject(
                name,
                "provides",
                "expected a mapping of variables".to_owned(),
            ),
        }
    }
    for (name, service) in section(project, "services") {
        let is_built = service["build"].is_object()
            || service["image"]
                .as_str()
                .is_some_and(|image| built_images.contains(image));
        let has_network = service["networks"].is_object();
        let is_application =
            is_built && has_network && own.contains(name) && !providers.contains_key(name);
        let used = match take(service, "uses") {
            Some(Value::Array(names)) => names,
            Some(single) => vec![single],
            None if is_application => providers.keys().map(|name| json!(name)).collect(),
            None => Vec::new(),
        };
        for written in used {
            let provider = written.as_str().unwrap_or_default();
            match providers.get(provider) {
                Some(_) if !has_network => reject(
                    name,
                    "uses",
                    "it cannot be combined with `network_mode`".to_owned(),
                ),
                Some(variables) => {
                    if let Err(message) = attach(name, service, provider, variables, state) {
                        return vec![Problem::new("services", message)];
                    }
                }
                None => {
                    let hint = suggestion(provider, providers.keys().map(String::as_str));
                    reject(
                        name,
                        "uses",
                        format!("{written} is not a service that has `provides`{hint}"),
                    );
                }
            }
        }
    }
    for name in providers.keys() {
        // Joining it must not open the internet to a service that has only internal networks.
        if project["networks"].get(name).is_none() {
            project["networks"][name] = json!({"internal": true});
        }
    }
    problems
}

fn attach(
    name: &str,
    service: &mut Value,
    provider: &str,
    variables: &Object,
    state: &mut State,
) -> Result<(), String> {
    join(service, provider);
    service["depends_on"][provider] = json!({"condition": "service_healthy", "required": true});
    // A mixture would send the credentials of one server to another.
    if let Some(variable) = variables
        .keys()
        .find(|variable| service["environment"].get(variable).is_some())
    {
        state.warnings.insert(format!(
            "{name} sets {variable} itself, so it gets no variables from {provider}"
        ));
        return Ok(());
    }
    for (variable, value) in variables {
        state.charge(variable.len() + super::merge::size(value))?;
        service["environment"][variable] = value.clone();
    }
    Ok(())
}

fn take(service: &mut Value, key: &str) -> Option<Value> {
    service.get_mut(EXTENSION)?.as_object_mut()?.remove(key)
}

fn join(service: &mut Value, network: &str) {
    if let Some(Value::Object(networks)) = service.get_mut("networks") {
        networks.entry(network).or_insert(json!({}));
    }
}
