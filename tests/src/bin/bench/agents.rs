//! Simulated agents. Each has its own session, sends heartbeats, immediately reports its assigned tasks as RUNNING, and
//! looks for the leader when its session ends.

use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use roadstead_client::proto::agent::agent_instruction::Instruction;
use roadstead_client::proto::agent::agent_message::Message;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{
    AgentMessage, DesiredTask, DesiredTasks, Heartbeat, KnownTasks, NetworkReport, NetworkView,
    ObservedTask, ReceivedProbe, Register, ReportUsageRequest, TaskReport, Transport,
};
use roadstead_client::{Backoff, Endpoint};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

/// The number of sessions that share one connection to a server.
const SESSIONS_PER_CHANNEL: usize = 50;
const HEARTBEAT: Duration = Duration::from_millis(500);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);
const DEADLINE: Duration = Duration::from_secs(600);
/// The sample service's memory reservation.
const MEMORY_MIB: u32 = 32;
/// With this attribute of real agents, the server signs an address for each container.
const TASK_ENDPOINT_CAPABILITY: &str = "roadstead.capability.task-endpoint";

/// Totals across all agents.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    /// Agents that have received their tasks in the current session.
    pub(crate) connected: usize,
    /// Sessions that ended after they were connected.
    pub(crate) ended: usize,
    pub(crate) tasks: usize,
    /// Tasks that were stopped or removed from an agent's desired set.
    pub(crate) gone: usize,
    /// The working links and the addresses of tasks in all views of the task network.
    pub(crate) links: usize,
    pub(crate) addresses: usize,
}

/// Dropping this stops the agents.
pub(crate) struct Agents {
    _sessions: JoinSet<()>,
    counts: watch::Receiver<Counts>,
}

impl Agents {
    /// Connects `agents` agents, each with capacity for `room` tasks, to the servers at `sockets`.
    pub(crate) async fn connect(
        sockets: &[PathBuf],
        agents: usize,
        room: u32,
    ) -> anyhow::Result<Self> {
        Self::start(sockets, agents, |agent| register(agent, room)).await
    }

    /// Connects agents that take part in the task network.
    pub(crate) async fn join_network(sockets: &[PathBuf], agents: usize) -> anyhow::Result<Self> {
        Self::start(sockets, agents, |agent| {
            let mut register = register(agent, 100);
            register.address = format!("172.16.{}.{}", agent / 250, agent % 250 + 1);
            register.network = Some(NetworkReport {
                mtu: 1500,
                ..NetworkReport::default()
            });
            register
                .attributes
                .insert("ecs.capability.task-eni".to_owned(), String::new());
            register
        })
        .await
    }

    async fn start(
        sockets: &[PathBuf],
        agents: usize,
        register: impl Fn(usize) -> Register,
    ) -> anyhow::Result<Self> {
        let (counting, counts) = watch::channel(Counts::default());
        let (mut sessions, mut servers) = (JoinSet::new(), Vec::new());
        for agent in 0..agents {
            if agent % SESSIONS_PER_CHANNEL == 0 {
                let channel =
                    |socket: &PathBuf| Endpoint::Unix(socket.clone()).connect_lazily(None);
                servers = sockets.iter().map(channel).collect::<Result<_, _>>()?;
            }
            let agent = Agent {
                register: register(agent),
                links: 0,
                addresses: 0,
                counts: counting.clone(),
                is_connected: false,
                tasks: Vec::new(),
            };
            sessions.spawn(agent.run(servers.clone()));
        }
        let mut all = Self {
            _sessions: sessions,
            counts,
        };
        all.until("the agents", |counts| counts.connected == agents)
            .await?;
        Ok(all)
    }

    pub(crate) fn counts(&self) -> Counts {
        *self.counts.borrow()
    }

    pub(crate) async fn until(
        &mut self,
        what: &str,
        condition: impl FnMut(&Counts) -> bool,
    ) -> anyhow::Result<()> {
        let met = timeout(DEADLINE, self.counts.wait_for(condition)).await;
        let met = met.map(|counts| counts.map(drop));
        Ok(met.with_context(|| format!("gave up on {what}: {:?}", self.counts()))??)
    }
}

struct Agent {
    register: Register,
    counts: watch::Sender<Counts>,
    is_connected: bool,
    tasks: Vec<String>,
    links: usize,
    addresses: usize,
}

impl Agent {
    async fn run(mut self, servers: Vec<Channel>) {
        let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        loop {
            for server in &servers {
                // Followers reject the session, so ignore the error. Lost sessions appear in the counts.
                drop(self.session(server.clone()).await);
                if std::mem::take(&mut self.is_connected) {
                    backoff.reset();
                    self.counts.send_modify(|counts| {
                        counts.connected -= 1;
                        counts.ended += 1;
                    });
                    break;
                }
            }
            sleep(backoff.pause()).await;
        }
    }

