//! Amazon ECS account settings, stored for client compatibility: ARNs are always long and tags are always accepted.
//! These operations have no gRPC clients, so their messages are defined here.

use roadstead_core::Rejection;
use roadstead_core::state::document::account_setting::Setting;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::{Api, operations};
use crate::convert::{given, passes};
use crate::error::ApiError;
use crate::store::document;

operations! {
    [aws(Ecs)] {
        PutAccountSetting: put, write(Global(Admin));
        PutAccountSettingDefault: put, write(Global(Admin));
        ListAccountSettings: list, read(Global(Viewer));
        DeleteAccountSetting: delete, write(Global(Admin));
    }
}

/// ECS's account settings and their defaults.
const KNOWN: [(&str, &str); 11] = [
    ("awsvpcTrunking", "disabled"),
    ("containerInsights", "disabled"),
    ("containerInstanceLongArnFormat", "enabled"),
    ("defaultLogDriverMode", "non-blocking"),
    ("dualStackIPv6", "enabled"),
    ("fargateFIPSMode", "disabled"),
    ("fargateTaskRetirementWaitPeriod", "7"),
    ("guardDutyActivate", "off"),
    ("serviceLongArnFormat", "enabled"),
    ("tagResourceAuthorization", "off"),
    ("taskLongArnFormat", "enabled"),
];

fn root(api: &Api) -> String {
    format!("arn:aws:iam::{}:root", api.newest().identity.account)
}

fn usual(api: &Api, name: &str) -> Result<Setting, ApiError> {
    let found = KNOWN.iter().find(|(known, _)| *known == name);
    let (name, value) = found.ok_or_else(|| {
        let names: Vec<&str> = KNOWN.iter().map(|(name, _)| *name).collect();
        let names = names.join(", ");
        Rejection::invalid(format!("name must be one of {names}, not {name}."))
    })?;
    Ok(Setting {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
        principal_arn: root(api),
        r#type: "user".to_owned(),
    })
}

/// Settings apply to the whole account, so `principalArn` is ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PutAccountSettingRequest {
    name: Option<String>,
    value: Option<String>,
    _principal_arn: Option<String>,
}

async fn put(api: &Api, request: PutAccountSettingRequest) -> Result<Value, ApiError> {
    let name = given(request.name.as_deref(), "name")?;
    let value = given(request.value.as_deref(), "value")?;
    let setting = Setting {
        value: value.to_owned(),
        ..usual(api, name)?
    };
    let put = document::change(api, name, |_, _: Option<Setting>| Ok(Some(setting.clone())));
    put.await?;
    Ok(json!({"setting": setting}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ListAccountSettingsRequest {
    name: Option<String>,
    value: Option<String>,
    effective_settings: Option<bool>,
    _principal_arn: Option<String>,
    /// Ignored: results are not paginated.
    _max_results: Option<i32>,
}

async fn list(api: &Api, request: ListAccountSettingsRequest) -> Result<Value, ApiError> {
    let mut settings = document::readable::<Setting>(&*api.read().await?);
    if request.effective_settings.unwrap_or(false) {
        for (name, _) in KNOWN {
            if settings.iter().all(|setting| setting.name != name) {
                settings.push(usual(api, name)?);
            }
        }
        settings.sort_by(|one, other| one.name.cmp(&other.name));
    }
    settings.retain(|setting| {
        passes(request.name.as_ref(), &setting.name)
            && passes(request.value.as_ref(), &setting.value)
    });
    Ok(json!({"settings": settings}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DeleteAccountSettingRequest {
    name: Option<String>,
    _principal_arn: Option<String>,
}

async fn delete(api: &Api, request: DeleteAccountSettingRequest) -> Result<Value, ApiError> {
    let name = given(request.name.as_deref(), "name")?;
    let setting = usual(api, name)?;
    document::change::<Setting>(api, name, |_, _| Ok(None)).await?;
    Ok(json!({"setting": setting}))
}
