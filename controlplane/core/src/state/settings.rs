//! The settings of the whole control plane that an admin changes with `ctl setting`.

pub mod aws;
pub mod efs;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::Rejection;
use crate::advice::DECLARE_ENCRYPTION;
use crate::difference::{self, Difference};
use crate::id::ClusterName;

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
    /// Whether an admin of 0.5.0 turned on the checks that now always apply. The upgrade then grants less.
    #[serde(rename = "strict_permissions")]
    pub had_strict_permissions: bool,
    /// An admin's statement that all storage is encrypted below Roadstead.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub encrypted_disks: bool,
    /// How much of each host's CPU tasks can reserve, if more than all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_overcommit_percent: Option<u32>,
    /// The names of the differences from AWS whose settings are stored instead of rejected.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted_differences: BTreeSet<String>,
    pub aws: std::sync::Arc<aws::AwsSettings>,
    pub efs: std::sync::Arc<efs::EfsSettings>,
    /// Set by the leader, not by an admin. See [`super::limits`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub enforces_limits: bool,
    /// Set by the leader. A rollout may restart the deployment from which it began, even if that one never completed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restarts_sources: bool,
    /// Set by the leader. Uploads have their own budget, and the limit on log streams is higher.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_higher_limits: bool,
    /// Set by the first atomic write. Until then, `apply` follows the rules of logs from before format 13.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_atomic_writes: bool,
    /// Set by the leader, once no server of 0.5.0 remains. See [`SettingChange::AdoptSafeDefaults`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_safe_defaults: bool,
}

impl Settings {
    #[must_use]
    pub fn accepts(&self, difference: &Difference) -> bool {
        self.accepted_differences.contains(difference.name)
    }

    /// Rejects an option that Roadstead cannot honour, unless an admin has accepted that. The error is a message for the user.
    pub fn require_accepted(&self, difference: &Difference, option: &str) -> Result<(), String> {
        if self.accepts(difference) {
            return Ok(());
        }
        Err(format!(
            "{option} cannot be honoured. {} {}",
            difference.explanation(),
            self.how_to_accept(difference)
        ))
    }

    #[must_use]
    pub fn how_to_accept(&self, difference: &Difference) -> String {
        let accepted = self.accepted_differences.iter().map(String::as_str);
        let command = difference::acceptance(accepted.chain([difference.name]));
        format!("To store the setting without its effect, run {command}.")
    }

    /// Rejects an option that requests encryption at rest, unless the disks provide it or an admin has accepted its absence.
    pub fn require_encrypted_disks(&self, option: &str) -> Result<(), Rejection> {
        if self.encrypted_disks || self.accepts(&difference::ENCRYPTION_AT_REST) {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "{option} does not make Roadstead encrypt the data. Remove it, or encrypt the storage yourself and {DECLARE_ENCRYPTION}. {}",
            self.how_to_accept(&difference::ENCRYPTION_AT_REST)
        )))
    }

    /// Checks an option that names a KMS key for storage. The key is only recorded, so it need not exist here.
    pub fn check_storage_key(&self, option: &str, key: Option<&str>) -> Result<(), Rejection> {
        match key.map(str::len) {
            None => Ok(()),
            Some(1..=256) => self.require_encrypted_disks(option),
            Some(_) => Err(Rejection::invalid(format!(
                "{option} must have 1 to 256 characters."
            ))),
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            host_pool: Some(ClusterName::new("default")),
            load_balancer_domain: None,
            console_url: None,
            had_strict_permissions: false,
            encrypted_disks: false,
            cpu_overcommit_percent: None,
            accepted_differences: BTreeSet::new(),
            aws: std::sync::Arc::default(),
            efs: std::sync::Arc::default(),
            enforces_limits: false,
            restarts_sources: false,
            has_higher_limits: false,
            has_atomic_writes: false,
            has_safe_defaults: false,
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
    /// See [`Settings::had_strict_permissions`].
    StrictPermissions(bool),
    EfsExport(Option<String>),
    EfsAssumptions(std::collections::BTreeSet<efs::Assumption>),
    EnforceLimits,
    RestartSources,
    RaiseLimits,
    EncryptedDisks(bool),
    CpuOvercommitPercent(Option<u32>),
    AcceptedDifferences(BTreeSet<String>),
    /// Gives the resources of earlier versions the protections that new ones get.
    AdoptSafeDefaults,
}
