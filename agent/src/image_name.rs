//! Image names, normalised as in Docker: `nginx` becomes `docker.io/library/nginx:latest`.

use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use oci_client::Reference;
use regex_lite::Regex;

const DOCKER_HUB: &str = "docker.io";
const MAX_REPOSITORY_LENGTH: usize = 255;

/// Captures the registry, repository, tag and digest. `Reference`'s own parser uses a Unicode regex, which takes tens
/// of megabytes and stalls the agent while it compiles.
static NAME: LazyLock<Regex> = LazyLock::new(|| {
    let label = "[a-zA-Z0-9]+(?:[-_]+[a-zA-Z0-9]+)*";
    let registry = format!(r"localhost|{label}(?:\.{label})*(?:\.{label}|:\d+)");
    let repository = "[a-z0-9]+(?:(?:[./]|__?|-+)[a-z0-9]+)*";
    let digest = "sha256:[[:xdigit:]]{64}|sha384:[[:xdigit:]]{96}|sha512:[[:xdigit:]]{128}";
    Regex::new(&format!(
        r"^(?:({registry})/)?({repository})(?::(\w[\w.-]{{0,127}}))?(?:@({digest}))?$"
    ))
    .expect("it is a pattern")
});

/// A fully qualified image name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ImageName {
    /// Has a tag, a digest or both.
    written: Reference,
    has_registry: bool,
}

/// An invalid image name.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("`{0}` is not the name of an image")]
pub struct NameError(String);

impl ImageName {
    /// Returns whether the name included an explicit registry host.
    #[must_use]
    pub(crate) fn has_registry(&self) -> bool {
        self.has_registry
    }

    /// Returns the registry's host, with its port if it has one.
    #[must_use]
    pub(crate) fn registry(&self) -> &str {
        self.written.registry()
    }

    #[must_use]
    pub(crate) fn digest(&self) -> Option<&str> {
        self.written.digest()
    }

    /// Returns the name without its digest.
    pub(crate) fn by_tag(self) -> Self {
        let (registry, repository) = (self.written.registry(), self.written.repository());
        let tag = self.written.tag().unwrap_or("latest");
        Self {
            written: Reference::with_tag(registry.into(), repository.into(), tag.into()),
            ..self
        }
    }

    /// Returns the reference to pull: by digest if there is one, otherwise by tag.
    pub(crate) fn reference(&self) -> Reference {
        match self.digest() {
            Some(digest) => self.written.clone_with_digest(digest.to_owned()),
            None => self.written.clone(),
        }
    }
}

impl FromStr for ImageName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let parts = NAME
            .captures(text)
            .filter(|parts| parts[2].len() <= MAX_REPOSITORY_LENGTH)
            .ok_or_else(|| NameError(text.to_owned()))?;
        let [registry, tag, digest] =
            [1, 3, 4].map(|at| parts.get(at).map(|part| part.as_str().to_owned()));
        let has_registry = registry.is_some();
        let registry = registry
            .filter(|host| host != "index.docker.io")
            .unwrap_or_else(|| DOCKER_HUB.to_owned());
        let library = if registry == DOCKER_HUB && !parts[2].contains('/') {
            "library/"
        } else {
            ""
        };
        let repository = format!("{library}{}", &parts[2]);
        let written = match (tag, digest) {
            (tag, None) => Reference::with_tag(
                registry,
                repository,
                tag.unwrap_or_else(|| "latest".to_owned()),
            ),
            (None, Some(digest)) => Reference::with_digest(registry, repository, digest),
            (Some(tag), Some(digest)) => {
                Reference::with_tag_and_digest(registry, repository, tag, digest)
            }
        };
        Ok(Self {
            written,
            has_registry,
        })
    }
}

impl fmt::Display for ImageName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.reference().fmt(formatter)
    }
}

/// Returns whether `text` is valid as the registry part of an image name.
pub(crate) fn is_registry(text: &str) -> bool {
    !text.contains('/') && format!("{text}/image").parse::<ImageName>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case is (input, normalised name, has an explicit registry).
    #[test]
    fn names_are_completed_as_docker_does_it() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (written, complete, has_registry) in [
            ("nginx", "docker.io/library/nginx:latest", false),
            ("sample:v1", "docker.io/library/sample:v1", false),
            ("nginx@D", "docker.io/library/nginx@D", false),
            ("nginx:1@D", "docker.io/library/nginx@D", false),
            ("shop/web", "docker.io/shop/web:latest", false),
            ("shop/web/api:2", "docker.io/shop/web/api:2", false),
            (
                "docker.io/library/nginx",
                "docker.io/library/nginx:latest",
                true,
            ),
            ("docker.io/nginx:1", "docker.io/library/nginx:1", true),
            ("docker.io/shop/web@D", "docker.io/shop/web@D", true),
            (
                "index.docker.io/shop/web",
                "docker.io/shop/web:latest",
                true,
            ),
            ("localhost/web", "localhost/web:latest", true),
            ("r.example/a:1", "r.example/a:1", true),
            ("r.example/a:1@D", "r.example/a@D", true),
            ("r:5000/web", "r:5000/web:latest", true),
            ("127.0.0.1:5000/a/b:1", "127.0.0.1:5000/a/b:1", true),
            ("127.0.0.1:5000/a/b@D", "127.0.0.1:5000/a/b@D", true),
            (
                "0.dkr.ecr.eu-west-1.amazonaws.com/web:7",
                "0.dkr.ecr.eu-west-1.amazonaws.com/web:7",
                true,
            ),
        ] {
            let name: ImageName = written.replace('D', &digest).parse().unwrap();
            assert_eq!(
                name.to_string(),
                complete.replace('D', &digest),
                "{written}"
            );
            assert_eq!(name.has_registry(), has_registry, "{written}");
            // The name in containerd's store leads to the same image.
            assert_eq!(
                name.to_string().parse::<ImageName>().unwrap().reference(),
                name.reference()
            );
        }
    }

    #[test]
    fn a_name_with_a_digest_has_a_tag_too() {
        let digest = format!("sha256:{}", "a".repeat(64));
        let by_tag = |name: &str| {
            let name: ImageName = format!("{name}@{digest}").parse().unwrap();
            name.by_tag().to_string()
        };
        assert_eq!(by_tag("r.example/a:1"), "r.example/a:1");
        assert_eq!(by_tag("web"), "docker.io/library/web:latest");
    }

    #[test]
    fn invalid_image_names_are_rejected() {
        for text in [
            "",
            "UPPER",
            "a b",
            "a:",
            "a:ä",
            "a@sha256:12",
            "../x",
            "a//b",
            "a:-1",
        ] {
            assert_eq!(
                text.parse::<ImageName>(),
                Err(NameError(text.into())),
                "{text}"
            );
        }
    }
}
