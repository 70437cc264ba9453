//! Reports each limit that all users share once 80% of it is used, with its largest users.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytesize::ByteSize;

use super::{Health, Kind, Row};
use crate::ClusterState;
use crate::state::document::DocumentKind;
use crate::state::limits::{
    MAX_ACCESS_KEYS, MAX_CERTIFICATES, MAX_ENVIRONMENT_FILES, MAX_LOG_GROUPS, MAX_PARAMETERS,
    MAX_PREVIEWS, MAX_PROJECTS, MAX_ROLES, MAX_SCHEDULES, MAX_SEALED_BYTES, MAX_SECRETS,
    MAX_UPLOAD_PARTS, MAX_UPLOADED_BYTES, MAX_VOLUMES,
};
use crate::state::secret::Secret;

const WARNING_PERCENT: usize = 80;
const LISTED_USERS: usize = 3;
const FREE_UPLOADS: &str = "Delete projects with `ctl down`, or build large files into the images.";

/// Names a user, and the amount that one of its resources takes.
type Shares<'a> = dyn Iterator<Item = (&'a str, usize)> + 'a;

#[derive(Clone, Copy)]
enum Limit {
    Count(usize),
    Bytes(usize),
}

impl Limit {
    fn max(self) -> usize {
        let (Self::Count(max) | Self::Bytes(max)) = self;
        max
    }

    fn show(self, amount: usize) -> String {
        match self {
            Self::Count(_) => amount.to_string(),
            Self::Bytes(_) => ByteSize(amount as u64).to_string(),
        }
    }
}

/// The rows of the limits that are nearly reached.
#[derive(Default)]
struct Report(Vec<Row>);

impl Report {
    /// `at_most` avoids reading `shares` while the limit is far away.
    fn check(
        &mut self,
        name: &str,
        limit: Limit,
        at_most: usize,
        shares: &mut Shares<'_>,
        advice: &str,
    ) {
        let is_near = |used: usize| used * 100 >= limit.max() * WARNING_PERCENT;
        let mut by_user = BTreeMap::<_, usize>::new();
        for (user, amount) in shares.take(if is_near(at_most) { usize::MAX } else { 0 }) {
            *by_user.entry(user).or_default() += amount;
        }
        let used = by_user.values().sum();
        if !is_near(used) {
            return;
        }

        let mut users = Vec::from_iter(by_user);
        users.sort_by_key(|(_, amount)| Reverse(*amount));
        let largest = users.iter().take(LISTED_USERS);
        let largest = Vec::from_iter(
            largest.map(|(user, amount)| format!("{user:.80} ({})", limit.show(*amount))),
        );
        let reason = format!(
            "{} of {} are used, and more will be rejected. The largest users are {}. {advice}",
            limit.show(used),
            limit.show(limit.max()),
            largest.join(", ")
        );
        let row = Row::healthy(
            Kind::ControlPlane,
            None,
            &format!("limit on {name}"),
            String::new(),
        );
        self.0.push(row.unless(Health::Degraded, Some(reason)));
    }

    fn count(
        &mut self,
        name: &str,
        max: usize,
        at_most: usize,
        users: &mut dyn Iterator<Item = &str>,
    ) {
        self.check(
            name,
            Limit::Count(max),
            at_most,
            &mut users.map(|user| (user, 1)),
            "Delete some.",
        );
    }
}

/// Teams put their own name first, as in `shop/database` or `shop:stream`.
fn prefix(name: &str) -> &str {
    let start = name.len() - name.trim_start_matches('/').len();
    name[start..]
        .find(['/', ':'])
        .map_or(name, |end| &name[..start + end])
}

