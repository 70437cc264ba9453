//! Captures a server's settings for backups, and turns them back into a settings file.

use std::env;
use std::net::SocketAddr;
use std::path::Path;

use roadstead_base::config::ConfigError;
use roadstead_base::output::grid::name_list;
use roadstead_client::durable;
use roadstead_server::SavedSettings;

use super::Settings;

const FILE_NAME: &str = "restored-settings.toml";
const HOST_SPECIFIC: [&str; 6] = [
    "id",
    "members",
    "listen",
    "bind",
    "aws_bind",
    "ec2_metadata",
];
const FILE_VARIABLES: [&str; 3] = [
    "AWS_CA_BUNDLE",
    "AWS_CONFIG_FILE",
    "AWS_SHARED_CREDENTIALS_FILE",
];

pub(super) fn capture(settings: &Settings) -> Result<SavedSettings, ConfigError> {
    let providers = settings.capacity_providers.values();
    let mut paths = Vec::from_iter(providers.filter_map(|provider| provider.program.clone()));
    paths.extend(
        env::home_dir()
            .map(|home| home.join(".aws"))
            .filter(|path| path.exists()),
    );
    let mut files = Vec::from_iter(paths.iter().map(|path| path.display().to_string()));
    files.extend(FILE_VARIABLES.iter().filter_map(|name| env::var(name).ok()));
    let variables = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    Ok(SavedSettings {
        toml: toml::to_string(settings).map_err(|cause| ConfigError::Layers {
            cause: cause.into(),
        })?,
        files,
        variables: variables.filter(|name| name.starts_with("AWS_")).collect(),
    })
}

/// Writes the settings into a newly restored data directory, and returns instructions for the operator.
pub(crate) fn restore(saved: &SavedSettings, data_dir: &Path) -> anyhow::Result<String> {
    let path = data_dir.join(FILE_NAME);
    let (text, disabled) = for_new_host(&saved.toml, data_dir)?;
    durable::replace(&path, text.as_bytes())?;
    let mut lines = vec![format!(
        "The server's settings are in {}, and are NOT in effect yet.\n\
         Review the file, then merge it into /etc/roadstead/controlplane.toml or pass it to `ctl server run --config`.",
        path.display()
    )];
    for (heading, names) in [
        (
            "These settings were specific to the old host, and are commented out:",
            &disabled,
        ),
        (
            "The settings refer to these files, which are not in the backup. Install them on this host:",
            &saved.files,
        ),
        (
            "The values of these environment variables are not in the backup. Set them again:",
            &saved.variables,
        ),
    ] {
        if !names.is_empty() {
            lines.push(format!("{heading}{}", name_list(names)));
        }
    }
    Ok(lines.join("\n"))
}

/// Returns the text of the settings file, and the keys that are commented out in it.
fn for_new_host(saved: &str, data_dir: &Path) -> anyhow::Result<(String, Vec<String>)> {
    let mut active: toml::Table = toml::from_str(saved)?;
    active.insert(
        "data_dir".to_owned(),
        toml::Value::String(data_dir.display().to_string()),
    );
    let mut disabled = toml::Table::new();
    for key in HOST_SPECIFIC {
        // `bind` is never portable, because its port must match the new --address.
        let is_portable = key == "aws_bind" && active.get(key).is_some_and(exists_on_every_host);
        if !is_portable && let Some(value) = active.remove(key) {
            disabled.insert(key.to_owned(), value);
        }
    }
    let mut lines = vec![
        "# Restored from a backup. Settings that were specific to the old host are commented out."
            .to_owned(),
    ];
    lines.extend(
        toml::to_string(&disabled)?
            .lines()
            .map(|line| format!("# {line}")),
    );
    lines.push(toml::to_string(&active)?);
    Ok((lines.join("\n"), disabled.keys().cloned().collect()))
}

fn exists_on_every_host(address: &toml::Value) -> bool {
    let address = address
        .as_str()
        .and_then(|text| text.parse::<SocketAddr>().ok());
    address.is_some_and(|address| address.ip().is_loopback() || address.ip().is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restored_settings_are_valid_and_omit_the_old_hosts_addresses() {
        for (address, is_kept) in [("10.0.0.1:7480", false), ("0.0.0.0:7480", true)] {
            let original = format!(
                "aws_bind = '{address}'\nbind = '10.0.0.1:7443'\ndata_dir = '/old'\nretention = '2h'\n\
                 [capacity_providers.pool]\nprogram = '/opt/driver'\nmax_hosts = 3"
            );
            let saved = capture(&toml::from_str::<Settings>(&original).unwrap()).unwrap();
            let directory = tempfile::tempdir().unwrap();
            let advice = restore(&saved, directory.path()).unwrap();
            assert!(advice.contains("\n  bind") && advice.contains("\n  /opt/driver"));

            let restored: Settings =
                roadstead_base::config::read_file(&directory.path().join(FILE_NAME)).unwrap();
            assert_eq!(restored.aws_bind.is_some(), is_kept);
            assert_eq!(restored.bind, None);
            assert_eq!(restored.data_dir.as_deref(), Some(directory.path()));
            assert_eq!(restored.retention.as_deref(), Some("2h"));
            assert!(restored.capacity_providers.contains_key("pool"));
        }
    }
}
