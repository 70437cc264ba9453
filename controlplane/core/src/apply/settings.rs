//! Changes the settings of the control plane.

use crate::state::ClusterState;
use crate::state::settings::{SettingChange, aws, efs};
use crate::{Event, Rejection};

/// Leaves room for a load balancer's name within the 253 characters of a DNS name.
const MAX_DOMAIN_LENGTH: usize = 220;
const MAX_LABEL_LENGTH: usize = 63;

impl ClusterState {
    pub(super) fn change_setting(
        &mut self,
        change: SettingChange,
    ) -> Result<Vec<Event>, Rejection> {
        match change {
            SettingChange::HostPool(pool) => {
                if let Some(cluster) = &pool {
                    self.active_cluster(cluster)?;
                }
                self.settings.host_pool = pool;
            }
            SettingChange::LoadBalancerDomain(domain) => {
                domain.as_deref().map(check_domain).transpose()?;
                let mut changed = self.clone();
                changed.settings.load_balancer_domain = domain;
                for name in self.load_balancers.keys() {
                    self.check_shared_ports(&changed, name)?;
                }
                self.settings = changed.settings;
                self.note_routes_changed();
            }
            SettingChange::ConsoleUrl(url) => self.settings.console_url = url,
            SettingChange::EfsExport(export) => {
                export.as_deref().map(efs::check_export).transpose()?;
                std::sync::Arc::make_mut(&mut self.settings.efs).export = export;
            }
            SettingChange::EfsAssumptions(assumptions) => {
                std::sync::Arc::make_mut(&mut self.settings.efs).assumptions = assumptions;
            }
            SettingChange::AcceptedDifferences(names) => self.settings.accepted_differences = names,
            SettingChange::EnforceLimits => {
                self.settings.enforces_limits = true;
                self.assign_subnets();
                self.note_routes_changed();
            }
            SettingChange::RaiseLimits => self.settings.has_higher_limits = true,
            SettingChange::RestartSources => self.settings.restarts_sources = true,
            SettingChange::StrictPermissions(on) => self.settings.had_strict_permissions = on,
            SettingChange::AdoptSafeDefaults => return Ok(self.adopt_safe_defaults()),
            SettingChange::EncryptedDisks(on) => self.settings.encrypted_disks = on,
            SettingChange::CpuOvercommitPercent(percent) => self.set_cpu_overcommit(percent)?,
            SettingChange::AnyRegion(on) => self.identity.any_region = on,
            SettingChange::Aws(change) => {
                self.settings.aws = aws::AwsSettings::clone(&self.settings.aws)
                    .changed(change)?
                    .into();
            }
        }
        Ok(vec![Event::SettingChanged])
    }

    /// A task on a host that is reserved beyond its capacity could not restart there.
    fn set_cpu_overcommit(&mut self, percent: Option<u32>) -> Result<(), Rejection> {
        let mut changed = self.clone();
        changed.settings.cpu_overcommit_percent = percent;

        let mut hosts = self.container_instances.values();
        if percent < self.settings.cpu_overcommit_percent
            && let Some(host) =
                hosts.find(|host| host.reserved.cpu_units > changed.capacity_of(host).cpu_units)
        {
            return Err(Rejection::invalid(format!(
                "The tasks on host {} reserve {} CPU units, and this factor would allow {}. Move or resize some of them first.",
                host.host_name,
                host.reserved.cpu_units,
                changed.capacity_of(host).cpu_units
            )));
        }

        self.settings = changed.settings;
        Ok(())
    }
}

fn check_domain(domain: &str) -> Result<(), Rejection> {
    let is_label = |label: &str| {
        let is_allowed =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        (1..=MAX_LABEL_LENGTH).contains(&label.len())
            && label.bytes().all(is_allowed)
            && label.trim_matches('-') == label
    };
    let is_address = domain.parse::<std::net::IpAddr>().is_ok();
    if domain.len() <= MAX_DOMAIN_LENGTH && domain.split('.').all(is_label) && !is_address {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "'{domain:.300}' is not a domain name of at most {MAX_DOMAIN_LENGTH} characters, such as lb.example.com."
    )))
}
