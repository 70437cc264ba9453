//! Adds the Compose files in `roadstead.d` to a project, and finds the variables that a project generates.
//!
//! The project's own files do not mention the folder, so `docker compose` still runs them on a laptop.

mod known_faults;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::Path;

use roadstead_base::error::Error;
use roadstead_base::input::{self, InputError, Problem, Value as Yaml};
use roadstead_wire::yaml::compose::untag;
use serde_json::{Value, json};

use super::paths::Scope;
use super::project::{File, Loader, section};
use super::{EXTENSION, invalid, merge};

pub(crate) const FOLDER: &str = "roadstead.d";
const MAX_RECIPES: usize = 50;
const MAX_GENERATED: usize = 100;

#[derive(Debug, Clone)]
pub(crate) struct Recipe {
    pub(super) file: File,
    text: String,
}

impl Recipe {
    pub(super) fn warning(&self) -> Option<String> {
        let fault = known_faults::find(&self.text)?;
        Some(format!("{} has a known fault: {fault}", self.file.name))
    }

    pub(crate) fn reads_variable(&self, name: &str) -> bool {
        let is_separator = |next: char| !next.is_ascii_alphanumeric() && next != '_';
        let mut references = self.text.split('$').skip(1);
        references.any(|text| text.trim_start_matches('{').split(is_separator).next() == Some(name))
    }
}

pub(crate) fn read(project_folder: &Path) -> Result<Vec<Recipe>, Error> {
    let unreadable = |cause| InputError::Read {
        file: FOLDER.to_owned(),
        cause,
    };
    let entries = match std::fs::read_dir(project_folder.join(FOLDER)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(unreadable)?,
    };
    let mut names = BTreeSet::new();
    for entry in entries {
        let entry = entry.map_err(unreadable)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_dir() && !name.starts_with('.') {
            names.insert(format!("{FOLDER}/{name}/compose.yaml"));
        }
    }
    if names.len() > MAX_RECIPES {
        return Err(Error::InvalidInput(format!(
            "{FOLDER} has more than {MAX_RECIPES} recipes"
        )));
    }
    let read = |name: &String| {
        let path = project_folder.join(name);
        let text = input::read_text(&path.to_string_lossy())?;
        Ok(Recipe {
            file: File::parse(name, &path, &text)?,
            text,
        })
    };
    names.iter().map(read).collect()
}

/// Unlike `include`, this merges no service or volume: a database must not inherit the settings or the files of a namesake.
pub(super) fn add(
    project: &mut Value,
    recipe: &Recipe,
    loader: &mut Loader,
    scope: Scope<'_>,
) -> Result<(), Error> {
    let file = &recipe.file;
    let mut added = loader.include(
        &file.name,
        &json!({"path": [file.path.to_string_lossy()]}),
        scope,
    )?;
    for kind in ["services", "volumes"] {
        if let Some((name, _)) =
            section(&mut added, kind).find(|(name, _)| project[kind].get(name).is_some())
        {
            let problem = Problem::new(
                format!("{kind}.{name}"),
                "another file of the project has this name too; rename or remove it there",
            );
            return Err(invalid(&file.name, vec![problem]));
        }
    }
    section(&mut added, "services").for_each(|(_, service)| known_faults::repair(service));
    merge::merge(project, added, &[]);
    Ok(())
}

/// Returns the names in `x-roadstead.generate`. They are read before interpolation, which needs them.
pub(super) fn generated<'a>(
    files: impl Iterator<Item = &'a File>,
) -> Result<BTreeSet<String>, Error> {
    let is_name = |name: &&str| {
        name.starts_with(|first: char| !first.is_ascii_digit())
            && name
                .chars()
                .all(|next| next.is_ascii_alphanumeric() || next == '_')
    };
    let mut names = BTreeSet::new();
    for file in files {
        for document in &file.documents {
            let list = document
                .member(EXTENSION)
                .and_then(|extension| untag(extension).1.member("generate"));
            let items = match list.map(|list| untag(list).1) {
                None | Some(Yaml::Null) => continue,
                Some(Yaml::List(items)) => items.as_slice(),
                Some(single) => std::slice::from_ref(single),
            };
            for item in items {
                let Some(name) = untag(item)
                    .1
                    .text()
                    .filter(is_name)
                    .filter(|_| names.len() < MAX_GENERATED)
                else {
                    let message =
                        format!("expected a list of up to {MAX_GENERATED} variable names");
                    return Err(invalid(
                        &file.name,
                        vec![Problem::new("x-roadstead.generate", message)],
                    ));
                };
                names.insert(name.to_owned());
            }
        }
    }
    Ok(names)
}
