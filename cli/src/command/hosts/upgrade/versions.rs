//! The oldest versions that an upgrade can start from and lead to.

use roadstead_client::proto::console::RoleReport;
use roadstead_core::format::{MIN_RUNNING_FORMAT, MIN_RUNNING_VERSION};

use crate::command::hosts::role_reports::name;

/// Fails if a role is too old to run beside this version. A role that does not respond fails the health check instead.
pub(super) fn check_running(roles: &[RoleReport]) -> Result<(), String> {
    let too_old = Vec::from_iter(roles.iter().filter_map(|role| {
        let facts = role.facts.as_ref()?;
        (facts.format() < MIN_RUNNING_FORMAT)
            .then(|| format!("{} (version {})", name(role), facts.version()))
    }));
    if too_old.is_empty() {
        return Ok(());
    }

    Err(format!(
        "these roles are older than {MIN_RUNNING_VERSION}:\n  {}\n\
         hint: upgrade to {MIN_RUNNING_VERSION} first: run `ctl upgrade --to {MIN_RUNNING_VERSION}` with the `ctl` of \
         {MIN_RUNNING_VERSION}, then repeat this command",
        too_old.join("\n  ")
    ))
}

/// Fails if the release to download is too old. Each role checks the data format of the binary itself, before it switches.
pub(super) fn check_target(version: &str) -> Result<(), String> {
    if major_and_minor(version) < major_and_minor(MIN_RUNNING_VERSION) {
        return Err(format!(
            "version {version} is too old; choose {MIN_RUNNING_VERSION} or later"
        ));
    }
    Ok(())
}

fn major_and_minor(version: &str) -> Vec<u64> {
    let numbers = version.split(['.', '-']).take(2);
    numbers.map_while(|number| number.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::console::RoleFacts;

    use super::*;

    fn role(kind: &str, version: &str, format: u32) -> RoleReport {
        RoleReport {
            role: Some(kind.to_owned()),
            id: Some("1".to_owned()),
            facts: Some(RoleFacts {
                version: Some(version.to_owned()),
                format: Some(format),
                ..RoleFacts::default()
            }),
            ..RoleReport::default()
        }
    }

    #[test]
    fn every_role_that_is_too_old_is_named_with_the_next_step() {
        let mut roles = vec![
            role("server", "0.5.0", 14),
            role("agent", "0.6.0", 15),
            RoleReport::default(),
        ];
        assert_eq!(check_running(&roles), Ok(()));

        roles.push(role("agent", "0.4.0", 13));
        roles.push(role("load-balancer", "0.3.0", 12));
        let error = check_running(&roles).unwrap_err();
        for (role, version) in roles[3..].iter().zip(["0.4.0", "0.3.0"]) {
            let line = format!("{} (version {version})", name(role));
            assert!(error.contains(&line), "{error}");
        }
        assert!(!error.contains("server"), "{error}");
        assert!(error.contains("upgrade --to 0.5.0"), "{error}");
    }

    #[test]
    fn the_target_is_compared_by_number() {
        for version in ["0.5.0", "0.6.0-rc.1", "0.10.0", "1.0.0"] {
            assert_eq!(check_target(version), Ok(()), "{version}");
        }
        for version in ["0.4.9", "0.1.0"] {
            assert!(check_target(version).is_err(), "{version}");
        }
    }
}
