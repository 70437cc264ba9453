//! Asks agents what their hosts and containers use.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::id::ContainerInstanceId;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::{AgentInstruction, ReportUsageRequest, SampleUsage};
use roadstead_proto::console::{InstanceUsage, VolumeCopy};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::id;
use crate::leader::Reign;

/// A host that is too busy to say so in this time is left out.
const DEADLINE: Duration = Duration::from_secs(3);

/// Who waits for the answer of an agent, by the request's id. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct UsageRelay {
    waiting: Arc<Mutex<BTreeMap<String, oneshot::Sender<InstanceUsage>>>>,
}

impl UsageRelay {
    /// Returns what an instance uses now, or why that is not known.
    pub(crate) async fn ask(
        &self,
        reign: &Reign,
        instance: &ContainerInstanceId,
    ) -> Result<InstanceUsage, &'static str> {
        self.sample(reign, instance, false).await
    }

    /// Returns the copies of shared volumes on an instance's disk, or why they are not known.
    pub(crate) async fn volume_copies(
        &self,
        reign: &Reign,
        instance: &ContainerInstanceId,
    ) -> Result<Vec<VolumeCopy>, &'static str> {
        Ok(self.sample(reign, instance, true).await?.volume_copies)
    }

    async fn sample(
        &self,
        reign: &Reign,
        instance: &ContainerInstanceId,
        volume_copies: bool,
    ) -> Result<InstanceUsage, &'static str> {
        let agent = reign.presence.agent(instance);
        let agent = agent.ok_or("its agent is not connected")?;
        let request_id = id::hex32();
        let (answer, answered) = oneshot::channel();
        self.waiting.lock().insert(request_id.clone(), answer);
        let sample = Instruction::SampleUsage(SampleUsage {
            request_id: request_id.clone(),
            volume_copies,
        });
        let asked = async {
            let instruction = Some(sample);
            agent.send(AgentInstruction { instruction }).await.ok()?;
            // The session may end meanwhile.
            drop(agent);
            answered.await.ok()
        };
        let usage = timeout(DEADLINE, asked).await;
        self.waiting.lock().remove(&request_id);
        let usage = usage.ok().flatten();
        usage.ok_or("its agent did not answer in time, or is older than this server")
    }

    /// An agent answers. Nobody may wait any more.
    pub(crate) fn reported(&self, report: ReportUsageRequest) {
        if let Some(waiting) = self.waiting.lock().remove(&report.request_id) {
            drop(waiting.send(report.usage.unwrap_or_default()));
        }
    }
}
