//! CloudWatch dashboards. They are stored, and the console does not draw them.

use roadstead_core::ClusterState;
use roadstead_core::state::document::monitoring::Dashboard;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::{Api, operations};
use crate::convert::is_name;
use crate::convert::tag::Tags;
use crate::error::{ApiError, fault, not_found};
use crate::store::document;

operations! {
    [aws(CloudWatch)] {
        PutDashboard: put, write(Global(Operator)).on(&[on::dashboard]);
        GetDashboard: get, read(Global(Viewer)).on(&[on::dashboard]);
        ListDashboards: list, read(Global(Viewer));
        DeleteDashboards: delete, write(Global(Operator)).on(&[on::dashboard]);
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DashboardRequest {
    dashboard_name: String,
    dashboard_body: String,
    tags: Tags,
}

async fn put(api: &Api, request: DashboardRequest) -> Result<Value, ApiError> {
    let dashboard = Dashboard {
        name: request.dashboard_name,
        body: request.dashboard_body,
        tags: Vec::new(),
    };
    if !is_name(&dashboard.name, 1..=255, "-_") {
        return Err(fault(
            "InvalidParameterInput",
            "DashboardName must have 1 to 255 letters, digits, hyphens or underscores.",
        ));
    }
    serde_json::from_str::<Value>(&dashboard.body).map_err(|error| {
        fault(
            "InvalidParameterInput",
            format!("DashboardBody is not valid JSON: {error}"),
        )
    })?;
    let tag_change = request.tags.into_change();
    document::change(api, &dashboard.name, |_, stored: Option<Dashboard>| {
        let mut changed = stored.unwrap_or_else(|| dashboard.clone());
        changed.body.clone_from(&dashboard.body);
        tag_change.apply(&mut changed.tags)?;
        Ok(Some(changed))
    })
    .await?;
    Ok(
        json!({"DashboardValidationMessages": [{"Message": "Roadstead stores this dashboard, but does not display it."}]}),
    )
}

async fn get(api: &Api, request: DashboardRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let dashboard = find(&state, &request.dashboard_name)?;
    let mut response = summary(&state, &dashboard);
    response["DashboardBody"] = dashboard.body.into();
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListDashboardsRequest {
    dashboard_name_prefix: String,
}

async fn list(api: &Api, request: ListDashboardsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut dashboards = document::readable::<Dashboard>(&state);
    dashboards.retain(|dashboard| dashboard.name.starts_with(&request.dashboard_name_prefix));
    Ok(
        json!({"DashboardEntries": Vec::from_iter(dashboards.iter().map(|dashboard| summary(&state, dashboard)))}),
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DeleteDashboardsRequest {
    dashboard_names: std::collections::BTreeSet<String>,
}

async fn delete(api: &Api, request: DeleteDashboardsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let removals = request
        .dashboard_names
        .iter()
        .map(|name| find(&state, name).map(|_| document::removal::<Dashboard>(&state, name)));
    let removals = removals.collect::<Result<_, _>>()?;
    api.write_all(removals).await?;
    Ok(json!({}))
}

pub(super) fn find(state: &ClusterState, name: &str) -> Result<Dashboard, ApiError> {
    document::find(state, name)?.ok_or_else(|| {
        not_found(
            "ResourceNotFound",
            format!("Dashboard {name} does not exist"),
        )
    })
}

fn summary(state: &ClusterState, Dashboard { name, .. }: &Dashboard) -> Value {
    json!({"DashboardName": name, "DashboardArn": format!("arn:aws:cloudwatch::{}:dashboard/{name}", state.identity.account)})
}

/// Returns the name in a dashboard's ARN. CloudWatch's tag operations treat any other ARN as an alarm's.
pub(in crate::api) fn name_in(arn: &str) -> Option<&str> {
    let (_, resource) = arn.strip_prefix("arn:aws:cloudwatch::")?.split_once(':')?;
    resource.strip_prefix("dashboard/")
}
