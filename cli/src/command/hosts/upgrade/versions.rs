//! The oldest version from which an upgrade can start.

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
}
