//! Reads a profile from AWS's shared `config` and `credentials` files.

use std::collections::BTreeMap;
use std::{fs, io};

use crate::Error;

pub(crate) type Profile = BTreeMap<String, String>;

pub(crate) fn read(name: &str, environment: &BTreeMap<String, String>) -> Result<Profile, Error> {
    let mut profile = Profile::new();
    for (variable, file) in [
        ("AWS_CONFIG_FILE", "config"),
        ("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
    ] {
        let given = environment.get(variable);
        let in_home = || {
            environment
                .get("HOME")
                .map(|home| format!("{home}/.aws/{file}"))
        };
        let Some(path) = given.cloned().or_else(in_home) else {
            continue;
        };
        // A mistyped path must not fall back to the instance role.
        let is_optional = given.is_none() || file == "config";
        match fs::read_to_string(&path) {
            Ok(content) => profile.extend(section(content.trim_start_matches('\u{feff}'), name)),
            Err(error) if error.kind() == io::ErrorKind::NotFound && is_optional => {}
            // systemd hides the home directories from a service.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && given.is_none() => {}
            Err(error) => return Err(Error::Invalid(format!("cannot read {path}: {error}"))),
        }
    }
    Ok(profile)
}

fn section(content: &str, name: &str) -> Profile {
    let (mut profile, mut is_selected, mut is_nested) = (Profile::new(), false, false);
    for line in content.lines() {
        if let Some((header, _)) = line
            .trim()
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'))
        {
            is_selected = header
                .trim_start_matches("profile ")
                .trim_matches([' ', '"'])
                == name;
            is_nested = false;
        } else if let Some((key, value)) = line.split_once('=') {
            // Indented lines below `s3 =` configure that service only.
            is_nested = value.trim().is_empty() || (is_nested && line.starts_with([' ', '\t']));
            if is_selected && !is_nested {
                profile.insert(key.trim().to_lowercase(), value.trim().to_owned());
            }
        }
    }
    profile
}
