//! Sends a tab the overview rows that its user may see, followed by incremental updates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use roadstead_core::health::{Kind, Row, changes};
use roadstead_core::id::ClusterName;
use roadstead_core::state::principal::Principal;
use serde::Serialize;
use serde_json::json;

use super::monitor::{Majority, Overview};
use super::tab_call::{ConsoleCall, Outcome, Tab, to_json};
use crate::blocking::blocking;

#[derive(Serialize)]
struct OverviewUpdate<'a> {
    /// `None` marks a removed row.
    rows: BTreeMap<&'a String, Option<&'a Row>>,
    #[serde(flatten)]
    clusters: &'a Clusters,
    majority: Majority,
    /// Number of rows hidden by the user's policies.
    hidden: usize,
}

/// The clusters that the user may see.
#[derive(PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
struct Clusters {
    clusters: Vec<ClusterName>,
    /// The pool of each cluster that borrows its hosts.
    borrows_hosts_from: BTreeMap<ClusterName, ClusterName>,
}

/// The state last sent to a tab.
#[derive(Default)]
struct SentOverview {
    overview: Overview,
    hidden: BTreeSet<String>,
    clusters: Option<Clusters>,
}

pub(super) async fn watch(call: &ConsoleCall) -> Outcome {
    let mut overviews = call.tab.monitor.subscribe();
    overviews.mark_changed();
    let mut known = SentOverview::default();
    while overviews.changed().await.is_ok() {
        let Some(new) = overviews.borrow_and_update().clone() else {
            continue;
        };
        let tab = Arc::clone(&call.tab);
        let news;
        (news, known) = blocking(move || (known.advance(&tab, new), known)).await;
        if let Some(news) = news {
            call.answer_json(&news).await;
        }
    }
    Ok(())
}

impl SentOverview {
    /// Returns the update to send to the tab, if any.
    fn advance(&mut self, tab: &Tab, new: Overview) -> Option<String> {
        let old = std::mem::replace(&mut self.overview, new);
        let (new, were_hidden) = (&self.overview, self.hidden.len());
        let seen = changes(&old.rows, &new.rows).filter(|(key, row)| match row {
            None => !self.hidden.remove(*key),
            Some(row) if may_see(tab, row) => true,
            Some(_) => {
                self.hidden.insert((*key).clone());
                false
            }
        });
        let (rows, clusters) = (seen.collect(), clusters(tab));
        let news = OverviewUpdate {
            rows,
            clusters: &clusters,
            majority: new.majority,
            hidden: self.hidden.len(),
        };
        let is_same = news.rows.is_empty()
            && (old.majority, were_hidden, self.clusters.as_ref())
                == (news.majority, news.hidden, Some(&clusters));
        let news = (!is_same).then(|| to_json(&news));
        self.clusters = Some(clusters);
        news
    }
}

fn clusters(tab: &Tab) -> Clusters {
    let state = tab.monitor.api.newest();
    let active = state
        .clusters
        .keys()
        .filter(|name| state.active_cluster(name).is_ok());
    let clusters: Vec<_> = active
        .filter(|name| {
            tab.require("ecs:DescribeClusters", &json!({"clusters": [name]}))
                .is_ok()
        })
        .cloned()
        .collect();
    let borrowers = clusters.iter().filter_map(|name| {
        let hosts = state.host_cluster(name);
        (hosts != name).then(|| (name.clone(), hosts.clone()))
    });
    Clusters {
        borrows_hosts_from: borrowers.collect(),
        clusters,
    }
}

/// Viewing a row requires permission to describe its resource.
pub(super) fn may_see(tab: &Tab, row: &Row) -> bool {
    matches!(tab.session.principal, Principal::Operator(_))
        || require(tab, row.kind, row.cluster.as_ref(), &row.id).is_ok()
}

pub(super) fn require(tab: &Tab, kind: Kind, cluster: Option<&ClusterName>, id: &str) -> Outcome {
    let (action, member) = match kind {
        Kind::Service => ("ecs:DescribeServices", "services"),
        Kind::Task => ("ecs:DescribeTasks", "tasks"),
        Kind::Instance => ("ecs:DescribeContainerInstances", "containerInstances"),
        Kind::Certificate => ("acm:DescribeCertificate", "CertificateArn"),
        Kind::Alarm => ("cloudwatch:DescribeAlarms", "AlarmNames"),
        Kind::Stack => {
            return tab.require("cloudformation:DescribeStacks", &json!({"StackName": id}));
        }
        Kind::Schedule | Kind::Volume => {
            return tab.require("ecs:ListTasks", &json!({"cluster": cluster}));
        }
        Kind::Server | Kind::LoadBalancer | Kind::Backup | Kind::ControlPlane => {
            return tab.require("ecs:ListClusters", &json!({}));
        }
    };
    tab.require(action, &json!({"cluster": cluster, member: [id]}))
}
