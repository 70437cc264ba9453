//! The settings that connect a control plane to real AWS.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::RoleName;
use crate::state::sealed::Sealed;
use crate::{ClusterState, Rejection, arn};

const MAX_ENTRIES: usize = 100;
const MAX_GROUP_NAME_LENGTH: usize = 255;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AwsSettings {
    /// The accounts whose IAM roles tasks may use.
    pub accounts: BTreeSet<String>,
    pub region: Option<String>,
    /// Whether a task with an execution role in AWS reads its secrets there.
    pub reads_secrets: bool,
    /// If set, roles are assumed by web identity instead of with the servers' credentials.
    pub issuer: Option<Issuer>,
    pub join_groups: BTreeSet<JoinGroup>,
    /// The PEM certificates that verify instance identity documents.
    pub identity_certificates: Option<String>,
}

/// The control plane as an OpenID Connect issuer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    pub url: String,
    /// An uncompressed P-256 point.
    pub public_key: Vec<u8>,
    pub private_key: Sealed,
}

/// An Auto Scaling group whose instances may join as agents.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JoinGroup {
    pub account: String,
    pub name: String,
    /// The only cluster in which its instances can register. `None` means `default`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<crate::id::ClusterName>,
}

impl fmt::Display for JoinGroup {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.account, self.name)?;
        self.cluster
            .iter()
            .try_for_each(|cluster| write!(formatter, ":{cluster}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AwsChange {
    Accounts(BTreeSet<String>),
    Region(Option<String>),
    ReadsSecrets(bool),
    Issuer(Option<Box<Issuer>>),
    JoinGroups(BTreeSet<JoinGroup>),
    IdentityCertificates(Option<String>),
}

impl AwsSettings {
    /// Returns the changed settings. A setting that could not take effect is rejected.
    pub(crate) fn changed(mut self, change: AwsChange) -> Result<Self, Rejection> {
        match change {
            AwsChange::Accounts(accounts) => self.accounts = accounts,
            AwsChange::Region(region) => self.region = region,
            AwsChange::ReadsSecrets(on) => self.reads_secrets = on,
            AwsChange::Issuer(issuer) => self.issuer = issuer.map(|issuer| *issuer),
            AwsChange::JoinGroups(groups) => self.join_groups = groups,
            AwsChange::IdentityCertificates(certificates) => {
                self.identity_certificates = certificates;
            }
        }
        self.check().map_err(Rejection::invalid)?;
        Ok(self)
    }

    fn check(&self) -> Result<(), String> {
        if self.accounts.len().max(self.join_groups.len()) > MAX_ENTRIES {
            return Err(format!("The list can have at most {MAX_ENTRIES} entries."));
        }
        if self
            .join_groups
            .iter()
            .any(|group| !(1..=MAX_GROUP_NAME_LENGTH).contains(&group.name.len()))
        {
            return Err(
                "Write each group as ACCOUNT/NAME or ACCOUNT/NAME:CLUSTER, such as 123456789012/agents.".to_owned(),
            );
        }
        let mut accounts = self
            .accounts
            .iter()
            .chain(self.join_groups.iter().map(|group| &group.account));
        if let Some(account) = accounts.find(|account| {
            account.len() != 12 || !account.bytes().all(|byte| byte.is_ascii_digit())
        }) {
            return Err(format!(
                "'{account:.50}' is not an AWS account ID of twelve digits."
            ));
        }
        if self.reads_secrets && self.accounts.is_empty() {
            return Err("aws-secrets requires aws-accounts.".to_owned());
        }
        if !self.join_groups.is_empty() && self.identity_certificates.is_none() {
            return Err("ec2-join-groups requires ec2-certificates.".to_owned());
        }
        Ok(())
    }
}

impl ClusterState {
    /// Returns whether `role` is the ARN of a role in real AWS. If the control plane has the same account ID, its own roles come first.
    #[must_use]
    pub fn is_aws_role(&self, role: &str) -> bool {
        let ["arn", _, "iam", "", account, resource] = Vec::from_iter(role.splitn(6, ':'))[..]
        else {
            return false;
        };
        let is_local = || {
            account == self.identity.account
                && self.role(&RoleName::new(arn::short_name(role))).is_ok()
        };
        resource.starts_with("role/") && self.settings.aws.accounts.contains(account) && !is_local()
    }

    /// Returns the region for calls to real AWS that name none.
    #[must_use]
    pub fn aws_region(&self) -> &str {
        self.settings
            .aws
            .region
            .as_ref()
            .unwrap_or(&self.identity.region)
    }
}
