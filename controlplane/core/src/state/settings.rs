//! The settings of the whole control plane that an admin changes with `ctl setting`.

pub mod aws;
pub mod efs;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::id::ClusterName;
use crate::{Event, Rejection};

/// Leaves room for a load balancer's name within the 253 characters of a DNS name.
const MAX_DOMAIN_LENGTH: usize = 220;
const MAX_LABEL_LENGTH: usize = 63;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// The cluster whose hosts run the tasks of clusters that have none.
    pub host_pool: Option<ClusterName>,
    /// An internet-facing load balancer is named `NAME.DOMAIN`.
    pub load_balancer_domain: Option<String>,
    /// Where links in notifications point.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console_url: Option<String>,
    /// Closes the gaps in the permission checks that scripts for earlier versions may rely on.
    pub strict_permissions: bool,
    pub aws: std::sync::Arc<aws::AwsSettings>,
    pub efs: std::sync::Arc<efs::EfsSettings>,
    /// Set by the leader, not by an admin. See [`super::limits`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub enforces_limits: bool,
    /// Set by the leader. See [`crate::deployment::source_activation`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restarts_sources: bool,
    /// Set by the first atomic write. It shows that every server reads format 13, even one that cannot be asked.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_atomic_writes: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            host_pool: Some(ClusterName::new("default")),
            load_balancer_domain: None,
            console_url: None,
            strict_permissions: false,
            aws: std::sync::Arc::default(),
            efs: std::sync::Arc::default(),
            enforces_limits: false,
            restarts_sources: false,
            has_atomic_writes: false,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SettingChange {
    HostPool(Option<ClusterName>),
    LoadBalancerDomain(Option<String>),
    /// See [`super::Identity::any_region`].
    AnyRegion(bool),
    Aws(aws::AwsChange),
    ConsoleUrl(Option<String>),
    StrictPermissions(bool),
    EfsExport(Option<String>),
    EfsAssumptions(std::collections::BTreeSet<efs::Assumption>),
    EnforceLimits,
    RestartSources,
}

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
                self.routing_version = self.version;
            }
            SettingChange::ConsoleUrl(url) => self.settings.console_url = url,
            SettingChange::EfsExport(export) => {
                export.as_deref().map(efs::check_export).transpose()?;
                std::sync::Arc::make_mut(&mut self.settings.efs).export = export;
            }
            SettingChange::EfsAssumptions(assumptions) => {
                std::sync::Arc::make_mut(&mut self.settings.efs).assumptions = assumptions;
            }
            SettingChange::EnforceLimits => self.settings.enforces_limits = true,
            SettingChange::RestartSources => self.settings.restarts_sources = true,
            SettingChange::StrictPermissions(on) => self.settings.strict_permissions = on,
            SettingChange::AnyRegion(on) => self.identity.any_region = on,
            SettingChange::Aws(change) => {
                self.settings.aws = aws::AwsSettings::clone(&self.settings.aws)
                    .changed(change)?
                    .into();
            }
        }
        Ok(vec![Event::SettingChanged])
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