    async fn session(&mut self, channel: Channel) -> anyhow::Result<()> {
        let (sender, outgoing) = mpsc::channel(16);
        let say = |message| {
            sender.send(AgentMessage {
                message: Some(message),
            })
        };
        let task_ids = self.tasks.clone();
        self.register.known_tasks = Some(KnownTasks { task_ids });
        say(Message::Register(self.register.clone())).await?;
        let mut client = AgentSessionClient::new(channel);
        let opened = client.session(ReceiverStream::new(outgoing)).await?;
        let mut instructions = opened.into_inner();
        let mut heartbeat = interval(HEARTBEAT);
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let instruction = tokio::select! {
                _ = heartbeat.tick() => {
                    say(Message::Heartbeat(Heartbeat::default())).await?;
                    continue;
                }
                instruction = instructions.message() => instruction?.context("the session has ended")?,
            };
            match instruction.instruction {
                Some(Instruction::Desired(desired)) => {
                    if let Some(report) = self.take(desired) {
                        say(Message::Report(report)).await?;
                    }
                }
                Some(Instruction::SampleUsage(request)) => {
                    let request = ReportUsageRequest {
                        request_id: request.request_id,
                        usage: Some(crate::metrics::usage(&self.tasks)?),
                    };
                    client.report_usage(request).await?;
                }
                Some(Instruction::Network(view)) => {
                    self.apply(&view);
                    let network = self.register.network.clone();
                    say(Message::Heartbeat(Heartbeat {
                        network,
                        ..Heartbeat::default()
                    }))
                    .await?;
                }
                _ => {}
            }
        }
    }

    fn apply(&mut self, view: &NetworkView) {
        let (report, mut links) = (self.register.network.get_or_insert_default(), self.links);
        report.issued_at = view.issued_at;
        if !view.keeps_peers {
            let probed = view.peers.iter().filter(|peer| !peer.unprobed);
            report.probes = Vec::from_iter(probed.map(|peer| ReceivedProbe {
                container_instance_id: peer.container_instance_id.clone(),
                transport: view.tunnel,
                size: 1450,
            }));
            links = view
                .peers
                .iter()
                .filter(|peer| peer.transport() != Transport::None)
                .count();
        }
        self.counts.send_modify(|counts| {
            counts.links = counts.links + links - self.links;
            counts.addresses = counts.addresses + view.tasks.len() - self.addresses;
        });
        (self.links, self.addresses) = (links, view.tasks.len());
    }

    /// Returns a full task report whenever a real agent would send one: at the start of a session and after a task
    /// changes.
    fn take(&mut self, set: DesiredTasks) -> Option<TaskReport> {
        // Only the IDs and statuses matter here, so no definitions are kept.
        let running = set.running_task_ids.into_iter().map(|task_id| DesiredTask {
            task_id,
            ..DesiredTask::default()
        });
        let desired = Vec::from_iter(set.tasks.into_iter().chain(running));
        let is_first = !std::mem::replace(&mut self.is_connected, true);
        let staying = desired
            .iter()
            .filter(|task| task.desired_status != "STOPPED");
        let staying: HashSet<_> = staying.map(|task| &task.task_id).collect();
        let gone = self.tasks.iter().filter(|id| !staying.contains(id)).count();
        self.counts.send_modify(|counts| {
            counts.gone += gone;
            counts.connected += usize::from(is_first);
            counts.tasks = counts.tasks + desired.len() - self.tasks.len();
        });
        self.tasks = desired.iter().map(|task| task.task_id.clone()).collect();
        let changes = |task: &DesiredTask| task.known_status != task.desired_status;
        (is_first || desired.iter().any(changes)).then(|| TaskReport {
            tasks: desired.into_iter().map(observe).collect(),
        })
    }
}

/// Returns a random-looking ID. Sequential IDs would share a prefix, unlike real ones.
fn scattered_id(agent: usize) -> String {
    format!(
        "{:032x}",
        (agent as u128 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
    )
}

fn register(agent: usize, tasks: u32) -> Register {
    Register {
        network: None,
        known_tasks: None,
        takes_fixed_names: true,
        volume_copies: Vec::new(),
        cluster: "default".to_owned(),
        container_instance_id: scattered_id(agent),
        agent_version: "bench".to_owned(),
        host_name: format!("host-{agent}"),
        address: "127.0.0.1".to_owned(),
        cpu_units: 4096,
        memory_mib: tasks * MEMORY_MIB,
        memory_reserve_mib: 0,
        reserved_ports: Vec::new(),
        gpu_ids: Vec::new(),
        attributes: BTreeMap::from([(TASK_ENDPOINT_CAPABILITY.to_owned(), String::new())]),
        network_namespace: String::new(),
    }
}

fn observe(task: DesiredTask) -> ObservedTask {
    let stopped = task.desired_status == "STOPPED";
    ObservedTask {
        task_id: task.task_id,
        last_status: if stopped { "STOPPED" } else { "RUNNING" }.to_owned(),
        started_at: 1,
        ..ObservedTask::default()
    }
}
