//! A load balancer that gets only changes ends up with the same routing table as one that gets whole tables.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::LoadBalancerName;
use roadstead_proto::lb::{NodeReport, Table};
use serde_json::json;
use tokio::sync::{mpsc, watch};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;

use super::fixture::Fixture;
use super::growth::site;
use crate::session::LoadBalancers;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Opens a load balancer's session, and acknowledges its messages until the returned handle is dropped.
pub(super) async fn connect(
    fixture: &Fixture,
    node: &str,
    takes_route_changes: bool,
    receive: impl Fn(Table) + Send + 'static,
) -> AbortOnDropHandle<()> {
    let api = &fixture.server.api;
    let (reports, incoming) = mpsc::channel(1);
    let mut report = NodeReport {
        node_id: node.to_owned(),
        shares_ports: true,
        takes_changes: true,
        takes_route_changes,
        ..NodeReport::default()
    };
    reports.send(Ok(report.clone())).await.unwrap();

    let sessions = LoadBalancers::new(
        &api.node,
        &api.services.leader_terms,
        api.services.stop.clone(),
    );
    let mut tables = sessions
        .open(|_| Ok(()), ReceiverStream::new(incoming))
        .await
        .unwrap();
    let mut next = tables.next().await;
    assert_eq!(next.as_ref().unwrap().base_revision, 0);

    AbortOnDropHandle::new(tokio::spawn(async move {
        while let Some(table) = next {
            report.table_revision = table.revision;
            receive(table);
            reports.send(Ok(report.clone())).await.ok();
            next = tables.next().await;
        }
    }))
}

/// A load balancer that keeps all messages.
struct Node {
    messages: watch::Receiver<Vec<Table>>,
    _session: AbortOnDropHandle<()>,
}

impl Node {
    async fn connect(fixture: &Fixture, id: &str, takes_route_changes: bool) -> Self {
        let (sender, messages) = watch::channel(Vec::<Table>::new());
        let receive = move |table: Table| sender.send_modify(|all| all.push(table));
        Self {
            messages,
            _session: connect(fixture, id, takes_route_changes, receive).await,
        }
    }

    /// Returns its table, once that has at least this revision.
    async fn table(&mut self, revision: u64) -> Table {
        let arrived = self
            .messages
            .wait_for(|all| all.last().is_some_and(|last| last.revision >= revision));
        let messages = Vec::clone(
            &tokio::time::timeout(TIMEOUT, arrived)
                .await
                .unwrap()
                .unwrap(),
        );

        let mut table = Table::default();
        for message in messages {
            if message.base_revision == 0 {
                table = message;
                continue;
            }
            assert_eq!(message.base_revision, table.revision);
            table.revision = message.revision;
            for listener in message.listeners {
                let mut known = table.listeners.iter();
                match known.position(|known| known.listener_arn == listener.listener_arn) {
                    Some(position) => table.listeners[position] = listener,
                    None => table.listeners.push(listener),
                }
            }
            for group in message.target_groups {
                table
                    .target_groups
                    .retain(|known| known.target_group_arn != group.target_group_arn);
                table.target_groups.push(group);
            }
        }

        // Only the order of the listeners on one port has a meaning.
        table.listeners.sort_by_key(|listener| listener.port);
        table
            .target_groups
            .sort_by_key(|group| group.target_group_arn.clone());
        table
    }
}

/// Waits until both nodes have the newest revision, and compares their tables.
async fn same_table(fixture: &Fixture, new: &mut Node, old: &mut Node) -> Table {
    loop {
        let revision = fixture.server.api.newest().routing_version;
        let merged = new.table(revision).await;
        let whole = old.table(revision).await;
        if merged.revision == whole.revision {
            assert_eq!(merged, whole);
            return whole;
        }
    }
}

#[tokio::test]
async fn a_new_site_sends_only_its_own_routes_unless_the_node_is_older() {
    let fixture = Fixture::with(site(0, "app:1", 0)).await;
    let mut new = Node::connect(&fixture, "new", true).await;
    let mut old = Node::connect(&fixture, "old", false).await;

    // The first listener gets host names only now that it shares its port.
    fixture.release(site(1, "app:1", 0), "SUCCEEDED").await;
    let table = same_table(&fixture, &mut new, &mut old).await;
    assert!(
        table.listeners[0]
            .host_names
            .contains(&"site-0.test".to_owned())
    );

    let earlier = new.messages.borrow().len();
    fixture.release(site(2, "app:1", 0), "SUCCEEDED").await;
    let table = same_table(&fixture, &mut new, &mut old).await;
    assert_eq!(table.listeners.len(), 3);
    for message in &new.messages.borrow()[earlier..] {
        assert!(
            message.base_revision != 0 && message.listeners.len() <= 1,
            "{message:?}"
        );
    }
    for message in old.messages.borrow().iter() {
        assert!(message.base_revision == 0 || message.listeners.is_empty());
    }
}

#[tokio::test]
async fn a_changed_or_deleted_route_reaches_a_node_that_takes_changes() {
    let fixture = Fixture::with(site(0, "app:1", 0)).await;
    fixture.release(site(1, "app:1", 0), "SUCCEEDED").await;
    let mut new = Node::connect(&fixture, "new", true).await;
    let mut old = Node::connect(&fixture, "old", false).await;

    let host = "/spec/loadBalancers/0/listeners/0/rules/0/Conditions/0/Values";
    let renamed = site(0, "app:2", 0).set(host, json!(["renamed.test"]));
    fixture.release(renamed, "SUCCEEDED").await;
    let table = same_table(&fixture, &mut new, &mut old).await;
    assert!(
        table.listeners[0]
            .host_names
            .contains(&"renamed.test".to_owned())
    );

    let delete = Command::DeleteLoadBalancer {
        name: LoadBalancerName::new("site-0"),
        force: true,
    };
    fixture.server.api.write(delete).await.unwrap();
    let table = same_table(&fixture, &mut new, &mut old).await;
    assert_eq!(table.listeners.len(), 1);
}
