//! Reads the names and clusters in `x-roadstead.environments`, which decide where the variables come from.

use std::collections::BTreeMap;

use roadstead_base::error::Error;
use roadstead_base::input::{Problem, Value as Yaml};
use roadstead_core::state::document::project::slug;
use roadstead_wire::yaml::compose::untag;

use super::project::File;
use super::{EXTENSION, invalid};

const MAX_NAME_BYTES: usize = 20;

/// Checks the name of an environment, which becomes a DNS label and a part of file names.
pub fn environment_name(text: &str) -> Result<String, String> {
    let name = text.to_ascii_lowercase();
    if name != slug(text) || !(1..=MAX_NAME_BYTES).contains(&name.len()) {
        return Err(format!(
            "expected 1 to {MAX_NAME_BYTES} letters, digits or hyphens, such as staging"
        ));
    }
    Ok(name)
}

/// Returns the cluster of each declared environment.
pub(super) fn declared(files: &[File]) -> Result<BTreeMap<String, Option<String>>, Error> {
    let mut environments = BTreeMap::<_, Option<String>>::new();

    for file in files {
        let sections = file
            .documents
            .iter()
            .filter_map(|document| untag(document.member(EXTENSION)?).1.member("environments"));
        for section in sections {
            // The conversion reports any other kind of value.
            let Yaml::Members(entries) = untag(section).1 else {
                continue;
            };
            for (name, settings) in entries {
                let error = |message| {
                    let path = format!("{EXTENSION}.environments.{name:.40}");
                    invalid(&file.name, vec![Problem::new(path, message)])
                };
                let cluster = untag(settings)
                    .1
                    .member("cluster")
                    .and_then(|cluster| untag(cluster).1.text());
                if cluster.is_some_and(|cluster| cluster.contains('$')) {
                    return Err(error(
                        "cluster cannot have a variable; pass --cluster instead".to_owned(),
                    ));
                }

                let own = environments
                    .entry(environment_name(name).map_err(error)?)
                    .or_default();
                *own = cluster.map(str::to_owned).or(own.take());
            }
        }
    }
    Ok(environments)
}
