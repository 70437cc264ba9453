//! Calls an operation that deletes a resource of a project, on behalf of the current caller.

use roadstead_core::Command;
use roadstead_core::id::SecretName;
use roadstead_core::state::schedule::ScheduleId;
use roadstead_proto::console::RemoveVolumeRequest;
use serde_json::Value;

use crate::api::Api;
use crate::api::local_client::LocalClient;
use crate::api::roadstead::live::volumes;
use crate::convert::name;
use crate::error::ApiError;

#[derive(Debug)]
pub(super) struct Call {
    pub(super) action: &'static str,
    pub(super) input: Value,
}

impl Call {
    pub(super) fn authorize(&self, api: &Api) -> Result<(), ApiError> {
        api.require(self.action, &self.input)
    }

    /// The pass has authorized the calls that do not use the client. It exempts the volumes of a preview.
    pub(super) async fn run(&self, api: &Api) -> Result<(), ApiError> {
        let cluster = name::cluster(self.input["cluster"].as_str());
        let name = self.input["name"].as_str().unwrap_or_default().to_owned();
        match self.action {
            "roadstead:DeleteSchedule" => {
                api.command(Command::DeleteSchedule {
                    id: ScheduleId { cluster, name },
                })
                .await
            }
            "roadstead:RemoveVolume" => {
                let request = RemoveVolumeRequest {
                    cluster: Some(cluster.to_string()),
                    name: Some(name),
                    purge_copy: None,
                };
                volumes::remove(api, request).await.map(drop)
            }
            // The removal has kept a copy with the deleted volumes, and the next release may need the name.
            "secretsmanager:DeleteSecret" => {
                let name = SecretName::new(self.input["SecretId"].as_str().unwrap_or_default());
                api.command(Command::DeleteSecret { name, due: None }).await
            }
            action => {
                // The deletion has one audit entry, which lists the changes of all its calls.
                let client = LocalClient::new(api.clone());
                client.call_json(action, &self.input).await.map(drop)
            }
        }
    }
}
