//! Reads what a project's site depends on, and has the planner add its routes.
//!
//! Unlike `survey`, this reads the snapshot and not the API. A restriction must not depend on whether the caller may read it.

use std::collections::BTreeMap;

use roadstead_core::id::{LoadBalancerName, TargetGroupName};
use roadstead_core::release::variables::secrets;
use roadstead_core::state::document::acme::Account;
use roadstead_core::state::document::project::{self, Project, ResourceKind};
use roadstead_core::state::load_balancer::Listener;
use roadstead_core::state::release::ProjectId;
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::Spec;
use roadstead_project::plan::groups;
use roadstead_project::site::route::Declaration;
use roadstead_project::site::{self, Deployed, Entrance, PASSWORD_VARIABLE, Site, Surroundings};
use roadstead_proto::console::ProjectSpec;
use roadstead_proto::elb::Rule;

use crate::convert::{certificate, listener, mirror};
use crate::store::document;
use crate::{clock, id};

const MAX_DECLARATION_BYTES: usize = 1 << 20;

/// `text` is the client's declaration. A client of version 0.5.0 sends finished listeners instead.
pub(super) fn plan(
    state: &ClusterState,
    id: &ProjectId,
    spec: &mut Spec,
    text: Option<&str>,
) -> Result<Option<Site>, Rejection> {
    let record = &spec.record;
    let Some(text) = text else {
        let is_copy = record.preview_of.is_some() || record.environment_of.is_some();
        if is_copy && !spec.load_balancers.is_empty() {
            return Err(Rejection::invalid(format!(
                "The routes of {} would lack the restrictions of its project. Deploy previews and environments with `ctl` 0.6.0 or later.",
                id.name
            )));
        }
        return Ok(None);
    };
    if text.len() > MAX_DECLARATION_BYTES {
        return Err(Rejection::invalid(
            "A project's routes can have at most 1 MiB.",
        ));
    }
    let declared: Declaration = serde_json::from_str(text)
        .map_err(|error| Rejection::invalid(format!("site is invalid: {error}.")))?;

    // The client's word counts only for the preview of an environment that does not exist yet.
    let base = record.preview_of.as_deref();
    let production = match base.map(|name| find(state, name)).transpose()?.flatten() {
        Some((_, base)) => base.environment_of,
        None if base.is_some() => declared
            .environment_name
            .as_ref()
            .map(|_| declared.production.clone()),
        None => record.environment_of.clone(),
    };
    let around = Surroundings {
        own: deployed(state, Some(&id.name))?,
        base: deployed(state, base)?,
        production: deployed(state, production.as_deref())?,
        certificate: &|host| covering_certificate(state, host),
        has_acme_account: Account::from_state(state).is_ok(),
        new_password: (!secrets(state, id).contains_key(PASSWORD_VARIABLE)).then(id::hex32),
    };
    site::plan(spec, &declared, &around)
        .map(Some)
        .map_err(Rejection::invalid)
}

/// Returns the ARN of a certificate that covers the host name.
pub(in crate::api) fn covering_certificate(state: &ClusterState, host: &str) -> Option<String> {
    let candidates = state.certificates_for(host).into_iter();
    let summaries =
        candidates.filter_map(|stored| certificate::summary(state, stored, clock::now()).ok());
    site::covering_certificate(summaries.collect(), host)
}

/// Returns the resources that routes can change. Call it before the stored variables and secrets are filled in.
pub(super) fn definitions(spec: &Spec) -> ProjectSpec {
    let balancers = spec.load_balancers.iter().cloned();
    ProjectSpec {
        task_definitions: spec.task_definitions.clone(),
        services: spec.services.clone(),
        target_groups: spec.target_groups.clone(),
        load_balancers: balancers
            .map(roadstead_project::spec::LoadBalancer::into_proto)
            .collect(),
        ..Default::default()
    }
}

/// Searches every cluster. An unreadable record is an error.
fn find(state: &ClusterState, name: &str) -> Result<Option<(ProjectId, Project)>, Rejection> {
    let Some(id) = state.find_project(name) else {
        return Ok(None);
    };
    let record: Option<Project> = document::find(state, &id.key())?;
    Ok(record.map(|record| (id, record)))
}

fn deployed(state: &ClusterState, name: Option<&str>) -> Result<Deployed, Rejection> {
    let Some(name) = name.filter(|name| !name.is_empty()) else {
        return Ok(Deployed::default());
    };
    let (id, record) = find(state, name)?.unzip();
    let record: Project = record.unwrap_or_default();

    // A project of version 0.2.0 has a load balancer but no record.
    let (main, mut entrances) = (site::main_load_balancer(name), BTreeMap::new());
    for balancer in record
        .names(ResourceKind::LoadBalancer)
        .chain([main.as_str()])
    {
        let balancer = LoadBalancerName::new(balancer);
        for listener in state.listeners_of(&balancer) {
            entrances.insert(
                (balancer.clone(), listener.port),
                entrance(state, listener)?,
            );
        }
    }

    // On another load balancer, only the rules that lead to the project count.
    let services = id
        .iter()
        .flat_map(|id| project::services(state, &id.cluster, name));
    let own = Vec::from_iter(services.flat_map(|service| service.spec.target_groups()));
    let leads_here = |rule: &Rule| {
        let mut names = groups(&rule.actions).into_iter();
        names.any(|group| own.contains(&&TargetGroupName::new(group)))
    };
    for listener in own.iter().flat_map(|group| state.listeners_to(group)) {
        let mut foreign = entrance(state, listener)?;
        foreign.is_foreign = true;
        foreign.rules.retain(leads_here);
        let key = (listener.id.load_balancer.clone(), listener.port);
        entrances.entry(key).or_insert(foreign);
    }

    Ok(Deployed {
        name: name.to_owned(),
        flags: mirror::to_proto(&record.site)?,
        entrances: entrances.into_values().collect(),
        declarations: id
            .and_then(|id| state.declarations.get(&id).cloned())
            .unwrap_or_default(),
    })
}

fn entrance(state: &ClusterState, stored: &Listener) -> Result<Entrance, Rejection> {
    let (arns, name) = (state.arns(), &stored.id.load_balancer);
    let settings = &state.load_balancer(name)?.settings;
    let mut rules = listener::rules_to_proto(&arns, stored);
    rules.sort_by_key(|rule| rule.priority().parse().unwrap_or(i32::MAX));

    Ok(Entrance {
        load_balancer: name.to_string(),
        is_filtered: settings.internal
            || !settings.security_groups.is_empty()
            || settings.web_acl.is_some(),
        is_foreign: false,
        listener: listener::to_proto(&arns, stored),
        rules,
    })
}
