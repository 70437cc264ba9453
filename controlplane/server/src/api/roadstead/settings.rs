//! The settings of the whole control plane, by the names that `ctl setting` uses.

use roadstead_core::state::settings::SettingChange;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;

use crate::api::{Api, operations};
use crate::convert::name;
use crate::error::Refusal;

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

const SETTINGS: [Setting; 3] = [
    Setting {
        name: "any-region",
        description: "Whether AWS clients see ARNs and zones in their own region",
        get: |state| Some(state.identity.any_region.to_string()),
        parse: |value| {
            let on = value.map_or(Ok(false), |text| text.to_ascii_lowercase().parse());
            on.map(SettingChange::AnyRegion)
                .map_err(|_| Rejection::invalid("any-region must be true or false."))
        },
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
) -> Result<wire::ListSettingsResponse, Refusal> {
    let state = api.read().await?;
    Ok(wire::ListSettingsResponse {
        settings: SETTINGS.iter().map(|one| one.describe(&state)).collect(),
    })
}

async fn put(api: &Api, request: wire::PutSettingRequest) -> Result<wire::Setting, Refusal> {
    let Some(setting) = SETTINGS.iter().find(|one| one.name == request.name()) else {
        let names = SETTINGS.map(|one| one.name).join(", ");
        let message = format!(
            "There is no setting '{:.100}'. The settings are {names}.",
            request.name()
        );
        return Err(Rejection::invalid(message).into());
    };
    let value = Some(request.value().trim()).filter(|value| !value.is_empty());
    let command = Command::ChangeSetting((setting.parse)(value)?);
    // This rejects an invalid value before it reaches the log.
    let state = api.write_whole(vec![command]).await?;
    Ok(setting.describe(&state))
}
