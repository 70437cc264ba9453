//! Records the user for whom each [`Automation`] acts.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::join::Role;
use crate::automation::Automation;
use crate::document::user;
use crate::principal::Principal;
use crate::{Command, Event, Rejection};

/// The user who last defined an automation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The user's name in the audit log.
    pub name: String,
    /// For temporary credentials, the role with the session's policies and tags. It does not expire with the credentials.
    pub principal: Principal,
    /// Distinguishes the user from a later one with the same name.
    pub user_id: Option<String>,
    /// The condition keys of the request, so that policies which depend on them decide the same later.
    pub address: Option<IpAddr>,
    pub is_secure: bool,
    pub region: String,
}

impl Author {
    /// Returns the user's name, or `role/NAME`.
    #[must_use]
    pub fn identity(&self) -> String {
        match &self.principal {
            Principal::Operator(_) => {
                let name = crate::arn::short_name(&self.name);
                crate::wording::caller(
                    name.strip_suffix(&Role::Operator.holder(""))
                        .unwrap_or(name),
                )
            }
            Principal::User(name) => name.clone(),
            Principal::Session(session) => format!("role/{}", session.role),
        }
    }

    #[must_use]
    pub fn has_full_access(&self) -> bool {
        matches!(self.principal, Principal::Operator(_))
    }

    #[must_use]
    pub fn is_deleted(&self, state: &ClusterState) -> bool {
        match &self.principal {
            Principal::Operator(_) => false,
            Principal::User(name) => user::unique_id(state, name) != self.user_id,
            Principal::Session(_) => self.principal.role(state).is_none(),
        }
    }
}

impl ClusterState {
    /// Applies a command and records its author, or does neither.
    pub(super) fn apply_authored(
        &mut self,
        author: Author,
        automations: Vec<Automation>,
        command: Command,
    ) -> Result<Vec<Event>, Rejection> {
        let events = self.dispatch(command)?;
        let recorded = self.set_author(author, automations);
        // The action log names the author of the command's own events.
        Ok(if events.is_empty() { recorded } else { events })
    }

    /// Also forgets the authors of automations that no longer exist.
    pub(super) fn set_author(
        &mut self,
        author: Author,
        automations: Vec<Automation>,
    ) -> Vec<Event> {
        let author = Arc::new(author);
        let mut events = Vec::new();
        for automation in automations {
            if self.authors.get(&automation) != Some(&author) {
                self.authors.insert(automation.clone(), Arc::clone(&author));
                events.push(Event::AuthorChanged(automation));
            }
        }
        if !events.is_empty() {
            let gone = self
                .authors
                .keys()
                .filter(|automation| !automation.is_stored(self));
            for automation in Vec::from_iter(gone.cloned()) {
                self.authors.remove(&automation);
            }
        }
        events
    }
}
