//! The settings of the whole control plane, by the names that `ctl setting` uses.

use roadstead_aws::IdentityCertificates;
use roadstead_core::difference::Difference;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::settings::aws::{AwsChange, JoinGroup};
use roadstead_core::state::settings::efs::Assumption;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;

use crate::access::web_identity;
use crate::api::{Api, operations};
use crate::convert::name;
use crate::error::ApiError;

operations! {
    [grpc(console::settings_rpc)] {
        ListSettings: list, read(InAnyCluster(Viewer));
        PutSetting: put, write(Global(Admin));
    }
}

struct Setting {
    name: &'static str,
    description: &'static str,
    get: fn(&ClusterState) -> Option<String>,
    parse: fn(Option<&str>) -> Result<SettingChange, Rejection>,
}

const MAX_VALUE_BYTES: usize = 64 << 10;
const ISSUER: &str = "aws-issuer";
const STRICT_PERMISSIONS: &str = "strict-permissions";

const SETTINGS: [Setting; 15] = [
    Setting {
        name: "accept-differences",
        description: "Differences from AWS whose settings are stored without effect instead of rejected",
        get: |state| join_list(&state.settings.accepted_differences),
        parse: |value| {
            split_list(value)
                .map(|name| Ok(Difference::acceptable(name)?.name.to_owned()))
                .collect::<Result<_, _>>()
                .map(SettingChange::AcceptedDifferences)
        },
    },
    Setting {
        name: "any-region",
        description: "Whether AWS clients see ARNs and zones in their own region",
        get: |state| Some(state.identity.any_region.to_string()),
        parse: |value| boolean("any-region", value).map(SettingChange::AnyRegion),
    },
    Setting {
        name: "aws-accounts",
        description: "AWS accounts whose IAM roles tasks can use",
        get: |state| join_list(&state.settings.aws.accounts),
        parse: |value| {
            Ok(SettingChange::Aws(AwsChange::Accounts(
                split_list(value).map(str::to_owned).collect(),
            )))
        },
    },
    Setting {
        name: ISSUER,
        description: "OpenID Connect issuer URL, to assume AWS roles without an access key",
        get: |state| Some(state.settings.aws.issuer.as_ref()?.url.clone()),
        // `put` handles a value, which needs a key.
        parse: |_| Ok(SettingChange::Aws(AwsChange::Issuer(None))),
    },
    Setting {
        name: "aws-region",
        description: "Default AWS region of tasks that have a role in AWS",
        get: |state| state.settings.aws.region.clone(),
        parse: |value| match value.map(str::to_ascii_lowercase) {
            Some(region) if !roadstead_aws::is_region(&region) => Err(Rejection::invalid(
                "aws-region must be a region, such as eu-west-1.",
            )),
            region => Ok(SettingChange::Aws(AwsChange::Region(region))),
        },
    },
    Setting {
        name: "aws-secrets",
        description: "Whether tasks with an execution role in AWS read their secrets there",
        get: |state| Some(state.settings.aws.reads_secrets.to_string()),
        parse: |value| {
            Ok(SettingChange::Aws(AwsChange::ReadsSecrets(boolean(
                "aws-secrets",
                value,
            )?)))
        },
    },
    Setting {
        name: "console-url",
        description: "Address of the console in the links of notifications",
        get: |state| state.settings.console_url.clone(),
        parse: |value| {
            let url = value
                .map(crate::webhook::check)
                .transpose()
                .map_err(|reason| Rejection::invalid(format!("console-url: {reason}.")))?;
            let base = |url: reqwest::Url| {
                url.origin().ascii_serialization()
                    + url
                        .path()
                        .trim_end_matches('/')
                        .trim_end_matches("/console")
            };
            Ok(SettingChange::ConsoleUrl(url.map(base)))
        },
    },
    Setting {
        name: "cpu-overcommit",
        description: "How many times its CPU the tasks on a host can reserve",
        get: |state| {
            Some(
                (f64::from(state.settings.cpu_overcommit_percent.unwrap_or(100)) / 100.0)
                    .to_string(),
            )
        },
        parse: |value| {
            overcommit_percent(value.unwrap_or("1")).map(SettingChange::CpuOvercommitPercent)
        },
    },
    Setting {
        name: "ec2-certificates",
        description: "AWS's certificates for instance identity documents",
        get: |state| state.settings.aws.identity_certificates.clone(),
        parse: |value| match value.map(IdentityCertificates::parse) {
            Some(Err(error)) => Err(Rejection::invalid(format!("ec2-certificates: {error}."))),
            Some(Ok(_)) | None => Ok(SettingChange::Aws(AwsChange::IdentityCertificates(
                value.map(str::to_owned),
            ))),
        },
    },
    Setting {
        name: "ec2-join-groups",
        description: "Auto Scaling groups whose instances join without a token",
        get: |state| join_list(&state.settings.aws.join_groups),
        parse: |value| {
            let groups = split_list(value).map(|text| {
                let (group, cluster) = text.split_once(':').unzip();
                let group = group.unwrap_or(text);
                let (account, name) = group.split_once('/').unwrap_or((group, ""));
                JoinGroup {
                    account: account.to_owned(),
                    name: name.to_owned(),
                    cluster: cluster.map(|cluster| name::cluster(Some(cluster))),
                }
            });
            Ok(SettingChange::Aws(AwsChange::JoinGroups(groups.collect())))
        },
    },
    Setting {
        name: "efs-assume",
        description: "Protections of EFS file systems that you provide yourself",
        get: |state| {
            join_list(
                state
                    .settings
                    .efs
                    .assumptions
                    .iter()
                    .copied()
                    .map(Assumption::name),
            )
        },
        parse: |value| {
            split_list(value)
                .map(Assumption::parse)
                .collect::<Result<_, _>>()
                .map(SettingChange::EfsAssumptions)
        },
    },
    Setting {
        name: "efs-export",
        description: "NFS export that stores new EFS file systems",
        get: |state| state.settings.efs.export.clone(),
        parse: |value| Ok(SettingChange::EfsExport(value.map(str::to_owned))),
    },
    Setting {
        name: "encrypted-disks",
        description: "Whether you encrypt all storage yourself, so that KMS options for it are accepted",
        get: |state| Some(state.settings.encrypted_disks.to_string()),
        parse: |value| boolean("encrypted-disks", value).map(SettingChange::EncryptedDisks),
    },
    Setting {
        name: "host-pool",
        description: "Cluster whose hosts run the tasks of clusters without hosts",
        get: |state| state.settings.host_pool.as_ref().map(ToString::to_string),
        parse: |value| {
            Ok(SettingChange::HostPool(
                value.map(|text| name::cluster(Some(text))),
            ))
        },
    },
    Setting {
        name: "load-balancer-domain",
        description: "Domain of the load balancers' DNS names",
        get: |state| state.settings.load_balancer_domain.clone(),
        parse: |value| {
            let domain = value.map(|text| text.strip_suffix('.').unwrap_or(text));
            Ok(SettingChange::LoadBalancerDomain(
                domain.map(str::to_ascii_lowercase),
            ))
        },
    },
];

