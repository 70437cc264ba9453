//! Values with which an unsupported field changes nothing, so that the request is accepted.
//!
//! Fields are listed by name, because a misspelled field such as `"esential": false` must remain an error.

use crate::json::Value;

/// Each value, and the space-separated fields for which it matches Roadstead's behaviour.
pub const NEUTRAL_VALUES: &[(&str, &str)] = &[
    (
        "false",
        "AllowEgressFromLocalClassicLinkToRemoteVpc AllowEgressFromLocalVpcToRemoteClassicLink AllowMultipathResilience \
         AllUsers DryRun EnablePublicDNSFallback ForceOverwriteReplicaSecret ignoreApplicationStopFailures \
         IgnoreClientCertificateExpiry IncludeDeletedGroups IncludePlannedDeletion IpamPrefixListResolverSyncEnabled \
         Ipv6Native LocalTarget ManagedByFirewallManager \
         MapCustomerOwnedIpOnLaunch MultiValueAnswer QuicCidEncryptionEnabled ResetMaxSigninSessionDuration \
         ResolveAlias Shared updateOutdatedInstancesOnly",
    ),
    ("true", "startFromHead"),
    (
        "off",
        "AdvertiseTrustStoreCaNames EnablePrefixForIpv6SourceNat",
    ),
    ("on", "EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic"),
    ("/", "PathPrefix"),
    ("none", "DeletionProtection"),
    ("ACCOUNT", "policyScope"),
    ("ACTIVE", "artifactStatus imageStatus"),
    ("ANY", "artifactStatus imageStatus"),
    ("CWLI", "queryLanguage"),
    ("DISABLED", "Export"),
    ("DISALLOW", "fileExistsBehavior"),
    ("MetricAlarm", "AlarmTypes"),
    ("NORMAL", "priority"),
    ("SELF", "ResourceOwners"),
    ("STANDARD", "deploymentMode HostedZoneTier"),
    ("TimestampDescending", "ScanBy"),
];

/// Fields that change nothing with any value: page sizes of lists that have one page, and switches for things that do not exist here.
pub const NEUTRAL_FIELDS: &str = "IncludeDisabled IncludeInstances IncludeLinkedAccounts IncludeManagedResources Limit MaxItems \
    MaxRecords MaxResults SkipZonalShiftValidation StrictEntityValidation unmask";

fn lists(fields: &str, field: &str) -> bool {
    fields
        .split(' ')
        .any(|listed| listed.eq_ignore_ascii_case(field))
}

/// Returns whether an unsupported field of a request's top level is accepted with any value.
#[must_use]
pub fn is_neutral_field(field: &str) -> bool {
    lists(NEUTRAL_FIELDS, field)
}

pub(crate) fn is_neutral_value(field: &str, value: &Value) -> bool {
    match value {
        Value::List(values) => values.iter().all(|value| is_neutral_value(field, value)),
        // EC2 writes a flag as `{"Value": false}`.
        Value::Members(fields) => fields
            .iter()
            .all(|(_, value)| is_neutral_value(field, value)),
        value => NEUTRAL_VALUES.iter().any(|(neutral, fields)| {
            value
                .text()
                .is_some_and(|text| text.eq_ignore_ascii_case(neutral))
                && lists(fields, field)
        }),
    }
}
