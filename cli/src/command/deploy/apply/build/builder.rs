//! Runs docker, podman or buildah. Their output goes to standard error, on request or after a failure.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, io, thread};

use anyhow::{Context as _, Result, ensure};
use ring::digest::{SHA256, digest};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_compose::project::Build;

use crate::command::deploy::apply::record;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(in crate::command::deploy::apply) enum Builder {
    Docker,
    Podman,
    Buildah,
}

/// An image in the builder's store.
#[derive(Clone)]
pub(super) struct Image {
    pub(super) id: String,
    /// Equal for builds that have the same result.
    pub(super) hash: String,
    /// The uncompressed digests.
    pub(super) layers: Vec<String>,
    /// Not set for Docker, whose export keeps it.
    pub(super) health_check: Option<serde_json::Value>,
    /// The paths of its `VOLUME` instructions.
    pub(super) volumes: Vec<String>,
    /// Its exposed TCP ports.
    pub(super) ports: Vec<u16>,
}

/// One build of a project, with what the builder needs for it.
pub(super) struct Job<'a> {
    pub(super) build: &'a Build,
    pub(super) default_platform: Option<&'a str>,
    /// Replaces the content of the context's `.dockerignore`.
    pub(super) ignore_file: Option<String>,
    /// The flags for the registry's build cache.
    pub(super) cache: Vec<String>,
    pub(super) has_buildkit: bool,
    pub(super) is_verbose: bool,
}

impl Builder {
    pub(super) fn detect() -> Result<Self, Error> {
        // `docker version` fails without a daemon.
        let works = |builder: &Self| {
            builder
                .command("version")
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .status()
                .is_ok_and(|status| status.success())
        };
        let found = [Self::Docker, Self::Podman, Self::Buildah]
            .into_iter()
            .find(works);
        found.ok_or_else(|| {
            Error::InvalidInput(
                "building an image needs podman, buildah, or docker with a running daemon"
                    .to_owned(),
            )
        })
    }

