//! VPC flow logs. They are stored, and record nothing.

use roadstead_core::state::document::vpc::{FlowLog, Subnet, Vpc};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler};
use super::stored::{self, response_form, stored_requests};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::ApiError;
use crate::id;

impl Resource for FlowLog {
    const NOT_FOUND: (&str, &str) = ("InvalidFlowLogId.NotFound", "flow log");
    const FILTERS: FilterPaths = &[("flow-log-id", "flowLogId"), ("resource-id", "resourceId")];

    fn fields(&self, _: &Context<'_>) -> Value {
        let mut fields = self.settings.clone();
        fields["flowLogId"] = self.id.as_str().into();
        fields["resourceId"] = self.resource.as_str().into();
        fields["deliverLogsStatus"] = "FAILED".into();
        fields["deliverLogsErrorMessage"] = "Roadstead does not record flow logs.".into();
        fields
    }
}

describe_handler!(describe, FlowLog, flow_log_id, "flowLogSet");

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateFlowLogsRequest {
    resource_id: Vec<String>,
    resource_type: String,
    traffic_type: Option<String>,
    log_destination_type: Option<String>,
    log_destination: Option<String>,
    log_group_name: Option<String>,
    log_format: Option<String>,
    deliver_logs_permission_arn: Option<String>,
    max_aggregation_interval: Option<u32>,
    destination_options: Option<DestinationOptions>,
    deliver_cross_account_role: Option<String>,
    tag_field_specification: Vec<TagFields>,
    client_token: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

#[derive(Debug, Default, serde::Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DestinationOptions {
    file_format: Option<String>,
    hive_compatible_partitions: bool,
    per_hour_partition: bool,
}

stored_requests! {
    TagFields { Text: ResourceType; Texts: TagKey; }
}

pub(super) async fn create(api: &Api, request: CreateFlowLogsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let resource = match (
        request.resource_type.as_str(),
        request.resource_id.as_slice(),
    ) {
        ("VPC", [id]) => resource::find::<Vpc>(&state, id)?.id,
        ("Subnet", [id]) => resource::find::<Subnet>(&state, id)?.id,
        _ => {
            return Err(resource::invalid(
                "A flow log must name one VPC or one subnet",
            ));
        }
    };
    let tag_fields = request.tag_field_specification.into_iter();
    let log = FlowLog {
        id: id::ec2("fl", request.client_token.as_deref()),
        tags: tag::initial(request.tag_specification)?,
        resource,
        settings: json!({
            "trafficType": request.traffic_type,
            "logDestinationType": request.log_destination_type,
            "logDestination": request.log_destination,
            "logGroupName": request.log_group_name,
            "logFormat": request.log_format,
            "deliverLogsPermissionArn": request.deliver_logs_permission_arn,
            "maxAggregationInterval": request.max_aggregation_interval,
            "deliverCrossAccountRole": request.deliver_cross_account_role,
            "tagFieldSpecificationSet": response_form("", &tag_fields.map(|TagFields(fields)| fields.0).collect()),
            "destinationOptions": request.destination_options,
        }),
    };
    let created = resource::create(api, log).await?;
    Ok(json!({"flowLogIdSet": [created["flowLogId"]], "unsuccessful": []}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteFlowLogsRequest {
    flow_log_id: Vec<String>,
}

pub(super) async fn delete(api: &Api, request: DeleteFlowLogsRequest) -> Result<Value, ApiError> {
    resource::delete_all::<FlowLog>(api, &request.flow_log_id).await
}
