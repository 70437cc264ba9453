//! Selects the control plane and cluster for a client command.
//!
//! Flags override environment variables, which override the context file. The default is the control plane that `ctl
//! dev` starts. Each region has its own context file, in the `regions` directory next to the default file.

pub mod dev;

use std::path::{Path, PathBuf};

use roadstead_client::{Credentials, Endpoint};
use serde::{Deserialize, Serialize};

use crate::config::{self, ConfigError};
use crate::output::Format;

/// A snapshot of the relevant environment variables.
#[derive(Debug, Default, Clone)]
pub struct Environment {
    /// `ROADSTEAD_ENDPOINT`, separated by commas.
    endpoints: Vec<String>,
    /// `ROADSTEAD_CLUSTER`
    cluster: Option<String>,
    /// `ROADSTEAD_CONTEXT`
    context: Option<PathBuf>,
    /// `HOME`
    home: Option<PathBuf>,
    /// `XDG_CONFIG_HOME`
    config_home: Option<PathBuf>,
    /// The region whose context file is used.
    region: Option<String>,
}

impl Environment {
    /// Reads the environment of this process.
    pub fn read() -> Self {
        let text = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        Self {
            endpoints: text("ROADSTEAD_ENDPOINT")
                .map(|list| list.split(',').map(|part| part.trim().to_owned()).collect())
                .unwrap_or_default(),
            cluster: text("ROADSTEAD_CLUSTER"),
            context: std::env::var_os("ROADSTEAD_CONTEXT").map(PathBuf::from),
            home: std::env::var_os("HOME").map(PathBuf::from),
            config_home: std::env::var_os("XDG_CONFIG_HOME").map(PathBuf::from),
            region: None,
        }
    }

    /// Selects a region. Ignores `ROADSTEAD_ENDPOINT`, which could send the command to a different region.
    pub fn in_region(&self, region: &str) -> Self {
        Self {
            endpoints: Vec::new(),
            region: Some(region.to_owned()),
            ..self.clone()
        }
    }
}

/// The raw contents of a context file.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ContextFile {
    /// Servers of the control plane, as `unix:/path`.
    pub endpoints: Vec<String>,
    /// Cluster to act in; the server's default is `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

impl ContextFile {
    /// Overrides these values with those that are set in `other`.
    pub fn overlaid(self, other: Self) -> Self {
        Self {
            endpoints: if other.endpoints.is_empty() {
                self.endpoints
            } else {
                other.endpoints
            },
            cluster: other.cluster.or(self.cluster),
        }
    }
}

/// The context, resolved.
#[derive(Debug, PartialEq)]
pub struct Context {
    /// Never empty.
    pub endpoints: Vec<Endpoint>,
    /// Client credentials, required by remote servers.
    pub credentials: Option<Credentials>,
    pub cluster: Option<String>,
}

/// Returns the directory that holds a context file's client certificate.
pub fn credentials_directory(file: &Path) -> PathBuf {
    // Named after the file, because several contexts can share a directory.
    file.with_extension("tls")
}

/// Returns the settings from the environment, overridden by the flags.
pub fn given(globals: &Globals, environment: &Environment) -> ContextFile {
    let environment = ContextFile {
        endpoints: environment.endpoints.clone(),
        cluster: environment.cluster.clone(),
    };
    environment.overlaid(flags(globals))
}

/// Returns the settings from the flags only.
pub fn flags(globals: &Globals) -> ContextFile {
    ContextFile {
        endpoints: globals.endpoints.clone(),
        cluster: globals.cluster.clone(),
    }
}

/// Returns the path of the context file, and whether it was selected explicitly.
///
/// # Errors
/// Fails if neither `ROADSTEAD_CONTEXT` nor `HOME` is set, or the region name is invalid.
pub fn file_path(environment: &Environment) -> Result<(PathBuf, bool), ConfigError> {
    let Some(region) = &environment.region else {
        return usual_path(environment);
    };
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    if !(1..=64).contains(&region.len()) || !region.bytes().all(allowed) {
        return Err(config::invalid(
            "region",
            region,
            "it must have 1 to 64 letters, digits or hyphens",
        ));
    }
    Ok((
        regions_directory(environment)?.join(format!("{region}.toml")),
        true,
    ))
}

/// Returns the folder with the context files of regions.
pub fn regions_directory(environment: &Environment) -> Result<PathBuf, ConfigError> {
    Ok(usual_path(environment)?.0.with_file_name("regions"))
}

/// Releases before 0.4.0 ignored `XDG_CONFIG_HOME`, so their directory stays in use until the other one exists.
fn config_directory(environment: &Environment) -> Option<PathBuf> {
    let default = environment
        .home
        .as_ref()
        .map(|home| home.join(".config/roadstead"));
    let chosen = environment
        .config_home
        .as_ref()
        .map(|base| base.join("roadstead"));
    let has_default = default.as_deref().is_some_and(Path::exists);
    chosen
        .filter(|chosen| chosen.is_absolute() && (chosen.exists() || !has_default))
        .or(default)
}

fn usual_path(environment: &Environment) -> Result<(PathBuf, bool), ConfigError> {
    match (&environment.context, config_directory(environment)) {
        (Some(named), _) => Ok((named.clone(), true)),
        (None, Some(directory)) => Ok((directory.join("context.toml"), false)),
        (None, None) => Err(ConfigError::Missing {
            key: "context",
            by: "ROADSTEAD_CONTEXT or HOME",
        }),
    }
}

