//! The order in which roles are upgraded, and when they can be rolled back.

use roadstead_client::proto::console::{RoleFacts, RoleReport};

use super::binaries::{Binary, choose};
use crate::command::hosts::role_reports::{self, name};

/// Fails unless an upgrade can start now.
pub(super) fn check_ready(roles: &[RoleReport]) -> Result<(), String> {
    if let Some(trouble) = roles.iter().find_map(role_reports::trouble) {
        return Err(format!(
            "every role must be healthy first; {trouble}. Run `ctl doctor` for details"
        ));
    }
    if let Some(role) = roles.iter().find(|role| has(role, RoleFacts::on_trial)) {
        return Err(format!(
            "another upgrade of {} is in progress; wait for it to finish",
            name(role)
        ));
    }
    if !roles.iter().all(|role| has(role, RoleFacts::restarts)) {
        return Err("to upgrade `ctl dev`, stop it and start the new binary".to_owned());
    }
    Ok(())
}

/// Returns the roles that need an upgrade, in order, each with its new binary.
pub(super) fn plan<'a>(
    roles: &'a [RoleReport],
    binaries: &'a [Binary],
) -> Result<Vec<(&'a RoleReport, &'a Binary)>, String> {
    let mut planned = Vec::new();
    for role in roles {
        let binary = choose(binaries, role)?;
        if !has(role, |facts| facts.program_digest() == binary.digest) {
            planned.push((role, binary));
        }
    }
    planned.sort_by_key(|(role, _)| {
        (
            role.role() != "server",
            role.role() == "agent",
            role.leader(),
        )
    });
    Ok(planned)
}

/// Returns the reason, if any, that a role must not be rolled back to its `before` binary.
pub(super) fn rollback_blocker(
    before: &RoleReport,
    now: &[RoleReport],
    is_server_away: bool,
) -> Option<&'static str> {
    if before.role() != "server" {
        return None;
    }
    let format = |role: &RoleReport| role.facts.as_ref().map(RoleFacts::format);
    let mut servers = now.iter().filter(|role| role.role() == "server");
    // Once all servers support a newer format, they may have written it to the Raft log.
    if !servers.any(|server| format(server).is_some_and(|own| Some(own) <= format(before))) {
        return Some("all reachable servers already use the newer data format");
    }
    is_server_away.then_some("a second server must not restart while one is down")
}

pub(super) fn has(role: &RoleReport, fact: impl Fn(&RoleFacts) -> bool) -> bool {
    role.facts.as_ref().is_some_and(fact)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn role(role: &str, id: &str, digest: &str) -> RoleReport {
        let facts = RoleFacts {
            program_digest: Some(digest.to_owned()),
            restarts: Some(true),
            ..RoleFacts::default()
        };
        RoleReport {
            role: Some(role.to_owned()),
            id: Some(id.to_owned()),
            leader: Some(id == "1"),
            facts: Some(facts),
            ..RoleReport::default()
        }
    }

    #[test]
    fn a_server_goes_back_only_while_one_is_known_to_have_the_older_format() {
        let server = |format: Option<u32>| RoleReport {
            facts: format.map(|format| RoleFacts {
                format: Some(format),
                ..RoleFacts::default()
            }),
            ..role("server", "2", "any")
        };
        let goes_back =
            |now: [_; 3]| rollback_blocker(&server(Some(14)), &now.map(server), false).is_none();
        assert!(goes_back([None, Some(15), Some(14)]));
        assert!(!goes_back([Some(15); 3]));
        assert!(!goes_back([None, Some(15), Some(15)]));
        assert!(!goes_back([None; 3]));
    }

    #[test]
    fn only_servers_wait_for_a_server_that_has_not_come_back() {
        let now = [role("server", "1", "new"), role("agent", "a", "new")];
        assert_eq!(rollback_blocker(&now[0], &now, false), None);
        assert!(
            rollback_blocker(&now[0], &now, true)
                .unwrap()
                .contains("one is down")
        );
        assert_eq!(rollback_blocker(&now[1], &now, true), None);
    }

    #[test]
    fn followers_upgrade_first_and_agents_last_and_an_unhealthy_role_blocks_all() {
        let all = [
            ("agent", "a", "old"),
            ("server", "1", "old"),
            ("load-balancer", "l", "old"),
            ("server", "2", "new"),
            ("server", "3", "old"),
        ];
        let mut roles = all.map(|(kind, id, digest)| role(kind, id, digest));
        let new = [Binary {
            path: "ctl".into(),
            digest: "new".to_owned(),
            architecture: None,
            _download: None,
        }];
        assert_eq!(
            Vec::from_iter(
                plan(&roles, &new)
                    .unwrap()
                    .into_iter()
                    .map(|(role, _)| role.id())
            ),
            ["3", "1", "l", "a"]
        );
        assert_eq!(check_ready(&roles), Ok(()));
        roles[3].trouble = Some("it is behind the leader".to_owned());
        assert!(check_ready(&roles).unwrap_err().contains("server 2"));
    }
}
