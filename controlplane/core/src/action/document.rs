//! Describes the change of a document by the resource that it stores.

use crate::ClusterState;
use crate::state::document::find;
use crate::state::document::stack::Stack;
use crate::state::document::{DocumentId, DocumentKind};

/// The kinds whose variant name does not split into the usual term.
const TERMS: [(DocumentKind, &str); 13] = [
    (DocumentKind::AcmeAccount, "ACME account"),
    (DocumentKind::AutoScalingGroup, "Auto Scaling group"),
    (DocumentKind::CloudMap, "Cloud Map resource"),
    (
        DocumentKind::CodeDeployApplication,
        "CodeDeploy application",
    ),
    (DocumentKind::ElasticIp, "Elastic IP"),
    (DocumentKind::IpSet, "IP set"),
    (DocumentKind::KmsAlias, "KMS alias"),
    (DocumentKind::KmsKey, "KMS key"),
    (DocumentKind::NatGateway, "NAT gateway"),
    (DocumentKind::NetworkAcl, "Network ACL"),
    (DocumentKind::Vpc, "VPC"),
    (DocumentKind::VpcEndpoint, "VPC endpoint"),
    (DocumentKind::WebAcl, "Web ACL"),
];

pub(super) fn changed(
    before: &ClusterState,
    after: &ClusterState,
    id: &DocumentId,
) -> Option<String> {
    if id.kind == DocumentKind::Stack {
        return stack_status(before, after, &id.name);
    }
    // A stack's own events report these.
    if id.kind.belongs_to_stacks() && id.kind != DocumentKind::StackBinding {
        return None;
    }

    let verb = match (
        before.documents.contains_key(id),
        after.documents.contains_key(id),
    ) {
        // These change with every delivery.
        _ if [DocumentKind::Incident, DocumentKind::TopicMessage].contains(&id.kind) => {
            return None;
        }
        (false, _) => "created",
        (true, false) => "deleted",
        (true, true) => "changed",
    };
    let term = TERMS.iter().find(|(kind, _)| *kind == id.kind);
    let term = term.map_or_else(
        || super::split_name(&id.kind),
        |(_, term)| (*term).to_owned(),
    );
    Some(format!("{term} {verb}: {}.", id.name))
}

/// A stack changes with every step, so only a new status is reported.
fn stack_status(before: &ClusterState, after: &ClusterState, name: &str) -> Option<String> {
    let [old, new] = [before, after].map(|state| find::<Stack>(state, name).ok().flatten());
    let new = new.filter(|new| old.is_none_or(|old| old.status != new.status))?;
    Some(format!("Stack {} is {}.", new.name, new.status.name()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::action::{self, Action};

    /// Creates, changes and deletes a document.
    fn messages(kind: DocumentKind) -> Vec<String> {
        let origin = Action {
            by: Some("alice".to_owned()),
            ..Action::default()
        };
        let (mut state, mut actions) = (ClusterState::default(), Vec::new());
        for texts in [None, Some("1"), Some("2"), None].windows(2) {
            let before = state.clone();
            let events = state.apply(Command::ChangeDocument {
                id: DocumentId {
                    kind,
                    name: "web".to_owned(),
                },
                before: texts[0].map(str::to_owned),
                after: texts[1].map(str::to_owned),
            });
            actions.extend(action::of(&origin, &before, &state, &events.unwrap()));
        }
        actions.into_iter().map(|action| action.message).collect()
    }

    #[test]
    fn a_message_names_the_resource_and_the_change() {
        assert_eq!(
            messages(DocumentKind::KmsKey),
            [
                "KMS key created: web.",
                "KMS key changed: web.",
                "KMS key deleted: web."
            ]
        );
    }
}
