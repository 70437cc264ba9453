//! Converts a Compose project to task definitions, services and listeners.
//!
//! `load` reads the files as Compose does. The other modules each convert one group of keys, which they take out of a
//! [`fields::Fields`]. A key that no module takes is reported, so nothing is dropped silently.

mod amount;
mod archive;
mod build;
mod container;
mod deploy;
mod environments;
mod fields;
mod files;
mod gpu;
mod health;
pub mod image_volumes;
mod network;
mod order;
mod ports;
mod routes;
pub mod secret_variables;
mod storage;
mod workload;

use std::collections::BTreeSet;
use std::path::PathBuf;

use roadstead_base::input::Problem;
use roadstead_core::state::document::project::slug;
use roadstead_project::site::ports::{set_drain_times, stable_hash};
use roadstead_project::site::route::Declaration;
use roadstead_project::site::{EarlierFlags, planned_url};
use serde_json::Value;

use self::fields::Fields;
pub use self::fields::Notes;
use self::workload::Workload;
use super::project::Project;
use crate::load;

const MAX_SERVICES: usize = 200;
/// The JSON Schema of the `x-roadstead` keys, for editors.
pub const SCHEMA: &str = include_str!("x-roadstead.schema.json");
const TOP_LEVEL_KEYS: [&str; 3] = ["isolated", "generate", "environments"];

/// Inputs to the conversion other than the Compose file.
#[derive(Debug, Default)]
pub struct Context {
    /// The prefix of every resource name.
    pub prefix: String,
    /// The same, except in a preview, where it names the project that the preview copies.
    pub project: String,
    pub folder: PathBuf,
    /// Where the hosts keep the writable bind mounts of `folder`.
    pub host_folder: PathBuf,
    /// The cluster's only host is this machine, so bind mounts need no upload.
    pub is_local: bool,
    pub is_delegated: bool,
    pub boundary: load::Boundary,
    pub is_preview: bool,
    /// `None` in production.
    pub environment_name: Option<String>,
    pub builds_images: bool,
    /// The names of the stored secrets that the project can use.
    pub secrets: BTreeSet<String>,
    /// The secret variables that have a use outside the containers' `environment`.
    pub used_secrets: BTreeSet<String>,
    pub salt: String,
    pub environment: std::collections::BTreeMap<String, String>,
    /// The part of the site that the command line declares.
    pub site: Declaration,
    pub earlier_flags: EarlierFlags,
}

impl Context {
    /// Returns whether the project is a preview or an environment, which shares no data, network or port with production.
    fn is_copy(&self) -> bool {
        self.is_preview || self.environment_name.is_some()
    }

    /// Names such a project in a message.
    fn kind_of_copy(&self) -> &'static str {
        if self.is_preview {
            "a preview"
        } else {
            "an environment"
        }
    }
}

/// The state that all services of a file share.
struct Scope<'a> {
    context: &'a Context,
    document: &'a Value,
    notes: &'a std::cell::RefCell<Notes>,
}

