//! Resolves `--only` and `--as` against the contents of a backup.

use std::collections::BTreeSet;

use roadstead_base::error::Error;
use roadstead_base::output::grid::name_list;
use roadstead_roles::backup::NamedImage;

#[derive(Debug)]
pub(super) struct VolumeTarget {
    /// `CLUSTER/NAME` in the backup.
    pub(super) source: String,
    pub(super) cluster: String,
    pub(super) name: String,
}

pub(super) fn volumes(
    available: &BTreeSet<String>,
    only: &[String],
    new_name: Option<&str>,
) -> Result<Vec<VolumeTarget>, Error> {
    if available.is_empty() {
        return Err(Error::InvalidInput(
            "the backup has no volumes; use `ctl backup --volumes` to include them".to_owned(),
        ));
    }
    if let Some(name) = only.iter().find(|name| !available.contains(*name)) {
        return Err(unknown("volume", name, available));
    }
    let selected = Vec::from_iter(
        available
            .iter()
            .filter(|name| only.is_empty() || only.contains(name)),
    );
    if new_name.is_some() && selected.len() > 1 {
        return Err(Error::InvalidInput(format!(
            "--as applies to one volume; select it with --only:{}",
            name_list(selected)
        )));
    }
    let mut targets = Vec::new();
    for source in selected {
        let destination = new_name.unwrap_or(source.as_str());
        let same_cluster = source
            .split_once('/')
            .map(|(cluster, _)| (cluster, destination));
        let (cluster, name) = destination
            .split_once('/')
            .or(same_cluster)
            .filter(|(cluster, name)| {
                !cluster.is_empty() && !name.is_empty() && !name.contains('/')
            })
            .ok_or_else(|| {
                Error::InvalidInput(format!(
                    "invalid volume {destination:?}: expected NAME or CLUSTER/NAME"
                ))
            })?;
        targets.push(VolumeTarget {
            source: source.clone(),
            cluster: cluster.to_owned(),
            name: name.to_owned(),
        });
    }
    Ok(targets)
}

/// Returns the selected images with their signatures. Each name must select at least one `available` image.
pub(super) fn images(
    mut all: Vec<NamedImage>,
    available: &BTreeSet<String>,
    only: &[String],
) -> Result<Vec<NamedImage>, Error> {
    if available.is_empty() {
        return Err(Error::InvalidInput("the backup has no images; `ctl backup --registry` includes those that are not in a bucket".to_owned()));
    }
    if only.is_empty() {
        return Ok(all);
    }
    // Cosign attaches signatures with tags of the form sha256-DIGITS.sig.
    let mut attachments = BTreeSet::new();
    for name in only {
        let matching = Vec::from_iter(all.iter().filter(|image| selects(name, image)));
        if !matching
            .iter()
            .any(|image| available.contains(&image.name()))
        {
            return Err(unknown("image", name, available));
        }
        for image in matching {
            for (digest, _) in &image.manifests {
                attachments.insert(format!("{}:sha256-{}", image.repository, digest.hex()));
            }
        }
    }
    all.retain(|image| {
        only.iter().any(|name| selects(name, image))
            || image
                .name()
                .rsplit_once('.')
                .is_some_and(|(stem, _)| attachments.contains(stem))
    });
    Ok(all)
}

fn selects(name: &str, image: &NamedImage) -> bool {
    name == image.repository
        || name == image.name()
        || name == format!("{}@{}", image.repository, image.digest)
}

fn unknown(kind: &str, name: &str, available: &BTreeSet<String>) -> Error {
    Error::InvalidInput(format!(
        "the backup has no {kind} {name}; it has:{}\n`ctl backup verify FILE --output json` lists all of its contents",
        name_list(available)
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use roadstead_core::state::registry::Digest;

    use super::*;

    #[test]
    fn a_new_name_applies_to_exactly_one_volume() {
        let available = BTreeSet::from(["shop/a", "shop/b"].map(str::to_owned));
        let only = ["shop/b".to_owned()];
        for (new_name, expected) in [("c", "shop/c"), ("test/c", "test/c")] {
            let target = volumes(&available, &only, Some(new_name))
                .unwrap()
                .remove(0);
            assert_eq!(target.source, "shop/b");
            assert_eq!(format!("{}/{}", target.cluster, target.name), expected);
        }
        for invalid in ["", "/c", "test/", "a/b/c"] {
            assert!(volumes(&available, &only, Some(invalid)).is_err());
        }
        assert!(volumes(&available, &[], Some("c")).is_err());
    }

    #[test]
    fn a_tag_selects_its_signature_and_an_unknown_name_lists_the_images() {
        let signature = format!("sha256-{:064x}.sig", 0);
        let select = |name: &str| {
            let tags = ["1", "10", signature.as_str()].into_iter().enumerate();
            let all = Vec::from_iter(tags.map(|(number, tag)| {
                let digest = Digest::of_hex(&format!("{number:064x}")).unwrap();
                NamedImage {
                    repository: "web".to_owned(),
                    tag: Some(tag.to_owned()),
                    manifests: vec![(digest.clone(), Arc::default())],
                    digest,
                }
            }));
            let available = BTreeSet::from_iter(all.iter().map(NamedImage::name));
            images(all, &available, &[name.to_owned()])
        };
        for (name, count) in [("web", 3), ("web:1", 2), ("web:10", 1)] {
            assert_eq!(select(name).unwrap().len(), count, "{name}");
        }
        let error = select("we").unwrap_err().to_string();
        assert!(error.contains("no image we; it has:\n  web:1\n"));
    }
}
