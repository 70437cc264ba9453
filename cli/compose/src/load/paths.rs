//! Makes paths absolute without reading the file system: they may belong to another host.

use std::path::{Component, Path, PathBuf};

use super::Variables;

/// The folder and the variables against which a file is resolved.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub(super) folder: &'a Path,
    pub(super) variables: &'a Variables,
}

impl Scope<'_> {
    pub(super) fn absolute(self, path: &str) -> Result<String, String> {
        if path.is_empty() {
            return Err("the path is empty".to_owned());
        }
        let Some(rest) = path.strip_prefix('~') else {
            return Ok(clean(&self.folder.join(path)));
        };
        let home = self.variables.get("HOME").filter(|home| !home.is_empty());
        let home = home.ok_or("cannot expand ~ because HOME is not set")?;
        Ok(clean(&self.folder.join(format!("{home}/{rest}"))))
    }
}

/// Removes `.`, `..` and redundant slashes.
pub(super) fn clean(path: &Path) -> String {
    let mut cleaned = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir && cleaned.has_root() {
            cleaned.pop();
        } else {
            cleaned.push(component);
        }
    }
    cleaned.to_string_lossy().into_owned()
}

pub(super) fn parent(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

pub(super) fn is_remote(path: &str) -> bool {
    path.contains("://") || path.starts_with("git@") || path.starts_with("github.com/")
}

pub(super) fn require_local(path: &str) -> Result<(), String> {
    if is_remote(path) {
        return Err(format!(
            "remote Compose files are not supported; download {path} and use its local path"
        ));
    }
    Ok(())
}
