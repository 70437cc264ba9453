//! Recognises the copies of earlier recipes that have a known fault. A project's copy does not change when `ctl` is upgraded.

use roadstead_core::state::task_definition::extensions::NETWORK_PORTS_LABEL;
use serde_json::Value;

const FIXED_SEAWEEDFS: (u32, u32) = (4, 42);

/// Returns the fault and the remedy for a recipe's Compose file. Users edit their copies, so it looks only for the faulty part.
pub(super) fn find(text: &str) -> Option<&'static str> {
    if seaweedfs_version(text).is_some_and(|version| version < FIXED_SEAWEEDFS) {
        return Some(
            "in this SeaweedFS version, listings omit objects, and before 4.30 the application's key can overwrite the backups; \
             use 4.42 or later, as `ctl compose add bucket` does",
        );
    }

    if text.contains(">/dev/shm/valkey.conf")
        && !["chmod", "chown"].iter().any(|fix| text.contains(fix))
    {
        return Some(
            "Valkey cannot read its configuration; add `chmod 644 /dev/shm/valkey.conf` before the `exec` line",
        );
    }

    (text.contains("POSTGRES_CLUSTER_KEY") && !text.contains("MAX_WAL_PERCENT")).then_some(
        "a restored copy takes over this database's backups, and a full disk causes no failover; move the folder out of the project, \
         run `ctl compose add postgres`, and copy your settings back",
    )
}

/// Closes the gRPC port of SeaweedFS, where a connected service could add keys.
pub(super) fn repair(service: &mut Value) {
    let command = service["command"].to_string();
    if command.contains("-s3.ip.bind=0.0.0.0") && service["labels"][NETWORK_PORTS_LABEL].is_null() {
        let (_, rest) = command.split_once("-s3.port=").unwrap_or(("", "8333"));
        let port = String::from_iter(rest.chars().take_while(char::is_ascii_digit));
        service["labels"][NETWORK_PORTS_LABEL] = port.into();
    }
}

fn seaweedfs_version(text: &str) -> Option<(u32, u32)> {
    let mut lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    let (_, tag) = lines.find_map(|line| line.split_once("/seaweedfs:"))?;
    let mut numbers = tag.split(|character: char| !character.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
