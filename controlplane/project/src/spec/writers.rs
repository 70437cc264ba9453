//! Finds the services of a project that write the same data.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::document::project::Writers;
use roadstead_core::volumes::writers::are_exclusive;

use crate::Spec;
use crate::storage::written_data;

pub(crate) fn declared_writers(project: &Spec) -> BTreeSet<Writers> {
    let mut groups = BTreeMap::<&str, BTreeSet<String>>::new();
    for service in &project.services {
        for data in project
            .definition_of(service)
            .into_iter()
            .flat_map(written_data)
        {
            groups
                .entry(data)
                .or_default()
                .insert(service.service_name().to_owned());
        }
    }
    let group = |(data, services): (&str, _)| Writers {
        data: data.to_owned(),
        services,
    };
    groups.into_iter().map(group).collect()
}

/// Returns the services of the file that cannot start until this service, which the file no longer has, has stopped.
pub(crate) fn successors(project: &Spec, removed: &str) -> BTreeSet<String> {
    let groups = Vec::from_iter(
        project
            .record
            .writers
            .iter()
            .chain(&project.record.known_writers),
    );
    let mut successors = BTreeSet::new();
    for Writers { data, services } in &project.record.writers {
        let waits = |service: &&String| are_exclusive(&groups, data, [service, removed]);
        successors.extend(services.iter().filter(waits).cloned());
    }
    successors
}
