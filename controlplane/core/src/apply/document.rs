//! Writes and deletes documents, provided that the writer saw the current text.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::limits::preview_parent;
use crate::state::service::scaling::service_of;
use crate::{Event, Rejection};

const MAX_DOCUMENT_BYTES: usize = 64 * 1024;
/// Holds a compressed template of 1 MiB.
const MAX_STACK_DOCUMENT_BYTES: usize = 1 << 20;

impl ClusterState {
    /// Clears history, so that an alarm or scalable target recreated with the same name starts fresh.
    fn forget_history_of(&mut self, id: &DocumentId) {
        if id.kind == DocumentKind::MetricAlarm {
            self.alarms.remove(&id.name);
        } else if id.kind == DocumentKind::ScalableTarget
            && let Some(service) = service_of(&id.name)
        {
            self.scaling_activities.remove(&service);
        }
    }

    /// Replaces `before` with `after`. `None` means that the document does not exist.
    pub(super) fn change_document(
        &mut self,
        id: DocumentId,
        before: Option<&str>,
        after: Option<String>,
    ) -> Result<Vec<Event>, Rejection> {
        let now = self.documents.get(&id).map(AsRef::as_ref);
        if now != before {
            return Err(Rejection::stale(format!(
                "{} has changed meanwhile; look again, and try again",
                id.name
            )));
        }
        if now == after.as_deref() {
            return Ok(Vec::new());
        }
        let Some(after) = after else {
            self.documents.remove(&id);
            self.forget_history_of(&id);
            return Ok(self.document_changed(id));
        };
        if now.is_none() && id.kind == DocumentKind::Project {
            self.enforce_project_limit(&after)?;
        }
        if let Some(limit) = self.max_documents(id.kind)
            && now.is_none()
            && self.documents.len() >= limit
            && self.documents_of(id.kind).count() >= limit
        {
            return Err(Rejection::limit_exceeded(format!(
                "Cannot create {}: the control plane has reached its limit of {limit} resources of type {:?}. Delete one first.",
                id.name, id.kind
            )));
        }
        let max_bytes = if id.kind.belongs_to_stacks() {
            MAX_STACK_DOCUMENT_BYTES
        } else {
            MAX_DOCUMENT_BYTES
        };
        if after.len() > max_bytes {
            return Err(Rejection::limit_exceeded(format!(
                "Cannot store {:?} {}: it has {} bytes, and the limit is {max_bytes} bytes.",
                id.kind,
                id.name,
                after.len()
            )));
        }
        self.documents.insert(id.clone(), Arc::from(after));
        Ok(self.document_changed(id))
    }

    fn document_changed(&mut self, id: DocumentId) -> Vec<Event> {
        if id.kind == DocumentKind::Project {
            let text = self.documents.get(&id);
            match text.and_then(|text| preview_parent(text)) {
                Some(parent) => self.previews.insert(id.name.clone(), parent),
                None => self.previews.remove(&id.name),
            };
        }

        // Routing tables hold the challenges of orders, the zones, the web ACLs, and whether a node is withdrawn.
        if [
            DocumentKind::IpSet,
            DocumentKind::WebAcl,
            DocumentKind::CertificateOrder,
            DocumentKind::HostedZone,
            DocumentKind::HostPatch,
        ]
        .contains(&id.kind)
        {
            self.note_routes_changed();
        }
        if [
            DocumentKind::SecurityGroup,
            DocumentKind::Subnet,
            DocumentKind::NetworkAcl,
            DocumentKind::PeeringConnection,
            DocumentKind::PrefixList,
        ]
        .contains(&id.kind)
        {
            self.security_groups_changed();
        }
        vec![Event::DocumentChanged(id)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Command, Exception};

    #[test]
    fn a_document_changes_only_if_its_previous_value_matches() {
        let mut state = ClusterState::default();
        let id = |name: &str| DocumentId {
            kind: DocumentKind::Repository,
            name: name.to_owned(),
        };
        let mut change = |name: &str, before: Option<&str>, after: Option<&str>| {
            state.apply(Command::ChangeDocument {
                id: id(name),
                before: before.map(str::to_owned),
                after: after.map(str::to_owned),
            })
        };
        assert_eq!(change("web", None, Some("1")).unwrap().len(), 1);
        let late = change("web", None, Some("2")).unwrap_err();
        assert_eq!(late.exception, Exception::Stale);
        assert!(change("web", Some("1"), Some("1")).unwrap().is_empty());
        let long = "x".repeat(MAX_DOCUMENT_BYTES + 1);
        let refused = change("api", None, Some(&long)).unwrap_err();
        assert_eq!(refused.exception, Exception::LimitExceeded);
        change("web", Some("1"), None).unwrap();
        assert!(state.documents.is_empty());
    }
}
