//! Records the author of an automation.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::author::{Author, Automation};
use crate::{Command, Event, Rejection};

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
