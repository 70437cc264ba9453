//! Named volumes, anonymous volumes and tmpfs mounts.

pub(super) mod bind;

use std::collections::BTreeMap;
use std::path::Path;

use roadstead_client::proto::ecs::{DockerVolumeConfiguration, MountPoint, Tmpfs, Volume};
use roadstead_core::state::document::project::slug;
use serde_json::Value;

use super::fields::Fields;
use super::workload::Workload;
use super::{Scope, amount, items, stable_hash};
use crate::project::{ContainerStorage, Project};

/// An entry of `volumes`.
struct Mount<'a> {
    fields: Fields<'a>,
    /// The service that declares it, which differs with `volumes_from`.
    owner: &'a str,
    source: Option<String>,
    target: String,
    read_only: bool,
}

pub(super) fn convert<'a>(
    scope: &Scope<'a>,
    fields: &mut Fields<'a>,
    workload: &mut Workload,
    project: &mut Project,
) {
    fields.skip(&["volumes"]);
    for reference in fields.texts("volumes_from") {
        if scope.referenced_service(split_mode(&reference).0).is_none() {
            fields.reject(
                "volumes_from",
                format!("{reference} is not a service of this project"),
            );
        }
    }
    let (mut owners, mut mounts) = (BTreeMap::new(), BTreeMap::new());
    collect(scope, &workload.name, false, &mut owners, &mut mounts);
    let targets = Vec::from_iter(mounts.keys().cloned());
    let mut skipped: Vec<String> = Vec::new();
    for mut mount in mounts.into_values() {
        // A hint for Docker Desktop.
        mount.fields.skip(&["consistency"]);
        match (mount.fields.text("type").as_deref(), mount.source.clone()) {
            (Some("bind"), Some(source))
                if bind::is_in_image(scope, mount.owner, &source, &mount.target) =>
            {
                mount.fields.leave_out("", "the image has a copy of this folder, so it is not mounted, and files written there last only as long as their task");
                mount.fields.discard();
                skipped.push(mount.target);
            }
            (Some("bind"), Some(source)) => bind::convert(
                scope,
                mount,
                Path::new(&source),
                &targets,
                workload,
                project,
            ),
            (Some("volume") | None, Some(source)) => {
                named_volume(scope, mount, &source, workload, project);
            }
            // Such a volume only shields a part of the image, like `node_modules`, from the folder's mount.
            (Some("volume") | None, None)
                if skipped
                    .iter()
                    .any(|folder| Path::new(&mount.target).starts_with(folder)) => {}
            (Some("volume") | None, None) => anonymous_volume(scope, mount, workload),
            (Some("tmpfs"), _) => tmpfs_mount(mount, workload),
            _ => mount
                .fields
                .reject("type", "expected volume, tmpfs, or bind with a source"),
        }
    }
    owners.remove(workload.name.as_str());
    let volumes_from = owners
        .into_iter()
        .map(|(owner, read_only)| (owner.replace('.', "-"), read_only))
        .collect();
    project.container_storage.insert(
        workload.container.name().to_owned(),
        ContainerStorage {
            volumes_from,
            source_code_paths: skipped,
        },
    );
    for written in fields.texts("tmpfs") {
        workload.linux().tmpfs.extend(short_tmpfs(fields, &written));
    }
}

/// Collects a service's mounts and those of its `volumes_from`. The first mount at a path wins.
fn collect<'a>(
    scope: &Scope<'a>,
    reference: &str,
    read_only: bool,
    owners: &mut BTreeMap<&'a str, bool>,
    mounts: &mut BTreeMap<String, Mount<'a>>,
) {
    let Some(owner) = scope
        .referenced_service(reference)
        .filter(|owner| !owners.contains_key(owner))
    else {
        return;
    };
    owners.insert(owner, read_only);
    let service = &scope.document["services"][owner];
    for (index, entry) in items(&service["volumes"]).iter().cloned().enumerate() {
        let mut fields = Fields::new(
            &format!("services.{owner}.volumes[{index}]"),
            entry,
            scope.notes,
        );
        let (source, target) = (
            fields.text("source"),
            fields.text("target").unwrap_or_default(),
        );
        let target = format!("/{}", target.trim_matches('/'));
        let read_only = fields.flag("read_only") == Some(true) || read_only;
        if mounts.contains_key(&target) {
            fields.discard();
        }
        mounts.entry(target.clone()).or_insert(Mount {
            fields,
            owner,
            source,
            target,
            read_only,
        });
    }
    for (other, is_read_only) in items(&service["volumes_from"])
        .iter()
        .filter_map(Value::as_str)
        .map(split_mode)
    {
        collect(scope, other, read_only || is_read_only, owners, mounts);
    }
}

