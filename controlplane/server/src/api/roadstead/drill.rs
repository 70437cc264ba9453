//! Stores the latest drill receipt for each fault. `ctl drill` runs the drill itself, because a drill must survive the
//! loss of the leader.

use roadstead_core::state::document::drill::Receipt;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;

use crate::api::{Api, operations};
use crate::clock;
use crate::convert::seconds;
use crate::error::ApiError;
use crate::store::document;

operations! {
    [grpc(console::drills_rpc)] {
        RecordDrill: record, write(Global(Admin));
    }
}

const FAULTS: [&str; 6] = [
    "task",
    "agent",
    "leader",
    "network",
    "restore",
    "installation",
];

async fn record(
    api: &Api,
    request: wire::RecordDrillRequest,
) -> Result<wire::DrillReceipt, ApiError> {
    let submission = request.receipt.unwrap_or_default();
    if !FAULTS.contains(&submission.fault()) {
        return Err(
            Rejection::invalid(format!("fault must be one of {}.", FAULTS.join(", "))).into(),
        );
    }
    let receipt = Receipt {
        fault: submission.fault().to_owned(),
        target: submission.target,
        at: clock::now(),
        seconds: submission.seconds,
        requests: submission.requests,
        failed_requests: submission.failed_requests,
        trouble: submission.trouble,
    };
    document::change(api, &receipt.fault, |_, _| Ok(Some(receipt.clone()))).await?;
    Ok(described(receipt))
}

pub(in crate::api) fn newest(state: &ClusterState) -> Vec<wire::DrillReceipt> {
    document::readable(state)
        .into_iter()
        .map(described)
        .collect()
}

fn described(receipt: Receipt) -> wire::DrillReceipt {
    wire::DrillReceipt {
        fault: Some(receipt.fault),
        target: receipt.target,
        at: Some(seconds(receipt.at)),
        survived: Some(receipt.trouble.is_none()),
        seconds: receipt.seconds,
        requests: receipt.requests,
        failed_requests: receipt.failed_requests,
        trouble: receipt.trouble,
    }
}
