//! Compares the source of a release with that of the last one, to notice files that are not meant for the project.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::release::configuration::{Ancestry, Commit, Configuration, Source};

use crate::variables::FILES_INPUT;
use crate::variables::template::INHERITED;

const MAX_LISTED: usize = 8;

/// Returns an error if the files plainly belong to another project.
pub fn check_target(project: &str, old: Option<&Source>, new: &Source) -> Result<(), String> {
    match (&new.other_project, old) {
        (Some(other), Some(old)) if old.other_project != new.other_project => Err(format!(
            "COMPOSE_PROJECT_NAME is {other}, but these files would change {project}, whose last release did not have that variable. \
             Choose the target with `-p {other}`, `-p {project}` or `--environment`."
        )),
        _ => Ok(()),
    }
}

/// Returns the reasons to doubt a release of a project that is deployed.
#[must_use]
pub fn concerns(old: &Configuration, new: &Configuration, is_protected: bool) -> Vec<String> {
    let Some(source) = &new.source else {
        return Vec::new();
    };
    let mut concerns = Vec::new();
    if is_protected && source.git.as_ref().is_some_and(|commit| !commit.is_clean) {
        concerns.push("this checkout has uncommitted changes".to_owned());
    }
    let Some(earlier) = &old.source else {
        let other = source.other_project.iter();
        concerns.extend(
            other.map(|other| format!("COMPOSE_PROJECT_NAME names another project, {other}")),
        );
        return concerns;
    };

    concerns.extend(match (&earlier.git, &source.git) {
        (Some(deployed), Some(commit)) => about_commit(deployed, commit, is_protected),
        (Some(deployed), None) => Some(format!(
            "this folder is no Git checkout, but the project runs {deployed}"
        )),
        (None, _) => None,
    });

    concerns.extend(about_files(old, new));

    let changed = changed_file_values(old, new);
    let files = |source: &Source| match source.env_files.join(", ").as_str() {
        "" => "the env files".to_owned(),
        names => names.to_owned(),
    };
    if !changed.is_empty()
        && (&earlier.env_files, &earlier.checkout) != (&source.env_files, &source.checkout)
    {
        let origin = match &earlier.env_files[..] {
            [] => "no such file".to_owned(),
            names if names == source.env_files => "another checkout".to_owned(),
            _ => files(earlier),
        };
        concerns.push(format!(
            "{} would change {}; the last release used {origin}",
            files(source),
            list(changed)
        ));
    }

    let lost = BTreeSet::from_iter(
        source
            .unset
            .iter()
            .filter(|name| old.inputs.contains_key(*name)),
    );
    concerns.extend(about_lost_values(
        lost.into_iter().map(String::as_str).collect(),
    ));

    let newly_unset = source.unset.difference(&earlier.unset);
    let removed = newly_unset.filter(|name| new.retired_secrets.contains_key(*name));
    concerns.extend(removed.map(|name| {
        format!("the files use the secret {name}, which a rollback or `ctl env unset` has removed; `ctl env set --secret {name}` stores it again")
    }));
    concerns
}

/// A forgotten `-f` would remove whatever that file has added, such as the HTTPS listeners.
fn about_files(old: &Configuration, new: &Configuration) -> Option<String> {
    let [before, after] = [old, new].map(|own| own.inputs.get(FILES_INPUT)?.template.as_ref());
    let (before, after) = before
        .zip(after)
        .filter(|(before, after)| before != after)?;
    Some(format!(
        "the last release used `{before}`, and this one uses `{after}`"
    ))
}

/// Describes variables that have a value now, and would have none.
#[must_use]
pub fn about_lost_values(names: BTreeSet<&str>) -> Option<String> {
    (!names.is_empty()).then(|| {
        format!("this checkout has no value for {}, unlike the last release; `ctl env set` stores values in the cluster", list(names))
    })
}

fn about_commit(deployed: &Commit, commit: &Commit, is_protected: bool) -> Option<String> {
    let ancestry = commit
        .compared_to
        .as_ref()
        .filter(|(other, _)| *other == deployed.id);
    let ancestry = ancestry.map(|(_, ancestry)| *ancestry);
    if commit.id == deployed.id || ancestry == Some(Ancestry::Descendant) {
        return None;
    }

    // A fork has another remote, and a shallow clone has no first commit. One match is enough.
    let matches = [
        commit.repository.as_ref().zip(deployed.repository.as_ref()),
        commit.root.as_ref().zip(deployed.root.as_ref()),
    ];
    let matches = Vec::from_iter(
        matches
            .into_iter()
            .flatten()
            .map(|(one, other)| one == other),
    );
    if ancestry.is_none() && !matches.is_empty() && !matches.contains(&true) {
        let name = |commit: &Commit| {
            commit
                .repository
                .clone()
                .unwrap_or_else(|| "one without a remote".to_owned())
        };
        return Some(format!(
            "this is another repository ({}) than that of the last release ({})",
            name(commit),
            name(deployed)
        ));
    }

    // Teams deploy their branches to staging in any order.
    let is_comparable = is_protected || commit.branch == deployed.branch;
    let relation = match ancestry {
        Some(Ancestry::Ancestor) => "is older than",
        Some(_) if is_protected => "does not contain",
        None if is_comparable && commit.time < deployed.time => "is older than",
        Some(_) | None => return None,
    };
    Some(format!(
        "commit {:.7} {relation} the deployed {deployed}; `git pull` updates this checkout",
        commit.id
    ))
}

