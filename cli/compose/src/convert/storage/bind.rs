//! Bind mounts. A path in the project's folder is uploaded, because the hosts do not have that folder.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use roadstead_base::input;
use roadstead_client::proto::ecs::{FileArchive, HostVolumeProperties, Volume};
use roadstead_core::arn::name_id;
use roadstead_core::state::task_definition::host_access::HOST_FOLDER;
use roadstead_core::state::task_definition::may_hold_data;

use super::{Mount, attach, path_name, shared};
use crate::convert::archive::{self, Archive};
use crate::convert::workload::Workload;
use crate::convert::{Scope, build, items};
use crate::dockerfile;
use crate::project::Project;

const VERSIONS_LABEL: &str = "roadstead.mount-versions";

/// Returns whether a mount only puts the source code over its copy in the image, as development setups do.
pub(super) fn is_in_image(scope: &Scope<'_>, service: &str, source: &str, target: &str) -> bool {
    let builder = build::builder_of(scope, service)
        .filter(|_| !scope.context.is_local || scope.context.is_copy());
    let Some(build) = builder
        .map(|builder| &scope.document["services"][builder]["build"])
        .filter(|build| build["context"] == source)
    else {
        return false;
    };
    let file = Path::new(source).join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
    let text = build["dockerfile_inline"]
        .as_str()
        .map(str::to_owned)
        .or_else(|| input::read_text(&file.to_string_lossy()).ok());
    text.is_some_and(|text| {
        dockerfile::copies_context_to(&text, build["target"].as_str(), Path::new(target))
    })
}

/// `targets` are the paths of all the container's mounts.
pub(super) fn convert(
    scope: &Scope<'_>,
    mut mount: Mount<'_>,
    source: &Path,
    targets: &[String],
    workload: &mut Workload,
    project: &mut Project,
) {
    let (context, copy) = (scope.context, scope.context.kind_of_copy());
    check_options(&mut mount);
    if source.ends_with("docker.sock") && !workload.uses_host_docker {
        reject_docker_socket(&mount);
    }
    if source.starts_with("/var/lib/docker") && !workload.uses_host_docker {
        mount.fields.remark("", "tasks run on containerd, so Docker's directories have none of the project's containers");
    }
    let holds_data = may_hold_data(&source.to_string_lossy());
    let is_written =
        holds_data && !written_paths(scope, |written| source.starts_with(written)).is_empty();
    let relative = source
        .strip_prefix(&context.folder)
        .ok()
        .filter(|_| !context.is_local || context.is_copy());
    let is_live = context.boundary.is_live(source);
    if is_live && !source.is_dir() {
        return mount.fields.leave_out("", format!("{copy} does not get a file that the project can write to; if it is configuration, deploy the project with `:ro`"));
    }
    if context.is_copy() && relative.is_none() && holds_data && !is_written {
        return mount.fields.leave_out(
            "",
            format!("{copy} does not mount a path outside the project's folder"),
        );
    }
    if relative.is_none() && source.starts_with(&context.folder) {
        note_version(scope, &mount, source, is_written, workload);
    }
    let host_path = relative.map_or_else(
        || source.to_owned(),
        |relative| place_on_host(scope, relative),
    );
    let host_path = host_path.to_string_lossy().into_owned();

    let mut files = FileArchive {
        container_path: Some(mount.target.clone()),
        read_only: Some(mount.read_only),
        host_path: None,
    };
    let is_private_copy = !is_written || context.is_preview;
    // A read-only copy cannot get the directories for the mounts inside it later.
    let nested = targets
        .iter()
        .filter(|_| is_private_copy)
        .filter_map(|target| Path::new(target).strip_prefix(&mount.target).ok());
    let packed = relative
        .filter(|_| !is_live && (is_private_copy || !mount.read_only))
        .map(|_| {
            let nested = Vec::from_iter(nested);
            Archive::from_path(
                source,
                mount.read_only,
                &nested,
                &context.boundary,
                workload,
            )
        });
    match packed {
        Some(Ok(Some(archive))) if is_private_copy => {
            if !mount.read_only {
                mount.fields.leave_out("", "in a preview, each task gets its own copy of these files, and loses its changes when it stops");
            }
            return archive::upload(scope, &archive, files, workload, project);
        }
        Some(Ok(Some(archive))) => {
            mount.fields.remark("", "copied to the host, where the application's changes are kept; add `:ro` if it is configuration");
            files.host_path = Some(host_path.clone());
            archive::upload(scope, &archive, files, workload, project);
        }
        Some(Err(problem)) if is_private_copy && problem.kind() == archive::OUT_OF_BOUNDS => {
            mount.fields.reject("", problem.to_string());
        }
        Some(Err(problem)) => mount.fields.leave_out("", format!("not uploaded, because {problem}; put it in the image, or at {host_path} on the host")),
        Some(Ok(None)) if !is_written => mount.fields.remark("", format!("{} is missing or empty, so {host_path} on the host is mounted", source.display())),
        None if context.is_copy() && (is_live || is_written) => {
            mount.fields.remark("", format!("{copy} gets an empty volume instead of the project's files"));
        }
        None if relative.is_none() && !context.is_local && holds_data => {
            mount.fields.remark("", "a path outside the project's folder is not uploaded: it refers to the host that runs the task");
        }
        Some(Ok(None)) if !context.is_preview => {
            mount.fields.remark("", "this folder's files are stored on the task's host, and do not appear on this machine");
            // Setup guides often have you create the directory for the container's user.
            if let Ok(archive) = Archive::from_empty_directory(source, workload) {
                files.host_path = Some(host_path.clone());
                archive::upload(scope, &archive, files, workload, project);
            }
        }
        Some(Ok(None)) | None => {}
    }
    let mut volume = Volume {
        name: Some(path_name(&host_path)),
        ..Volume::default()
    };
    // An environment has its own folder on the hosts, but a path outside it is production's.
    let is_production_data = (is_live || is_written) && relative.is_none();
    if context.is_copy() && is_production_data || context.is_preview && relative.is_some() {
        volume.name = Some(format!(
            "{}_{}",
            context.prefix,
            path_name(&relative.unwrap_or(source).to_string_lossy())
        ));
        volume.docker_volume_configuration = Some(shared());
    } else {
        project.uses_host_folder |= is_written && source.starts_with(&context.folder);
        volume.host = Some(HostVolumeProperties {
            source_path: Some(host_path),
        });
    }
    attach(volume, &mount, workload);
}

