//! The built-in recipes, which `ctl compose add` copies into a project's folder.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use ring::digest;
use roadstead_base::error::Error;

use crate::load::recipes::FOLDER;
use crate::project::Build;
use crate::source::{Files, Source, recipes_need_compose};

const ONE_REPLICA: &str = "&replicas 1";

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Recipe {
    /// PostgreSQL with failover, backups and point-in-time recovery. Also named `postgresql`.
    #[value(alias = "postgresql")]
    Postgres,
    /// A Redis-compatible cache or queue. Also named `redis`.
    #[value(alias = "redis")]
    Valkey,
    /// An S3-compatible store. Also named `s3`.
    #[value(alias = "s3")]
    Bucket,
    /// A collector and viewer for traces.
    Jaeger,
}

macro_rules! embed {
    ($name:literal: $($file:literal),*) => {
        ($name, &[$(($file, include_str!(concat!("../../../packaging/recipes/", $name, "/", $file)))),*])
    };
}

impl Recipe {
    /// Returns the name of its folder, and the path and text of each file.
    fn contents(self) -> (&'static str, &'static [(&'static str, &'static str)]) {
        match self {
            Self::Postgres => {
                embed!("postgres": "compose.yaml", "Dockerfile", "patroni.yaml", "db/__main__.py", "db/api.py", "db/backups.py",
                "db/bucket.py", "db/common.py", "db/copies.py", "db/creation.py", "db/disk.py", "db/membership.py", "db/monitor.py",
                "db/owner.py", "db/peers.py", "db/restore.py", "db/server.py", "db/standby.py", "db/wal.py")
            }
            Self::Valkey => embed!("valkey": "compose.yaml"),
            Self::Bucket => embed!("bucket": "compose.yaml"),
            Self::Jaeger => embed!("jaeger": "compose.yaml"),
        }
    }
}

/// Returns the folder of the project that `ctl up` would deploy, which may not exist yet.
pub fn project_folder() -> Result<PathBuf, Error> {
    match Files::default().find()? {
        Some(Source::Project(_)) => Err(recipes_need_compose()),
        Some(Source::Compose(sources)) => Ok(sources.folder),
        Some(Source::Dockerfile(_)) | None => Ok(PathBuf::from(".")),
    }
}

/// Writes the recipes, and returns their folders relative to the project. It never replaces a file.
pub fn add(project: &Path, recipes: &[Recipe], replicas: Option<u8>) -> Result<Vec<String>, Error> {
    if replicas.is_some() && !recipes.contains(&Recipe::Postgres) {
        return Err(Error::InvalidInput(
            "--replicas applies only to postgres".to_owned(),
        ));
    }
    let mut folders = Vec::new();
    for recipe in recipes {
        let folder = format!("{FOLDER}/{}", recipe.contents().0);
        if folders.contains(&folder) {
            return Err(Error::InvalidInput(format!(
                "{} is listed twice",
                recipe.contents().0
            )));
        }
        if project.join(&folder).symlink_metadata().is_ok() {
            return Err(Error::InvalidInput(format!(
                "{folder} already exists; edit it, or delete it to get this version's copy"
            )));
        }
        folders.push(folder);
    }
    for (recipe, folder) in recipes.iter().zip(&folders) {
        write(&project.join(FOLDER), *recipe, replicas.unwrap_or(1))
            .map_err(|error| Error::InvalidInput(format!("cannot write {folder}: {error}")))?;
    }
    Ok(folders)
}

/// The loader skips hidden folders, so it never sees half a recipe.
fn write(parent: &Path, recipe: Recipe, replicas: u8) -> io::Result<()> {
    let (name, files) = recipe.contents();
    let draft = parent.join(format!(".{name}-{}", std::process::id()));
    for (file, text) in files {
        let path = draft.join(file);
        fs::create_dir_all(path.parent().unwrap_or(&draft))?;
        fs::write(
            path,
            text.replace(ONE_REPLICA, &format!("&replicas {replicas}")),
        )?;
    }
    fs::rename(draft, parent.join(name))
}

/// Returns the tag of a recipe's image, which depends only on its inputs. Returns `None` for other builds.
///
/// The image's ID changes on every machine without a build cache. Using it would restart the database at each deployment from CI.
pub fn image_tag(build: &Build, platform: &str) -> io::Result<Option<String>> {
    let context = Path::new(&build.context);
    if !context
        .parent()
        .is_some_and(|parent| parent.ends_with(FOLDER))
    {
        return Ok(None);
    }
    let mut sum = digest::Context::new(&digest::SHA256);
    let settings = serde_json::json!([
        platform,
        build.platform,
        build.dockerfile,
        build.inline_dockerfile,
        build.flags
    ]);
    sum.update(settings.to_string().as_bytes());
    let mut pending = BTreeSet::from([PathBuf::new()]);
    while let Some(name) = pending.pop_first() {
        let path = context.join(&name);
        let kind = path.symlink_metadata()?.file_type();
        if kind.is_dir() {
            for entry in fs::read_dir(path)? {
                pending.insert(name.join(entry?.file_name()));
            }
        } else if kind.is_file() && name != Path::new("compose.yaml") {
            sum.update(name.as_os_str().as_encoded_bytes());
            sum.update(digest::digest(&digest::SHA256, &fs::read(path)?).as_ref());
        }
    }
    Ok(Some(format!("recipe-{:.16}", hex::encode(sum.finish()))))
}

#[cfg(test)]
mod tests;