/// Returns the variables in use to which the env files of two releases give different values.
#[must_use]
pub fn changed_file_values<'a>(
    old: &'a Configuration,
    new: &'a Configuration,
) -> BTreeSet<&'a str> {
    let [before, after] = [old, new].map(|configuration| {
        let lines = configuration.env_files.values().flatten();
        BTreeMap::from_iter(lines.map(|(name, template)| (name, template)))
    });
    let uses = |configuration: &Configuration, name: &String| {
        configuration.mentioned.contains(name) || configuration.file_variables.contains(name)
    };
    let is_changed = |name: &&String| match (before.get(name), after.get(name)) {
        _ if new.variables.contains_key(*name) => false,
        // The line stands for a secret.
        (_, Some(after)) if *after == INHERITED => false,
        (Some(before), Some(after)) => before != after,
        (Some(before), None) => {
            *before != INHERITED && uses(new, name) && !new.inputs.contains_key(*name)
        }
        (None, _) => uses(old, name) && old.inputs.get(*name) != new.inputs.get(*name),
    };

    let names = before.keys().chain(after.keys()).copied();
    names.filter(is_changed).map(String::as_str).collect()
}

fn list(names: BTreeSet<&str>) -> String {
    let more = match names.len().saturating_sub(MAX_LISTED) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Vec::from_iter(names.into_iter().take(MAX_LISTED)).join(", ") + &more
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(id: &str, time: i64, ancestry: Option<Ancestry>) -> Commit {
        Commit {
            id: id.to_owned(),
            time,
            branch: Some("main".to_owned()),
            is_clean: true,
            repository: Some("git.example/shop".to_owned()),
            root: Some("first".to_owned()),
            compared_to: ancestry.map(|ancestry| ("live".to_owned(), ancestry)),
            ..Commit::default()
        }
    }

    fn checkout(git: Option<Commit>, file: &str, value: &str) -> Configuration {
        Configuration {
            source: Some(Source {
                git,
                env_files: vec![file.to_owned()],
                ..Source::default()
            }),
            env_files: [(String::new(), vec![("STAGE".to_owned(), value.to_owned())])].into(),
            ..Configuration::default()
        }
    }

    #[test]
    fn a_commit_raises_a_concern_only_if_it_would_lose_work() {
        let new = commit("new", 11, None);
        let elsewhere = Commit {
            repository: Some("git.example/other".to_owned()),
            ..new.clone()
        };
        let cases = [
            (Some(commit("new", 9, Some(Ancestry::Descendant))), "", ""),
            (
                Some(commit("old", 11, Some(Ancestry::Ancestor))),
                "is older",
                "is older",
            ),
            (
                Some(commit("side", 9, Some(Ancestry::Diverged))),
                "",
                "does not contain",
            ),
            (Some(commit("shallow", 9, None)), "is older", "is older"),
            (
                Some(Commit {
                    branch: None,
                    ..commit("branch", 9, None)
                }),
                "",
                "is older",
            ),
            (
                Some(Commit {
                    is_clean: false,
                    ..new
                }),
                "",
                "uncommitted",
            ),
            // A fork.
            (Some(elsewhere.clone()), "", ""),
            (
                Some(Commit {
                    root: None,
                    ..elsewhere
                }),
                "another repository",
                "another repository",
            ),
            (None, "no Git checkout", "no Git checkout"),
        ];

        let deployed = checkout(Some(commit("live", 10, None)), ".env", "live");
        for (git, ordinary, protected) in cases {
            for (is_protected, expected) in [(false, ordinary), (true, protected)] {
                let found = concerns(
                    &deployed,
                    &checkout(git.clone(), ".env", "live"),
                    is_protected,
                )
                .concat();
                assert!(
                    found.contains(expected) && found.is_empty() == expected.is_empty(),
                    "{git:?}: {found}"
                );
            }
        }
    }

    #[test]
    fn only_another_env_file_with_other_values_raises_a_concern() {
        let about = |file, value| {
            concerns(
                &checkout(None, ".env", "live"),
                &checkout(None, file, value),
                true,
            )
            .concat()
        };

        assert_eq!(
            [about(".env", "edited"), about(".env.copy", "live")],
            ["", ""]
        );
        assert_eq!(
            about(".env.staging", "test"),
            ".env.staging would change STAGE; the last release used .env"
        );
    }

    #[test]
    fn a_removed_secret_that_the_files_use_raises_a_concern_once() {
        let mut old = checkout(None, ".env", "live");
        old.retired_secrets = [("KEY".to_owned(), "v1".to_owned())].into();
        let mut new = old.clone();
        new.source.as_mut().unwrap().unset = ["KEY".to_owned()].into();

        let found = concerns(&old, &new, false).concat();
        assert!(found.contains("`ctl env set --secret KEY`"), "{found}");
        assert_eq!(concerns(&new, &new, false).concat(), "");
    }

    #[test]
    fn another_project_name_is_accepted_only_if_the_last_release_had_it() {
        let named = Source {
            other_project: Some("shop-staging".to_owned()),
            ..Source::default()
        };

        assert!(check_target("shop", Some(&Source::default()), &named).is_err());
        assert_eq!(
            [
                check_target("shop", Some(&named), &named),
                check_target("shop", None, &named)
            ],
            [Ok(()), Ok(())]
        );
    }
}