/// Makes a change to a path that is mounted in place cause a deployment, as a changed upload does.
fn note_version(
    scope: &Scope<'_>,
    mount: &Mount<'_>,
    source: &Path,
    is_written: bool,
    workload: &mut Workload,
) {
    let version = if is_written {
        // The application may change the file's content. A container keeps the old file after the user has replaced it.
        let file = source.metadata().ok().filter(Metadata::is_file);
        file.map(|file| file.ino().to_string())
    } else {
        match Archive::from_path(source, true, &[], &scope.context.boundary, workload) {
            Ok(archive) => archive.map(|archive| archive.digest(scope)),
            Err(problem) => {
                let remark = format!(
                    "`ctl up` does not notice changes to it, because {problem}; run `ctl restart` after one"
                );
                return mount.fields.remark("", remark);
            }
        }
    };

    if let Some(version) = version {
        let label = workload
            .container
            .docker_labels
            .entry(VERSIONS_LABEL.to_owned())
            .or_default();
        *label = name_id(&format!("{label}{version}"));
    }
}

/// Operators can mount only the paths directly inside a delegated project's folder, so each mount gets one there. A mount inside a
/// writable one stays inside it, and the control plane rejects it.
fn place_on_host(scope: &Scope<'_>, relative: &Path) -> PathBuf {
    let context = scope.context;
    if !context.host_folder.starts_with(HOST_FOLDER) {
        return context.host_folder.iter().chain(relative).collect();
    }
    let is_written = |path: &&Path| {
        !written_paths(scope, |written| {
            context.folder.join(path) == Path::new(written)
        })
        .is_empty()
    };
    let outermost = relative
        .ancestors()
        .filter(is_written)
        .last()
        .unwrap_or(relative);
    let mut path = context
        .host_folder
        .join(path_name(&outermost.to_string_lossy()));
    path.extend(relative.iter().skip(outermost.iter().count()));
    path
}

fn check_options(mount: &mut Mount<'_>) {
    let mut options = mount.fields.child("bind");
    options.one_of("create_host_path", &["true"]);
    options.one_of("propagation", &["private", "rprivate"]);
    options.one_of("recursive", &["enabled"]);
    // Containers have no SELinux label, so files need none.
    options.skip(&["selinux"]);
}

/// Such a service usually crashes or does nothing.
fn reject_docker_socket(mount: &Mount<'_>) {
    let problem = "tasks run on containerd, so a Docker socket shows none of the project's containers; remove the mount if it is optional, \
        remove the service, or set `x-roadstead: {host_docker: true}` to use a separate Docker daemon on the host";
    mount.fields.reject("", problem);
}

/// Returns the matching paths that a service mounts for writing.
pub(in crate::convert) fn written_paths(
    scope: &Scope<'_>,
    matches: impl Fn(&str) -> bool,
) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for (name, service) in scope.services() {
        let writable = items(&service["volumes"])
            .iter()
            .filter(|mount| mount["type"] == "bind" && mount["read_only"] != true)
            .filter_map(|mount| mount["source"].as_str().zip(mount["target"].as_str()))
            .filter(|(source, target)| {
                matches(source) && !is_in_image(scope, name, source, target)
            });
        paths.extend(writable.map(|(source, _)| PathBuf::from(source)));
    }
    paths
}
