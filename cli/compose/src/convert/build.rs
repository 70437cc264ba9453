//! `image` and `build`.

use std::path::Path;

use roadstead_core::state::document::project::slug;
use serde_json::Value;

use super::fields::Fields;
use super::workload::Workload;
use super::{Scope, entries, items};
use crate::project::{Build, Project};

/// Returns the service whose `build` makes this service's image. Services with the same `build` share one image.
pub(super) fn builder_of<'a>(scope: &Scope<'a>, name: &str) -> Option<&'a str> {
    let own = &scope.document["services"][name];
    let builders = || {
        scope
            .services()
            .filter(|(_, service)| scope.context.builds_images && service["build"].is_object())
    };
    let source = if own["build"].is_object() {
        own
    } else {
        let image = own["image"].as_str()?;
        builders()
            .find(|(name, other)| is_image_of(scope, name, other, image))?
            .1
    };
    let sharing = builders().filter(|(_, other)| {
        other["build"] == source["build"] && other["platform"] == source["platform"]
    });
    // The repository is named after the main service, not after a worker or a job.
    sharing
        .min_by_key(|(_, other)| (other["ports"].is_null(), !other["command"].is_null()))
        .map(|(name, _)| name.as_str())
}

/// Returns whether Compose would give this name to the image that a service builds.
fn is_image_of(scope: &Scope<'_>, name: &str, service: &Value, image: &str) -> bool {
    let image = image.trim_end_matches(":latest");
    let mut tags = items(&service["build"]["tags"])
        .iter()
        .chain([&service["image"]])
        .filter_map(Value::as_str);
    // Version 1 of Compose joins the names with an underscore.
    let is_default = service["image"].is_null()
        && !image.contains(['/', ':'])
        && slug(image) == default_image(scope, name);
    is_default || tags.any(|tag| tag.trim_end_matches(":latest") == image)
}

fn default_image(scope: &Scope<'_>, service: &str) -> String {
    format!("{}-{}", scope.context.project, slug(service))
}

pub(super) fn convert(
    scope: &Scope<'_>,
    fields: &mut Fields<'_>,
    workload: &mut Workload,
    project: &mut Project,
) {
    workload.container.image = fields.text("image");
    fields.one_of("pull_policy", &["missing", "if_not_present"]);
    let Some(builder) = builder_of(scope, &workload.name) else {
        return match (fields.take("build"), &workload.container.image) {
            (Some(_), Some(_)) => fields.leave_out(
                "build",
                "the image is pulled from its registry; `ctl up` builds it",
            ),
            (Some(_), None) => fields.reject(
                "build",
                "run `ctl up` to build the image, or push it yourself and set `image`",
            ),
            (None, None) => fields.reject("image", "is missing"),
            (None, Some(_)) => {}
        };
    };
    fields.one_of("pull_policy", &["build", "never"]);
    let repository = format!("{}/{}", scope.context.prefix, slug(builder));
    let image = format!("{repository}:not-built");
    let local_tag = workload.container.image.replace(image.clone());
    if builder != workload.name {
        return fields.skip(&["build"]);
    }
    let platform = fields
        .remaining()
        .get("platform")
        .and_then(Value::as_str)
        .filter(|platform| platform.contains('/'))
        .map(str::to_owned);
    let mut fields = fields.child("build");
    let context = fields
        .text("context")
        .unwrap_or_else(|| scope.context.folder.to_string_lossy().into_owned());
    let inline_dockerfile = fields.text("dockerfile_inline");
    let dockerfile = fields
        .text("dockerfile")
        .filter(|_| inline_dockerfile.is_none());
    let mut build = Build {
        image,
        repository,
        context,
        dockerfile,
        inline_dockerfile,
        platform,
        ..Build::default()
    };
    // Other Dockerfiles of the project may start from this name.
    build.flags.extend(
        [local_tag.unwrap_or_else(|| default_image(scope, builder))]
            .into_iter()
            .chain(fields.texts("tags"))
            .map(|tag| format!("--tag={tag}")),
    );
    add_flags(&mut fields, &mut build.flags);
    add_secrets(scope, &mut fields, &mut build);
    if Path::new(&build.context).is_absolute() && !Path::new(&build.context).is_dir() {
        fields.reject("context", format!("{} is not a directory", build.context));
    }
    project.builds.push(build);
}

fn add_flags(fields: &mut Fields<'_>, flags: &mut Vec<String>) {
    for (key, flag) in [
        ("args", "build-arg"),
        ("labels", "label"),
        ("additional_contexts", "build-context"),
    ] {
        for (name, value) in fields.pairs(key) {
            if key == "additional_contexts" && value.starts_with("service:") {
                fields.reject(key, "another service's image is not supported as a context; give that service an `image`, and use it in FROM");
            }
            flags.push(format!("--{flag}={name}={value}"));
        }
    }
    for (key, flag) in [
        ("target", "target"),
        ("network", "network"),
        ("shm_size", "shm-size"),
        ("cache_from", "cache-from"),
        ("cache_to", "cache-to"),
    ] {
        flags.extend(
            fields
                .texts(key)
                .iter()
                .filter(|value| !value.is_empty())
                .map(|value| format!("--{flag}={value}")),
        );
    }
    flags.extend(
        fields
            .texts("extra_hosts")
            .iter()
            .map(|entry| format!("--add-host={}", entry.replacen('=', ":", 1))),
    );
    for (key, flag) in [("no_cache", "--no-cache"), ("pull", "--pull")] {
        flags.extend((fields.flag(key) == Some(true)).then(|| flag.to_owned()));
    }
    let agents = fields.take("ssh").unwrap_or_default();
    flags.extend(
        items(&agents)
            .iter()
            .filter_map(Value::as_str)
            .map(|agent| format!("--ssh={agent}")),
    );
    flags.extend(entries(&agents).map(|(id, path)| {
        format!("--ssh={id}={}", path.as_str().unwrap_or_default())
            .trim_end_matches('=')
            .to_owned()
    }));
}

fn add_secrets(scope: &Scope<'_>, fields: &mut Fields<'_>, build: &mut Build) {
    for mut secret in fields.children("secrets") {
        let source = secret.text("source").unwrap_or_default();
        let id = secret.text("target").unwrap_or_else(|| source.clone());
        let declaration = &scope.document["secrets"][&source];
        let variable = declaration["environment"]
            .as_str()
            .and_then(|name| scope.context.environment.get_key_value(name));
        match (declaration["file"].as_str(), variable) {
            (Some(file), _) => build.flags.push(format!("--secret=id={id},src={file}")),
            (None, Some((name, value))) => {
                build.flags.push(format!("--secret=id={id},env={name}"));
                build.environment.insert(name.clone(), value.clone());
            }
            (None, None) => secret.reject(
                "",
                "a build secret needs a `file`, or an `environment` variable that is set",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::fixture::convert;

    #[test]
    fn another_service_can_use_any_name_of_a_built_image() {
        for (image, is_built) in [
            ("shop-web", true),
            ("shop_web:latest", true),
            ("extra:1", true),
            ("shop/web", false),
            ("shop-web:2", false),
        ] {
            let file = format!(
                "services: {{web: {{build: {{context: ., tags: ['extra:1']}}}}, worker: {{image: '{image}'}}}}"
            );
            let (project, _) = convert(&file).unwrap();
            assert_eq!(
                project
                    .containers()
                    .all(|container| container.image() == project.builds[0].image),
                is_built,
                "{image}"
            );
        }
    }
}