    pub(super) fn program(self) -> &'static str {
        match self {
            Self::Docker => "docker",
            Self::Podman => "podman",
            Self::Buildah => "buildah",
        }
    }

    pub(super) fn command(self, subcommand: &str) -> Command {
        let mut command = Command::new(self.program());
        command
            .arg(subcommand)
            .stdin(Stdio::null())
            .stdout(io::stderr());
        command
    }

    /// Returns a subcommand's help, which shows what this version supports.
    pub(super) fn help(self, subcommand: &str) -> String {
        stdout(self.command(subcommand).arg("--help"))
    }

    fn run(self, command: &mut Command, job: &Job<'_>) -> Result<()> {
        let status = if job.is_verbose {
            command.status()
        } else {
            super::quiet::run(command, &job.build.repository)
        };
        let status = status.with_context(|| format!("cannot run {}", self.program()))?;
        ensure!(status.success(), "{} failed ({status})", self.program());
        Ok(())
    }

    /// Returns the paths at which the builder looks for the Dockerfile, in order.
    pub(super) fn dockerfiles(self, build: &Build) -> Vec<PathBuf> {
        if build.inline_dockerfile.is_some() {
            return Vec::new();
        }
        let defaults = match self {
            Self::Docker => ["Dockerfile", "dockerfile"],
            Self::Podman | Self::Buildah => ["Containerfile", "Dockerfile"],
        };
        match custom_dockerfile(build) {
            Some(path) => vec![path],
            None => Vec::from(defaults.map(|name| Path::new(&build.context).join(name))),
        }
    }

    /// Returns `None` if the context is remote, or its Dockerfile cannot be read.
    pub(super) fn read_dockerfile(self, build: &Build) -> Option<String> {
        let inline = build.inline_dockerfile.clone();
        inline.or_else(|| input::read_text(self.local_dockerfile(build)?.to_str()?).ok())
    }

    fn local_dockerfile(self, build: &Build) -> Option<PathBuf> {
        let mut paths = self.dockerfiles(build).into_iter();
        paths.find(|path| path.is_absolute() && path.is_file())
    }

    /// Runs builds at the same time. After a failure, it still waits for the others, so that none outlives `ctl`.
    pub(super) fn build_together(self, jobs: &[&Job<'_>]) -> Result<Vec<Image>> {
        for job in jobs {
            eprintln!("building {} with {}", job.build.repository, self.program());
        }
        thread::scope(|scope| {
            let threads =
                Vec::from_iter(jobs.iter().map(|job| scope.spawn(move || self.build(job))));
            threads
                .into_iter()
                .map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
                .collect()
        })
    }

    fn build(self, job: &Job<'_>) -> Result<Image> {
        let build = job.build;
        let scratch = private_directory()?;
        let (id_file, inline_file) = (scratch.path().join("id"), scratch.path().join("Dockerfile"));
        let mut command = self.command("build");
        match self {
            // Attestations contain the time, so every build would be a new image.
            Self::Docker => command.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1"),
            // The OCI format has no HEALTHCHECK.
            Self::Podman | Self::Buildah => command.args(["--layers", "--format=docker"]),
        };
        if job.has_buildkit {
            // The containerd image store compresses layers during the build, by default with gzip. The classic one ignores this.
            command.arg("--output=type=docker,compression=zstd");
            let inline_cache = "--build-arg=BUILDKIT_INLINE_CACHE=1";
            command.args(super::cache::is_automatic(build).then_some(inline_cache));
        }
        let mut dockerfile = custom_dockerfile(build);
        if let Some(content) = &build.inline_dockerfile {
            fs::write(&inline_file, content)?;
            dockerfile = Some(inline_file.clone());
        }
        if self != Self::Docker && self.key_cache_by_arguments(build, &inline_file, &mut command)? {
            dockerfile = Some(inline_file.clone());
        }
        if let Some(patterns) = &job.ignore_file {
            eprintln!("note: the build omits the paths that the project mounts for writing");
            let path = scratch.path().join("Dockerfile.dockerignore");
            fs::write(&path, patterns)?;
            match self {
                // Docker has no flag for this, but BuildKit prefers the ignore file beside the Dockerfile.
                Self::Docker => {
                    if let Some(original) =
                        self.dockerfiles(build).iter().find(|path| path.is_file())
                    {
                        fs::copy(original, &inline_file)?;
                        dockerfile = Some(inline_file);
                    }
                    command.env("DOCKER_BUILDKIT", "1")
                }
                Self::Podman | Self::Buildah => command.arg("--ignorefile").arg(path),
            };
        }
        if let Some(path) = dockerfile {
            command.arg("--file").arg(path);
        }
        command.args(
            build
                .platform
                .as_deref()
                .or(job.default_platform)
                .map(|platform| format!("--platform={platform}")),
        );
        command
            .arg(format!("--tag=localhost/{}", build.repository))
            .args(&build.flags)
            .envs(&build.environment);
        // With Docker's containerd image store, the ID file can hold a digest that Docker itself cannot resolve. Another build may move
        // the usual tag, so this build gets one of its own.
        let own_tag = format!(
            "localhost/{}:build-{}",
            build.repository,
            record::random_hex()
        );
        command.args((self == Self::Docker).then(|| format!("--tag={own_tag}")));
        command.arg("--iidfile").arg(&id_file).arg(&build.context);

        // Docker's classic image store leaves the steps that it has imported out of the new image's cache. A second run has them
        // all in its own store, and takes about a second.
        if job.cache.is_empty() || !self.run_with_cache(&command, job) || self == Self::Docker {
            self.run(&mut command, job).with_context(|| {
                format!("cannot build {}, so nothing was changed", build.repository)
            })?;
        }
        if self != Self::Docker {
            return self.inspect(
                fs::read_to_string(id_file)
                    .context("the build did not report an image ID")?
                    .trim(),
            );
        }
        let image = self.inspect(&own_tag);
        // A leftover tag does no harm.
        drop(
            self.command("rmi")
                .args(["--no-prune", &own_tag])
                .stdout(Stdio::null())
                .status(),
        );
        image
    }

    /// Runs a build with the registry's cache, and returns whether it succeeded. The cache may be the cause of a failure.
    fn run_with_cache(self, plain: &Command, job: &Job<'_>) -> bool {
        let mut command = self.command("build");
        command.args(&job.cache).args(plain.get_args().skip(1));
        command.envs(
            plain
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        let is_built = self.run(&mut command, job).is_ok();
        if !is_built {
            eprintln!(
                "building {} again, without the registry's cache",
                job.build.repository
            );
        }
        is_built
    }

    /// Writes a Dockerfile whose cached layers depend on the build arguments to `path`, and returns whether one was needed.
    fn key_cache_by_arguments(
        self,
        build: &Build,
        path: &Path,
        command: &mut Command,
    ) -> Result<bool> {
        let Some(text) = self.read_dockerfile(build) else {
            command.args(
                build
                    .flags
                    .iter()
                    .any(|flag| flag.starts_with("--build-arg"))
                    .then_some("--no-cache"),
            );
            return Ok(false);
        };
        let Some(rewritten) = super::arguments::with_cache_keys(&text, &build.flags) else {
            return Ok(false);
        };
        fs::write(path, rewritten)?;
        // The builder would not find an ignore file that is named after the original.
        let original = self.local_dockerfile(build);
        let mut beside = original.iter().flat_map(|path| {
            ["containerignore", "dockerignore"].map(|suffix| path.with_added_extension(suffix))
        });
        if let Some(ignore_file) = beside.find(|path| path.is_file()) {
            command.arg("--ignorefile").arg(ignore_file);
        }
        Ok(true)
    }

    pub(super) fn inspect(self, reference: &str) -> Result<Image> {
        let output = self
            .command("inspect")
            .args(["--type=image", reference.trim_start_matches("sha256:")])
            .stdout(Stdio::piped())
            .output()?;
        let description: serde_json::Value =
            serde_json::from_slice(&output.stdout).unwrap_or_default();
        let config = description.pointer(match self {
            Self::Docker | Self::Podman => "/0/Config",
            Self::Buildah => "/OCIv1/config",
        });
        let config = config.with_context(|| {
            format!(
                "{} cannot inspect the new image: {}",
                self.program(),
                String::from_utf8_lossy(&output.stderr).trim()
            )
        })?;
        let keys = |field: &str| {
            config[field]
                .as_object()
                .into_iter()
                .flat_map(serde_json::Map::keys)
        };
        let layers = description.pointer(match self {
            Self::Docker | Self::Podman => "/0/RootFS/Layers",
            Self::Buildah => "/OCIv1/rootfs/diff_ids",
        });
        let health_check = description.pointer(match self {
            Self::Docker | Self::Podman => "/0/Healthcheck",
            Self::Buildah => "/Docker/config/Healthcheck",
        });
        let id = description[0]["Id"].as_str().unwrap_or(reference);
        let hash = match self {
            // Docker's ID covers the image's cache, whose order varies.
            Self::Docker => {
                let content = serde_json::json!([config, layers, description[0]["Architecture"]]);
                hex::encode(digest(&SHA256, content.to_string().as_bytes()))
            }
            Self::Podman | Self::Buildah => id.trim_start_matches("sha256:").to_owned(),
        };
        Ok(Image {
            id: id.to_owned(),
            hash,
            layers: layers
                .and_then(|layers| serde_json::from_value(layers.clone()).ok())
                .unwrap_or_default(),
            health_check: health_check.filter(|check| check.is_object()).cloned(),
            volumes: keys("Volumes").cloned().collect(),
            ports: keys("ExposedPorts")
                .filter_map(|port| port.trim_end_matches("/tcp").parse().ok())
                .collect(),
        })
    }
}

/// Returns `None` if the builder looks for its default names.
fn custom_dockerfile(build: &Build) -> Option<PathBuf> {
    let file = build
        .dockerfile
        .as_ref()
        .filter(|file| *file != "Dockerfile")?;
    let context = Path::new(&build.context);
    Some(if context.is_absolute() {
        context.join(file)
    } else {
        file.into()
    })
}

/// Returns a command's standard output, which is empty if it cannot run.
pub(super) fn stdout(command: &mut Command) -> String {
    let output = command.stdout(Stdio::piped()).output();
    output.map_or_else(
        |_| String::new(),
        |output| String::from_utf8_lossy(&output.stdout).into_owned(),
    )
}

pub(super) fn private_directory() -> Result<tempfile::TempDir> {
    tempfile::Builder::new()
        .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
        .tempdir()
        .context("cannot create a temporary directory")
}