fn split_mode(reference: &str) -> (&str, bool) {
    reference
        .strip_suffix(":ro")
        .map_or((reference.trim_end_matches(":rw"), false), |name| {
            (name, true)
        })
}

fn named_volume(
    scope: &Scope<'_>,
    mut mount: Mount<'_>,
    source: &str,
    workload: &mut Workload,
    project: &mut Project,
) {
    mount.fields.child("volume").one_of("nocopy", &["false"]);
    // The loader puts `:z` here for volumes too.
    mount.fields.child("bind").skip(&["selinux"]);
    scope.report_undeclared("volumes", source);
    let name = scope.resource_name("volumes", source).replace('.', "-");
    let mut declaration = scope.entry("volumes", source);
    declaration.skip(&["name"]);
    let is_external = declaration.flag("external") == Some(true);
    let mut configuration = DockerVolumeConfiguration {
        driver: declaration
            .text("driver")
            .filter(|driver| driver != "local"),
        driver_opts: declaration.pairs("driver_opts"),
        labels: declaration.pairs("labels"),
        ..shared()
    };
    if scope.context.is_copy() && (is_external || !configuration.driver_opts.is_empty()) {
        declaration.remark(
            "",
            format!(
                "{} gets an empty volume of its own instead",
                scope.context.kind_of_copy()
            ),
        );
        configuration = shared();
    } else if is_external {
        project.external_volumes.insert(name.clone());
    }
    attach(
        Volume {
            name: Some(name),
            docker_volume_configuration: Some(configuration),
            ..Volume::default()
        },
        &mount,
        workload,
    );
}

fn anonymous_volume(scope: &Scope<'_>, mut mount: Mount<'_>, workload: &mut Workload) {
    mount.fields.child("volume").one_of("nocopy", &["false"]);
    let outlives_task = workload.is_single() || mount.owner != workload.name;
    if !outlives_task {
        mount.fields.leave_out(
            "",
            format!(
                "with several replicas, the volume at {} lasts only as long as its task",
                mount.target
            ),
        );
    }
    let name = anonymous_name(&scope.context.prefix, mount.owner, &mount.target);
    attach(
        Volume {
            name: Some(name),
            docker_volume_configuration: outlives_task.then(shared),
            ..Volume::default()
        },
        &mount,
        workload,
    );
}

pub(super) fn anonymous_name(prefix: &str, service: &str, path: &str) -> String {
    format!("{prefix}_{}_{}", slug(service), path_name(path))
}

pub(super) fn shared() -> DockerVolumeConfiguration {
    DockerVolumeConfiguration {
        scope: Some("shared".to_owned()),
        autoprovision: Some(true),
        ..DockerVolumeConfiguration::default()
    }
}

/// Returns a volume name that shows the path's last part, and differs for every path.
fn path_name(path: &str) -> String {
    let last = slug(path.rsplit('/').next().unwrap_or_default());
    format!(
        "{:.40}-{:08x}",
        if last.is_empty() { "root" } else { &last },
        stable_hash(path)
    )
}

fn attach(volume: Volume, mount: &Mount<'_>, workload: &mut Workload) {
    workload.container.mount_points.push(MountPoint {
        source_volume: volume.name.clone(),
        container_path: Some(mount.target.clone()),
        read_only: mount.read_only.then_some(true),
    });
    if !workload.definition.volumes.contains(&volume) {
        workload.definition.volumes.push(volume);
    }
}

fn tmpfs_mount(mut mount: Mount<'_>, workload: &mut Workload) {
    let mut options = mount.fields.child("tmpfs");
    let mode = super::files::mode(&mut options).map(|mode| format!("mode={mode:o}"));
    let mount_options = mode
        .into_iter()
        .chain(mount.read_only.then(|| "ro".to_owned()))
        .collect();
    workload.linux().tmpfs.push(Tmpfs {
        container_path: Some(mount.target),
        size: options.mebibytes("size").or(Some(0)),
        mount_options,
    });
}

/// Reads `/run` or `/run:size=64m,mode=755`.
fn short_tmpfs(fields: &Fields<'_>, written: &str) -> Option<Tmpfs> {
    let (path, options) = written.split_once(':').unwrap_or((written, ""));
    let mut tmpfs = Tmpfs {
        container_path: Some(path.to_owned()),
        size: Some(0),
        mount_options: Vec::new(),
    };
    for option in options.split(',').filter(|option| !option.is_empty()) {
        match option.strip_prefix("size=") {
            Some(size) => tmpfs.size = amount::mebibytes(size),
            None => tmpfs.mount_options.push(option.to_owned()),
        }
    }
    if tmpfs.size.is_none() {
        fields.reject(
            "tmpfs",
            format!("expected a size such as 64m in `{written}`"),
        );
    }
    tmpfs.size.map(|_| tmpfs)
}
