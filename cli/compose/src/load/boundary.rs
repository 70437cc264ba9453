//! Decides which local files a project can send to the cluster.
//!
//! A preview's files usually come from a pull request, whose author must not get other files of the machine that deploys it.

use std::path::{Path, PathBuf};

use super::paths;

/// The default has no root, and so allows every path.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Boundary {
    /// The Git checkout that contains the project, or else its folder. It is canonical.
    root: PathBuf,
    is_preview: bool,
    /// The files that the user selected, such as with `--env-file`.
    selected: Vec<PathBuf>,
    /// The canonical paths to which the project of a preview writes.
    live: Vec<PathBuf>,
}

impl Boundary {
    /// `folder` must be canonical.
    pub fn new(folder: &Path, is_preview: bool) -> Self {
        // A repository of dotfiles does not make the home directory a part of the project.
        let home = std::env::home_dir().and_then(|home| resolve(&home));
        let checkout = folder
            .ancestors()
            .take_while(|directory| Some(*directory) != home.as_deref())
            .find(|directory| directory.join(".git").exists());
        Self {
            root: checkout.unwrap_or(folder).to_owned(),
            is_preview,
            ..Self::default()
        }
    }

    pub(super) fn add_selected(&mut self, path: &Path) {
        self.selected
            .extend([path.to_owned(), PathBuf::from(paths::clean(path))]);
    }

    pub fn add_live(&mut self, paths: &[PathBuf]) {
        self.live
            .extend(paths.iter().filter_map(|path| path.canonicalize().ok()));
    }

    /// Fails if the project must not read this path. A missing path passes, and its reader reports it.
    pub fn check(&self, path: &Path) -> Result<(), String> {
        if self.selected.iter().any(|selected| selected == path) {
            return Ok(());
        }
        if self.is_preview {
            self.check_links(path)?;
        }
        if self.is_preview && resolve(path).is_some_and(|real| !self.contains(&real)) {
            return Err(format!(
                "a preview cannot use {}, because it can read only the files in {}, except those in .git",
                path.display(),
                self.root.display()
            ));
        }
        if self.is_live(path) {
            return Err(live_files_error(path));
        }
        Ok(())
    }

    /// Like `check`, for a directory that is used with all of its content.
    pub fn check_tree(&self, path: &Path) -> Result<(), String> {
        self.check(path)?;
        match self.live_below(path).first() {
            Some(live) => Err(live_files_error(&path.join(live))),
            None => Ok(()),
        }
    }

    /// Like `check`, for a path that was found in the uploaded directory `upload`. The file does not name it, so it must not be a
    /// link that leaves both the project and that directory.
    pub fn check_entry(&self, upload: &Path, path: &Path) -> Result<(), String> {
        self.check(path)?;
        let leaves = |real: PathBuf| {
            !self.contains(&real) && resolve(upload).is_none_or(|root| !is_within(&real, &root))
        };
        if path.is_symlink() && resolve(path).is_some_and(leaves) {
            return Err(self.link_error(path));
        }
        Ok(())
    }

    /// Fails if a path in the project leads out of it.
    pub(super) fn check_links(&self, path: &Path) -> Result<(), String> {
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let written = PathBuf::from(paths::clean(&absolute));
        let leaves =
            |path: &Path| resolve(path).is_some_and(|real| real != path && !self.contains(&real));
        if !written.starts_with(&self.root) || !leaves(&absolute) {
            return Ok(());
        }
        let link = absolute
            .ancestors()
            .filter(|ancestor| ancestor.starts_with(&self.root) && leaves(ancestor))
            .last()
            .unwrap_or(&absolute);
        Err(self.link_error(link))
    }

    fn link_error(&self, link: &Path) -> String {
        let hint = if self.is_preview {
            "replace it with a copy"
        } else {
            "replace it with a copy, or mount its target separately"
        };
        format!(
            "{} is a symbolic link that leaves the project's files in {}; {hint}",
            link.display(),
            self.root.display()
        )
    }

    pub fn is_live(&self, path: &Path) -> bool {
        !self.live.is_empty()
            && resolve(path).is_some_and(|real| self.live.iter().any(|live| real.starts_with(live)))
    }

    /// Returns the live paths in a directory, relative to it.
    pub fn live_below(&self, directory: &Path) -> Vec<&Path> {
        let Ok(directory) = directory.canonicalize() else {
            return Vec::new();
        };
        self.live
            .iter()
            .filter_map(|live| live.strip_prefix(&directory).ok())
            .collect()
    }

    fn contains(&self, real: &Path) -> bool {
        is_within(real, &self.root)
    }
}

/// CI systems store their tokens in `.git`.
fn is_within(real: &Path, root: &Path) -> bool {
    real.strip_prefix(root)
        .is_ok_and(|rest| rest.iter().all(|name| name != ".git"))
}

/// Returns `None` if the path is missing. One that exists without a canonical form, such as a pipe, counts as `/`.
fn resolve(path: &Path) -> Option<PathBuf> {
    path.exists()
        .then(|| path.canonicalize().unwrap_or_else(|_| PathBuf::from("/")))
}

fn live_files_error(path: &Path) -> String {
    format!(
        "a preview cannot use {}, because the project mounts it for writing on this machine; deploy the preview from a separate checkout",
        path.display()
    )
}
