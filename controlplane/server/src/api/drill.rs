//! The receipts of drills: the newest one for each fault. `ctl drill` carries a drill out, because it must outlast the leader.

use roadstead_core::state::document::DocumentKind;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;
use serde::{Deserialize, Serialize};

use crate::api::convert::seconds;
use crate::api::document::{self, Document};
use crate::api::status::Refusal;
use crate::api::{Api, operations, principal};
use crate::clock;

operations! {
    /// Serves `ctl drill`.
    Drills as drills_server::Drills {
        record_drill: RecordDrillRequest => DrillReceipt, record,
    }
}

const FAULTS: [&str; 4] = ["task", "agent", "leader", "network"];

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Receipt {
    fault: String,
    target: Option<String>,
    at: roadstead_core::Timestamp,
    seconds: Option<f64>,
    requests: Option<u64>,
    failed_requests: Option<u64>,
    /// Absent when it was survived.
    trouble: Option<String>,
}

impl Document for Receipt {
    const KIND: DocumentKind = DocumentKind::DrillReceipt;
}

async fn record(
    api: &Api,
    request: wire::RecordDrillRequest,
) -> Result<wire::DrillReceipt, Refusal> {
    let told = request.receipt.unwrap_or_default();
    if !FAULTS.contains(&told.fault()) {
        return Err(
            Rejection::invalid(format!("fault must be one of {}.", FAULTS.join(", "))).into(),
        );
    }
    let receipt = Receipt {
        fault: told.fault().to_owned(),
        target: told.target,
        at: clock::now(),
        seconds: told.seconds,
        requests: told.requests,
        failed_requests: told.failed_requests,
        trouble: told.trouble,
    };
    document::change(api, &receipt.fault, |_, _| Ok(Some(receipt.clone()))).await?;
    Ok(described(receipt))
}

pub(super) fn newest(state: &ClusterState) -> Vec<wire::DrillReceipt> {
    principal::readable(state)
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
