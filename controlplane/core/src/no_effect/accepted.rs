//! The settings that were stored only because an admin had accepted their difference. They stay listed if the admin withdraws that.

use super::{Note, matching, note};
use crate::state::document::file_system::FileSystem;
use crate::state::document::vpc::{NetworkAcl, VpcEndpoint};
use crate::state::document::waf::WebAcl;
use crate::state::settings::efs::Assumption;
use crate::{ClusterState, difference};

pub(super) fn notes(state: &ClusterState) -> [Note; 5] {
    let is_backed_up = state
        .settings
        .efs
        .assumptions
        .contains(&Assumption::BackedUp);
    let systems = matching::<FileSystem>(state, |system| system.backed_up && !is_backed_up);
    let web_acls = matching::<WebAcl>(state, |acl| acl.content.managed_group().is_some());
    let acls = matching::<NetworkAcl>(state, |acl| {
        acl.entries.iter().any(|entry| entry.filter.is_some())
    });
    let endpoints = matching::<VpcEndpoint>(state, VpcEndpoint::has_policy);

    let services = state.active_services().filter(|service| {
        let mut volumes = service.spec.settings.volumes.iter();
        volumes.any(|volume| state.exceeds_every_disk(volume.size_gib))
    });

    [
        note(&difference::EFS_BACKUPS, systems.map(|system| system.id)),
        note(&difference::MANAGED_WAF_RULES, web_acls.map(|acl| acl.name)),
        note(&difference::NETWORK_ACL_FILTERS, acls.map(|acl| acl.id)),
        note(
            &difference::VPC_ENDPOINT_POLICIES,
            endpoints.map(|endpoint| endpoint.id),
        ),
        note(
            &difference::OVERSIZED_VOLUMES,
            services.map(|service| service.id.to_string()),
        ),
    ]
}