/// Loads the context of a client command.
///
/// # Errors
/// Fails if an explicitly selected context file is missing, or a file or value is invalid.
pub fn find(globals: &Globals, environment: &Environment) -> Result<Context, ConfigError> {
    if let Some(region) = &environment.region {
        let file: ContextFile = config::read_file_if_any(&file_path(environment)?.0)?;
        if file.endpoints.is_empty() {
            let why =
                "`ctl context list` shows the known regions, and `ctl join --region` adds one";
            return Err(config::invalid("region", region, why));
        }
    }
    let (file, credentials) = match file_path(environment) {
        Ok((path, named)) => {
            let file = if named {
                config::read_file(&path)?
            } else {
                config::read_file_if_any(&path)?
            };
            (file, Credentials::load(&credentials_directory(&path))?)
        }
        // A system service has no home directory, so only flags and environment variables apply.
        Err(_) => (ContextFile::default(), None),
    };
    let context = resolve(file.overlaid(given(globals, environment)))?;
    Ok(Context {
        credentials,
        ..context
    })
}

/// Validates the settings and applies defaults.
///
/// # Errors
/// Returns an error that names the invalid key.
pub fn resolve(raw: ContextFile) -> Result<Context, ConfigError> {
    let mut endpoints = endpoints(&raw.endpoints)?;
    if endpoints.is_empty() {
        endpoints.push(Endpoint::Unix(dev::socket(dev::DEFAULT_DATA_DIR.as_ref())));
    }
    Ok(Context {
        endpoints,
        credentials: None,
        cluster: raw.cluster,
    })
}

/// Parses a list of endpoints.
///
/// # Errors
/// Returns an error that names the invalid endpoint.
pub fn endpoints(texts: &[String]) -> Result<Vec<Endpoint>, ConfigError> {
    texts
        .iter()
        .map(|text| config::parse("endpoint", text))
        .collect()
}

/// The flags that every command takes.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct Globals {
    /// Output format.
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "FORMAT"
    )]
    pub output: Format,
    /// Control plane server to connect to [env: ROADSTEAD_ENDPOINT].
    ///
    /// Use unix:/path or https://host:port. Can be repeated. Defaults to the context's servers, or to `ctl dev`.
    #[arg(long = "endpoint", global = true, value_name = "ENDPOINT")]
    pub endpoints: Vec<String>,
    /// Cluster to use [env: ROADSTEAD_CLUSTER].
    ///
    /// Defaults to the context's cluster, or to the cluster named `default`.
    #[arg(long, global = true, value_name = "CLUSTER")]
    pub cluster: Option<String>,
    /// Region (control plane) to use.
    ///
    /// Add a region by passing this flag to `ctl join` or `ctl context set`. `ctl context list` shows the known regions.
    #[arg(long, global = true, value_name = "REGION")]
    pub region: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn globals(endpoint: &[&str], cluster: Option<&str>) -> Globals {
        Globals {
            endpoints: endpoint.iter().map(|&text| text.to_owned()).collect(),
            cluster: cluster.map(str::to_owned),
            ..Globals::default()
        }
    }

    fn environment(endpoint: &str, file: Option<PathBuf>) -> Environment {
        Environment {
            endpoints: vec![endpoint.to_owned()],
            context: file,
            ..Environment::default()
        }
    }

    #[test]
    fn flags_win_over_the_environment_and_the_environment_over_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("context.toml");
        let file = ContextFile {
            endpoints: vec!["unix:/file".into()],
            cluster: Some("from-file".into()),
        };
        config::write_file(&path, &file).unwrap();
        let environment = environment("unix:/environment", Some(path));

        let context = find(&globals(&[], None), &environment).unwrap();
        assert_eq!(context.endpoints[0].to_string(), "unix:/environment");
        assert_eq!(context.cluster.as_deref(), Some("from-file"));

        let context = find(&globals(&["unix:/flag"], Some("c")), &environment).unwrap();
        assert_eq!(context.endpoints[0].to_string(), "unix:/flag");
        assert_eq!(context.cluster.as_deref(), Some("c"));
    }

    #[test]
    fn without_any_context_the_commands_go_to_the_control_plane_of_ctl_dev() {
        let context = find(&globals(&[], None), &Environment::default()).unwrap();
        assert_eq!(
            context.endpoints[0].to_string(),
            "unix:/var/lib/roadstead-dev/server.sock"
        );
        assert_eq!(context.cluster, None);
    }

    #[test]
    fn an_explicit_context_file_must_exist() {
        let environment = environment("unix:/a", Some("/nonexistent/context.toml".into()));
        let error = find(&globals(&[], None), &environment).unwrap_err();
        assert_eq!(error.to_string(), "cannot read /nonexistent/context.toml");
    }

    #[test]
    fn xdg_config_home_does_not_hide_an_existing_login() {
        let home = tempfile::tempdir().unwrap();
        let directory = |config_home| {
            config_directory(&Environment {
                home: Some(home.path().to_owned()),
                config_home: Some(config_home),
                ..Environment::default()
            })
            .unwrap()
        };
        let [default, chosen] =
            [".config/roadstead", "xdg/roadstead"].map(|path| home.path().join(path));
        for ignored in ["", "relative"] {
            assert_eq!(directory(ignored.into()), default);
        }
        assert_eq!(directory(home.path().join("xdg")), chosen);
        for existing in [default, chosen] {
            std::fs::create_dir_all(&existing).unwrap();
            assert_eq!(directory(home.path().join("xdg")), existing);
        }
    }

    #[test]
    fn a_wrong_endpoint_is_named() {
        let error = find(&globals(&["http://x"], None), &Environment::default()).unwrap_err();
        assert_eq!(error.to_string(), "endpoint: `http://x` is not valid");
    }
}