pub fn convert(document: &Value, context: &Context) -> Result<(Project, Notes), Vec<Problem>> {
    let notes = Default::default();
    let scope = Scope {
        context,
        document,
        notes: &notes,
    };
    if scope.services().next().is_none() {
        let message = "there is no service to deploy; add one, select a profile with --profile, or delete the project with `ctl down`";
        return Err(vec![Problem::new("services", message)]);
    }
    if scope.services().count() > MAX_SERVICES {
        return Err(vec![Problem::new(
            "services",
            format!("a project can have at most {MAX_SERVICES} services"),
        )]);
    }
    let mut project = Project {
        is_compose: true,
        boundary: context.boundary.clone(),
        ..Project::default()
    };
    let mut top = Fields::new("", document.clone(), &notes);
    // Their entries are converted where a service uses them.
    top.skip(&["services", "volumes", "networks", "secrets", "configs"]);
    let mut extension = top.child("x-roadstead");
    if extension.flag("isolated") == Some(false) {
        extension.reject(
            "isolated",
            "a project's network is always closed; to admit other tasks, share a named network",
        );
    }
    let networks = network::Networks::new(&scope);
    let is_stored = |name: &String| secret_variables::stored_name(context, name).is_some();
    if !extension.texts("generate").iter().all(is_stored) {
        extension.reject(
            "generate",
            "move it from the included file to the project's main file",
        );
    }
    project.environment = environments::read(&scope, extension.child("environments"));
    extension.reject_rest(&TOP_LEVEL_KEYS);
    drop(top);

    let mut workloads = Vec::new();
    for name in order::sorted(&scope) {
        let mut fields = scope.entry("services", name);
        let mut workload = Workload::new(&scope, name, &mut fields, &mut project);
        secret_variables::convert(&scope, &mut fields, &mut workload);
        build::convert(&scope, &mut fields, &mut workload, &mut project);
        container::convert(&mut fields, &mut workload);
        if scope.context.is_copy() {
            // A copy must not displace production, and its author needs no permission for production's priority.
            workload
                .container
                .docker_labels
                .remove(roadstead_core::state::priority::LABEL);
        }
        health::convert(fields.child("healthcheck"), &mut workload);
        deploy::convert(&mut fields, &mut workload);
        networks.convert(&scope, &mut fields, &mut workload);
        ports::convert(&scope, &mut fields, &mut workload, &mut project);
        storage::convert(&scope, &mut fields, &mut workload, &mut project);
        files::convert(&scope, &mut fields, &mut workload, &mut project);
        order::convert(&scope, &mut fields, &mut workload);
        workloads.push(workload);
    }
    for workload in workload::merge_sidecars(&scope, workloads) {
        workload.finish(&scope, &mut project);
    }
    set_drain_times(
        &mut project.target_groups,
        &project.services,
        &project.task_definitions,
    );
    secret_variables::report_unused(&scope, &project);
    let notes = notes.into_inner();
    if notes.errors.is_empty() {
        Ok((project, notes))
    } else {
        Err(notes.errors)
    }
}

/// Returns the stored secrets that the file's `secrets` refer to.
pub fn secret_names(document: &Value, context: &Context) -> Vec<String> {
    let scope = Scope {
        context,
        document,
        notes: &Default::default(),
    };
    entries(&document["secrets"])
        .map(|(name, _)| scope.resource_name("secrets", name))
        .collect()
}

/// Returns the URL that the project will have. [`convert`] reports the problems of its routes.
pub(crate) fn url(document: &Value, context: &Context) -> Option<String> {
    let scope = Scope {
        context,
        document,
        notes: &Default::default(),
    };
    let routes = scope.services().filter_map(|(name, _)| {
        let mut extension = scope.entry("services", name).child("x-roadstead");
        routes::read(&scope, name, &mut extension)
    });
    let declared = Declaration {
        routes: routes.collect(),
        environment: environments::read(&scope, scope.entry("x-roadstead", "environments")),
        ..context.site.clone()
    };
    planned_url(&declared, &context.earlier_flags)
}

/// Returns the sources of the file's writable bind mounts.
pub fn written_paths(document: &Value, context: &Context) -> Vec<PathBuf> {
    let scope = Scope {
        context,
        document,
        notes: &Default::default(),
    };
    storage::bind::written_paths(&scope, |_| true)
}

impl<'a> Scope<'a> {
    fn services(&self) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
        entries(&self.document["services"])
    }

    fn entry(&self, section: &str, name: &str) -> Fields<'a> {
        Fields::new(
            &format!("{section}.{name}"),
            self.document[section][name].clone(),
            self.notes,
        )
    }

    /// Compose rejects an undeclared volume or network. Here it is created, with a note.
    fn report_undeclared(&self, section: &str, name: &str) {
        if self.document[section].get(name).is_none() {
            self.entry(section, name).remark(
                "",
                "not declared, so it gets the default settings; check its spelling",
            );
        }
    }

    fn service_name(&self, name: &str) -> String {
        format!("{}-{}", self.context.prefix, slug(name))
    }

    /// Returns the name of a volume, network, secret or config. A preview or an environment shares none of them with other projects.
    fn resource_name(&self, section: &str, name: &str) -> String {
        let entry = &self.document[section][name];
        let global = entry["name"]
            .as_str()
            .or((entry["external"] == true).then_some(name));
        global
            .filter(|_| !self.context.is_copy())
            .map_or_else(|| format!("{}_{name}", self.context.prefix), str::to_owned)
    }

    /// Finds the service that `service:NAME`, `container:NAME` or `NAME` refers to.
    fn referenced_service(&self, reference: &str) -> Option<&'a str> {
        let matches =
            |(name, service): &(&String, &Value)| match reference.strip_prefix("container:") {
                Some(container) => service["container_name"] == container,
                None => *name == reference.strip_prefix("service:").unwrap_or(reference),
            };
        self.services().find(matches).map(|(name, _)| name.as_str())
    }
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
pub mod tests;