pub(super) fn rows(state: &ClusterState) -> Vec<Row> {
    let mut report = Report::default();
    secrets(state, &mut report);
    documents(state, &mut report);

    let (certificates, volumes, deleted) =
        (&state.certificates, &state.volumes, &state.storage.deleted);
    let domains = certificates
        .values()
        .filter_map(|certificate| certificate.domains.first());
    let mut parents = domains.map(|name| {
        name.split_once('.')
            .filter(|(_, parent)| parent.contains('.'))
            .map_or(name.as_str(), |(_, parent)| parent)
    });
    report.count(
        "certificates",
        MAX_CERTIFICATES,
        certificates.len(),
        &mut parents,
    );
    report.count(
        "volumes",
        MAX_VOLUMES,
        volumes.len(),
        &mut volumes.keys().map(|id| id.cluster.as_str()),
    );
    report.count(
        "deleted volumes",
        MAX_VOLUMES,
        deleted.len(),
        &mut deleted.values().map(|volume| volume.id.cluster.as_str()),
    );

    let (schedules, roles, keys) = (&state.schedules, &state.roles, &state.access_keys);
    report.count(
        "schedules",
        MAX_SCHEDULES,
        schedules.len(),
        &mut schedules.keys().map(|id| id.cluster.as_str()),
    );
    report.count(
        "roles",
        MAX_ROLES,
        roles.len(),
        &mut roles
            .keys()
            .filter_map(|name| name.as_str().split('-').next()),
    );
    report.count(
        "access keys",
        MAX_ACCESS_KEYS,
        keys.len(),
        &mut keys.values().map(|key| key.user.as_str()),
    );

    let groups = state
        .log_groups
        .iter()
        .filter(|(_, group)| !group.says_nothing());
    report.count(
        "log groups",
        MAX_LOG_GROUPS,
        state.log_groups.len(),
        &mut groups.map(|(name, _)| prefix(name)),
    );
    report.0
}

fn secrets(state: &ClusterState, report: &mut Report) {
    let all = |are_uploads| {
        state
            .secrets
            .values()
            .filter(move |secret| state.counts_as_upload(&secret.name) == are_uploads)
    };
    let size = |are_uploads| {
        all(are_uploads).map(|secret| (prefix(secret.name.as_str()), Secret::size(secret)))
    };
    let [parts, uploaded] = state.uploads();
    report.check(
        "uploaded files",
        Limit::Bytes(MAX_UPLOADED_BYTES),
        uploaded,
        &mut size(true),
        FREE_UPLOADS,
    );
    report.check(
        "parts of uploaded files",
        Limit::Count(MAX_UPLOAD_PARTS),
        parts,
        &mut size(true).map(|(user, _)| (user, 1)),
        FREE_UPLOADS,
    );

    let parameters = || {
        state
            .parameters
            .iter()
            .map(|(name, parameter)| (prefix(name.as_str()), parameter.value.bytes.len()))
    };
    let files = || {
        state
            .environment_files
            .iter()
            .map(|(name, file)| (prefix(name), file.content.bytes.len()))
    };
    let mut sealed = size(false).chain(parameters()).chain(files());
    let name = "the size of secrets, parameters and environment files";
    report.check(
        name,
        Limit::Bytes(MAX_SEALED_BYTES),
        state.sealed_bytes(),
        &mut sealed,
        "Delete some.",
    );

    report.count(
        "secrets",
        MAX_SECRETS,
        state.secrets.len(),
        &mut size(false).map(|(user, _)| user),
    );
    report.count(
        "parameters",
        MAX_PARAMETERS,
        state.parameters.len(),
        &mut parameters().map(|(user, _)| user),
    );
    report.count(
        "environment files",
        MAX_ENVIRONMENT_FILES,
        state.environment_files.len(),
        &mut files().map(|(user, _)| user),
    );
}

fn documents(state: &ClusterState, report: &mut Report) {
    let mut counts = BTreeMap::<_, usize>::new();
    for id in state.documents.keys() {
        *counts.entry(id.kind).or_default() += 1;
    }

    let projects = counts.remove(&DocumentKind::Project).unwrap_or(0);
    let mut clusters = state
        .documents_of(DocumentKind::Project)
        .filter(|(key, _)| !state.previews.contains_key(*key))
        .map(|(key, _)| prefix(key));
    report.count("projects", MAX_PROJECTS, projects, &mut clusters);

    let mut parents = state.previews.values().map(String::as_str);
    report.count("previews", MAX_PREVIEWS, projects, &mut parents);

    for (kind, count) in counts {
        let name = if kind == DocumentKind::LogStream {
            "log streams".to_owned()
        } else {
            format!("resources of type {kind:?}")
        };
        let mut owners = state.documents_of(kind).map(|(name, _)| {
            name.split_once(':')
                .map_or(prefix(name), |(owner, _)| owner)
        });
        if let Some(max) = state.max_documents(kind) {
            report.count(&name, max, count, &mut owners);
        }
    }
}
