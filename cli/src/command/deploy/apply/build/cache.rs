//! Lets a builder with an empty store, as on a fresh CI runner, take unchanged steps from the cluster's registry.
//!
//! The cache holds no layer that the image lacks, because other stages often contain credentials or source code. A build reads the
//! caches of [`super::layer_sources`] and writes only its own, so production never uses a preview's.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_compose::project::Build;
use roadstead_compose::project::record::Record;

use super::builder::{Builder, stdout};
use crate::command::data::registry::{login, oci};
use crate::command::data::repository;

/// For the repositories of Podman and Buildah, which add an image for each step that they run.
const LIFECYCLE_POLICY: &str = r#"{"rules": [{"rulePriority": 1, "action": {"type": "expire"},
    "selection": {"tagStatus": "any", "countType": "sinceImagePushed", "countUnit": "days", "countNumber": 14}}]}"#;

/// Returns whether the Compose file leaves the cache to `ctl`.
pub(super) fn is_automatic(build: &Build) -> bool {
    !build.flags.iter().any(|flag| flag.starts_with("--cache-"))
}

/// Returns whether the builder's own cache is of no use for a build.
pub(super) fn is_cold(builder: Builder, build: &Build) -> bool {
    let image = builder.inspect(&format!("localhost/{}", build.repository));
    // Podman and Buildah send their layers a second time to write the cache, which a machine that keeps its builds does not need.
    let has_built = || stdout(&mut builder.command("images")).contains("\nlocalhost/");
    image.is_err() && (builder == Builder::Docker || !has_built())
}

/// Returns the flags that make the builder use the cache, or none if it cannot log in.
pub(super) async fn flags(
    connection: &Connection,
    builder: Builder,
    build: &Build,
    record: &mut Record,
    has_cluster: bool,
    is_dry_run: bool,
) -> Result<Vec<String>, Error> {
    // Podman before 4.4 reads only the last source, which should be production's.
    let mut sources = Vec::new();
    for name in super::layer_sources(record, &build.repository).iter().rev() {
        sources.extend(source(connection, builder, name).await);
    }
    // Each image from Docker describes its own steps, so Docker writes no separate cache.
    let writes = builder != Builder::Docker && !is_dry_run;
    let reads = !sources.is_empty() && !build.flags.iter().any(|flag| flag == "--no-cache");
    if !reads && !writes {
        return Ok(Vec::new());
    }

    let registry = oci::login(connection).await?;
    let address = registry.address();
    if !login::try_tool(builder.program(), &registry) {
        eprintln!(
            "note: {} is built without the registry's cache; `ctl registry login` shows why the builder cannot log in",
            build.repository
        );
        return Ok(Vec::new());
    }

    let sources = sources.iter();
    let mut flags = Vec::from_iter(sources.map(|name| format!("--cache-from={address}/{name}")));
    if writes {
        let name = format!("{}/cache", build.repository);
        let policy = Some(LIFECYCLE_POLICY);
        super::create_repository(connection, record, has_cluster, &name, policy).await?;
        flags.push(format!("--cache-to={address}/{name}"));
    }
    Ok(flags)
}

/// Returns the name of a repository's cache, if it has one that the user may read.
async fn source(connection: &Connection, builder: Builder, repository: &str) -> Option<String> {
    let name = match builder {
        Builder::Docker => repository.to_owned(),
        Builder::Podman | Builder::Buildah => format!("{repository}/cache"),
    };
    let listed = repository::images(connection, &name).await.ok()?;
    let newest = listed.images.into_iter().next()?;
    Some(match builder {
        Builder::Docker => format!("{name}@{}", newest.digest()),
        Builder::Podman | Builder::Buildah => name,
    })
}

#[cfg(test)]
mod tests {
    use roadstead_core::registry::lifecycle::LifecyclePolicy;

    use super::*;

    #[test]
    fn the_lifecycle_policy_is_valid() {
        let policy: LifecyclePolicy = serde_json::from_str(LIFECYCLE_POLICY).unwrap();
        assert_eq!(policy.check(), Ok(()));
    }
}
