//! Finds the builds that must wait for an earlier one. A wrong guess only costs time, so any doubt means waiting.

use roadstead_compose::project::Build;

use super::arguments::instructions;

/// The images that a build starts from or copies from.
pub(super) struct Bases {
    /// The instructions and flags that can name an image. `None` if the names are not known.
    references: Option<String>,
    /// The image of each stage.
    pub(super) stages: Vec<String>,
}

impl Bases {
    /// `dockerfile` is `None` if it cannot be read.
    pub(super) fn new(build: &Build, dockerfile: Option<&str>) -> Self {
        let mut references = instructions(&dockerfile.unwrap_or_default().to_lowercase());
        references.retain(|text| !text.trim_start().starts_with('#') && text.contains("from"));
        let stages = references.iter().filter_map(|text| {
            let mut words = text.split_whitespace();
            words.next().filter(|keyword| *keyword == "from")?;
            words.find(|word| !word.starts_with(['-', '\\']))
        });
        let stages = stages.map(str::to_owned).collect();

        let contexts = build.flags.iter();
        let contexts = contexts.filter(|flag| flag.starts_with("--build-context="));
        references.extend(contexts.cloned());
        let references = references.join("\n");
        Self {
            references: (dockerfile.is_some() && !references.contains('$')).then_some(references),
            stages,
        }
    }

    /// Returns whether this build may use the image of another.
    pub(super) fn may_use(&self, other: &Build) -> bool {
        let tags = other.flags.iter();
        let tags = tags.filter_map(|flag| flag.strip_prefix("--tag="));
        // One image has many spellings, which all contain the last part of its name.
        let names = tags.filter_map(|tag| tag.rsplit('/').next()?.split(':').next());
        let mut names = names.chain([other.repository.as_str()]);
        let references = self.references.as_deref();
        references.is_none_or(|references| names.any(|name| references.contains(name)))
    }

    /// Returns whether both builds may have steps in common.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.stages.iter().any(|image| other.stages.contains(image))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build(flag: &str) -> Build {
        Build {
            repository: "shop/base".to_owned(),
            flags: vec![flag.to_owned()],
            ..Build::default()
        }
    }

    #[test]
    fn a_build_waits_for_an_image_that_it_may_use() {
        let base = build("--tag=registry.example:5000/common:1");
        for (dockerfile, flag, waits) in [
            (Some("FROM python\nRUN echo $HOME common"), "", false),
            (Some("# from common\nFROM python"), "", false),
            (Some("FROM registry.example:5000/common:1"), "", true),
            (Some("from \\\n localhost/shop/base AS one"), "", true),
            (Some("FROM python\nCOPY --from=common /a /a"), "", true),
            (
                Some("FROM a"),
                "--build-context=a=docker-image://common",
                true,
            ),
            (Some("ARG BASE\nFROM $BASE"), "", true),
            (None, "", true),
        ] {
            let bases = Bases::new(&build(flag), dockerfile);
            assert_eq!(bases.may_use(&base), waits, "{dockerfile:?}");
        }
    }

    #[test]
    fn stages_are_found_by_their_images() {
        let bases = |dockerfile: &str| Bases::new(&build(""), Some(dockerfile));
        let two = bases("FROM --platform=linux/amd64 node AS a\nFROM nginx\nCOPY --from=a /a /a");
        assert_eq!(two.stages, ["node", "nginx"]);
        assert!(two.overlaps(&bases("FROM node")));
        assert!(!two.overlaps(&bases("FROM python")));
    }
}