fn boolean(name: &str, value: Option<&str>) -> Result<bool, Rejection> {
    let parsed = value.map_or(Ok(false), |text| text.to_ascii_lowercase().parse());
    parsed.map_err(|_| Rejection::invalid(format!("{name} must be true or false.")))
}

fn overcommit_percent(text: &str) -> Result<Option<u32>, Rejection> {
    let factor = text
        .parse::<f64>()
        .ok()
        .filter(|factor| (1.0..=20.0).contains(factor));
    let factor = factor.ok_or_else(|| {
        Rejection::invalid("cpu-overcommit must be a number from 1 to 20, such as 2.5.")
    })?;
    #[expect(clippy::cast_possible_truncation, reason = "it is whole and in range")]
    let percent = (factor * 100.0).round() as u32;
    Ok((percent > 100).then_some(percent))
}

fn split_list(value: Option<&str>) -> impl Iterator<Item = &str> {
    value
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

fn join_list(items: impl IntoIterator<Item: ToString>) -> Option<String> {
    Some(Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(","))
        .filter(|list| !list.is_empty())
}

impl Setting {
    fn describe(&self, state: &ClusterState) -> wire::Setting {
        wire::Setting {
            name: Some(self.name.to_owned()),
            value: (self.get)(state),
            description: Some(self.description.to_owned()),
        }
    }
}

async fn list(
    api: &Api,
    _request: wire::ListSettingsRequest,
) -> Result<wire::ListSettingsResponse, ApiError> {
    let state = api.read().await?;
    Ok(wire::ListSettingsResponse {
        settings: SETTINGS
            .iter()
            .map(|setting| setting.describe(&state))
            .collect(),
    })
}

async fn put(api: &Api, request: wire::PutSettingRequest) -> Result<wire::Setting, ApiError> {
    if request.name() == STRICT_PERMISSIONS {
        return confirm_strict_permissions(request);
    }
    let Some(setting) = SETTINGS
        .iter()
        .find(|setting| setting.name == request.name())
    else {
        let names = SETTINGS.map(|setting| setting.name).join(", ");
        let message = format!(
            "There is no setting '{:.100}'. The settings are {names}.",
            request.name()
        );
        return Err(Rejection::invalid(message).into());
    };
    let value = Some(request.value().trim()).filter(|value| !value.is_empty());
    let change = match value {
        Some(value) if value.len() > MAX_VALUE_BYTES => {
            return Err(Rejection::invalid("A setting can have at most 64 KiB.").into());
        }
        Some(url) if setting.name == ISSUER => {
            let state = api.read().await?;
            let issuer = web_identity::issuer(
                url,
                state.settings.aws.issuer.as_ref(),
                &api.services.sealing,
            )
            .await?;
            SettingChange::Aws(AwsChange::Issuer(Some(Box::new(issuer))))
        }
        _ => (setting.parse)(value)?,
    };
    let command = Command::ChangeSetting(change);
    // This rejects an invalid value before it reaches the log.
    let state = api.write_all(vec![command]).await?;
    Ok(setting.describe(&state))
}

/// The manual of 0.5.0 tells admins to turn these checks on. They now always apply.
fn confirm_strict_permissions(request: wire::PutSettingRequest) -> Result<wire::Setting, ApiError> {
    if !request.value().trim().eq_ignore_ascii_case("true") {
        return Err(Rejection::invalid(
            "The checks of strict-permissions cannot be turned off. Grant the missing permission instead.",
        )
        .into());
    }
    Ok(wire::Setting {
        name: request.name,
        value: request.value,
        description: None,
    })
}
