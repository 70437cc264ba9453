//! `secrets` and `configs`: single files in a container.

use std::io;
use std::path::Path;

use roadstead_client::proto::ecs::{FileArchive, Secret};
use roadstead_core::state::document::project::files_prefix;

use super::archive::{self, Archive, Attributes};
use super::fields::Fields;
use super::workload::Workload;
use super::{Scope, secret_variables};
use crate::project::{self, Project};

const DEFAULT_MODE: u32 = 0o444;

enum Source {
    /// The name of a secret in the cluster.
    Stored(String),
    Local(io::Result<Vec<u8>>, u32),
}

pub(super) fn convert(
    scope: &Scope<'_>,
    fields: &mut Fields<'_>,
    workload: &mut Workload,
    project: &mut Project,
) {
    for (section, directory) in [("secrets", "/run/secrets"), ("configs", "/")] {
        for mut reference in fields.children(section) {
            let name = reference.text("source").unwrap_or_default();
            let target = Path::new(directory)
                .join(reference.text("target").as_ref().unwrap_or(&name))
                .to_string_lossy()
                .into_owned();
            let [uid, gid] =
                ["uid", "gid"].map(|key| reference.count(key).unwrap_or(0).unsigned_abs());
            let mode = mode(&mut reference);
            match source(scope, section, &name) {
                Source::Stored(_) if mode.is_some_and(|mode| mode & 0o004 == 0) => {
                    reference.reject("mode", "a stored secret is readable by every user in the container; remove `mode`, or use a `file`");
                }
                Source::Stored(name) => {
                    workload.container.secrets.push(Secret {
                        name: Some(target),
                        value_from: Some(name.clone()),
                    });
                    let required = project::Secret { name };
                    if !scope.context.secrets.contains(&required.name)
                        && !project.secrets.contains(&required)
                    {
                        project.secrets.push(required);
                    }
                }
                Source::Local(content, default_mode) => {
                    let attributes = Attributes {
                        mode: mode.unwrap_or(default_mode),
                        uid,
                        gid,
                    };
                    let files = FileArchive {
                        container_path: Some(target),
                        read_only: Some(true),
                        host_path: None,
                    };
                    match content
                        .and_then(|content| Archive::from_content(&content, attributes, workload))
                    {
                        Ok(archive) => archive::upload(scope, &archive, files, workload, project),
                        Err(problem) if section == "secrets" => {
                            reference.reject("", format!("{problem}; fix that, or store the value with `ctl secret set {}`", stored_name(scope, section, &name)));
                        }
                        Err(problem) => reference.reject("", problem.to_string()),
                    }
                }
            }
        }
    }
}

/// The operators of a delegated project can store secrets only below its own prefixes.
fn stored_name(scope: &Scope<'_>, section: &str, name: &str) -> String {
    let (context, usual) = (scope.context, scope.resource_name(section, name));
    let own = format!("{}{name}", files_prefix(&context.prefix));
    if context.secrets.contains(&own) || (context.is_delegated && !context.secrets.contains(&usual))
    {
        own
    } else {
        usual
    }
}

fn source(scope: &Scope<'_>, section: &str, name: &str) -> Source {
    let stored = stored_name(scope, section, name);
    let mut declaration = scope.entry(section, name);
    declaration.skip(&["name", "external", "labels"]);
    let (file, variable) = (declaration.text("file"), declaration.text("environment"));
    let content = declaration.parsed("content", "a string", |text| Some(text.to_owned()));
    if scope.context.secrets.contains(&stored) {
        if file.is_some() || variable.is_some() {
            declaration.remark(
                "",
                format!("the stored secret {stored} is used instead of the local value"),
            );
        }
        return Source::Stored(stored);
    }
    let text = match (file, variable, content) {
        (Some(file), ..) => {
            let executable = std::fs::metadata(&file).map_or(0, |metadata| {
                std::os::unix::fs::MetadataExt::mode(&metadata) & 0o111
            });
            return Source::Local(
                archive::read_file(Path::new(&file), &scope.context.boundary),
                DEFAULT_MODE | executable,
            );
        }
        (_, Some(variable), _) => match secret_variables::stored_name(scope.context, &variable) {
            Some(stored) => return Source::Stored(stored),
            None => scope
                .context
                .environment
                .get(&variable)
                .cloned()
                .ok_or(format!("the variable {variable} is not set")),
        },
        (.., Some(content))
            if roadstead_project::variables::container::secrets_in(&content)
                .next()
                .is_some() =>
        {
            Err("its content cannot use a secret variable".to_owned())
        }
        (.., Some(content)) => Ok(content),
        (None, None, None) => return Source::Stored(stored),
    };
    Source::Local(
        text.map(String::into_bytes).map_err(io::Error::other),
        DEFAULT_MODE,
    )
}

/// The loader writes a mode as an octal string.
pub(super) fn mode(fields: &mut Fields<'_>) -> Option<u32> {
    let radix = if fields.remaining().get("mode")?.is_number() {
        10
    } else {
        8
    };
    fields.parsed("mode", "a mode such as 0440", |text| {
        u32::from_str_radix(text, radix)
            .ok()
            .filter(|mode| *mode <= 0o7777)
    })
}
