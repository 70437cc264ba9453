//! Fetches host and container resource usage from agents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roadstead_core::ClusterState;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::volume::DeletedVolume;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::{AgentInstruction, ReportUsageRequest, SampleUsage};
use roadstead_proto::console::{InstanceUsage, VolumeCopy};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::id;
use crate::leader::LeaderTerm;

/// A host that does not respond within this time is omitted.
const DEADLINE: Duration = Duration::from_secs(3);

/// Measuring the copies reads every directory in them.
const MEASURING_INTERVAL: Duration = Duration::from_mins(5);

#[derive(Debug, Clone)]
struct MeasuredCopies {
    at: Instant,
    copies: Option<Vec<VolumeCopy>>,
}

/// Pending usage requests to agents, by request id. Clones share state.
#[derive(Debug, Clone, Default)]
pub(crate) struct UsageRelay {
    waiting: Arc<Mutex<BTreeMap<String, oneshot::Sender<InstanceUsage>>>>,
    measured: Arc<Mutex<BTreeMap<ContainerInstanceId, MeasuredCopies>>>,
}

impl UsageRelay {
    /// Returns an instance's current resource usage, or the reason it is unavailable.
    pub(crate) async fn ask(
        &self,
        leader_term: &LeaderTerm,
        instance: &ContainerInstanceId,
    ) -> Result<InstanceUsage, &'static str> {
        self.sample(leader_term, instance, false).await
    }

    /// Returns the copies of shared volumes on an instance's disk, or why they are not known.
    pub(crate) async fn volume_copies(
        &self,
        leader_term: &LeaderTerm,
        instance: &ContainerInstanceId,
    ) -> Result<Vec<VolumeCopy>, &'static str> {
        Ok(self
            .sample(leader_term, instance, true)
            .await?
            .volume_copies)
    }

    /// Returns the size of the deleted volumes on an instance, or `None` if its agent does not answer.
    pub(crate) async fn deleted_bytes(
        &self,
        leader_term: &LeaderTerm,
        state: &ClusterState,
        instance: &ContainerInstanceId,
    ) -> Option<u64> {
        let recent = {
            let mut measured = self.measured.lock();
            measured.retain(|_, copies| copies.at.elapsed() < MEASURING_INTERVAL);
            measured.get(instance).cloned()
        };
        let copies = if let Some(recent) = recent {
            recent.copies
        } else {
            let copies = self.volume_copies(leader_term, instance).await.ok();
            let measured = MeasuredCopies {
                at: Instant::now(),
                copies: copies.clone(),
            };
            self.measured.lock().insert(instance.clone(), measured);
            copies
        }?;
        let deleted = state.deleted_volumes().flat_map(DeletedVolume::all_files);
        let sizes = deleted
            .filter(|files| files.container_instance == *instance)
            .filter_map(|files| {
                let generation = files.generation.to_string();
                copies
                    .iter()
                    .find(|copy| copy.name() == files.name && copy.copy() == generation)
            });
        Some(sizes.map(|copy| copy.size_bytes().unsigned_abs()).sum()).filter(|bytes| *bytes > 0)
    }

    async fn sample(
        &self,
        leader_term: &LeaderTerm,
        instance: &ContainerInstanceId,
        volume_copies: bool,
    ) -> Result<InstanceUsage, &'static str> {
        let agent = leader_term.presence.agent(instance);
        let agent = agent.ok_or("its agent is not connected")?;
        let request_id = id::hex32();
        let (answer, answered) = oneshot::channel();
        self.waiting.lock().insert(request_id.clone(), answer);
        let sample = Instruction::SampleUsage(SampleUsage {
            request_id: request_id.clone(),
            volume_copies,
        });
        let exchange = async {
            let instruction = Some(sample);
            agent.send(AgentInstruction { instruction }).await.ok()?;
            // The session may end meanwhile.
            drop(agent);
            answered.await.ok()
        };
        let usage = timeout(DEADLINE, exchange).await;
        self.waiting.lock().remove(&request_id);
        let usage = usage.ok().flatten();
        usage.ok_or("its agent did not answer in time, or is older than this server")
    }

    /// Delivers an agent's response, unless the request has already timed out.
    pub(crate) fn reported(&self, report: ReportUsageRequest) {
        if let Some(waiting) = self.waiting.lock().remove(&report.request_id) {
            drop(waiting.send(report.usage.unwrap_or_default()));
        }
    }
}
