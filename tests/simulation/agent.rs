//! A simulated agent process. As in the real agent, one task reconciles the desired state and another maintains the
//! session.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::state::volume::CAPABILITY;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::agent_message::Message;
use roadstead_proto::agent::{AgentMessage, Heartbeat, KnownTasks, Register};
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::host::{sleep_until_some, volumes};
use crate::log::server_at;
use crate::network::KEEPALIVE;
use crate::random::Random;
use crate::server;
use crate::user::CLUSTER;
use crate::world::{SERVERS, World};

const HEARTBEAT: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Starts a host's agent unless it is already running.
pub(crate) fn start(world: &Arc<World>, number: usize) {
    let host = &world.hosts[number];
    if host.has_agent() {
        return;
    }
    host.machine().agent_begins(world);
    world.note(format_args!("the agent of host {number} starts"));
    let own = Arc::clone(world);
    let process = tokio::spawn(async move {
        let _volumes = own
            .plan
            .volume
            .map(|_| AbortOnDropHandle::new(tokio::spawn(volumes::run(Arc::clone(&own), number))));
        tokio::join!(work(&own, number), converse(&own, number));
    });
    host.keep_agent(AbortOnDropHandle::new(process));
}

async fn work(world: &Arc<World>, number: usize) {
    let host = &world.hosts[number];
    let mut last_report = None;
    loop {
        let (next, report) = {
            let mut machine = host.machine();
            (machine.step(world), machine.report())
        };
        // A passing health check is the only report change caused by time alone.
        let unsettled = report
            .tasks
            .iter()
            .any(|task| task.health_status == "UNKNOWN" && task.last_status == "RUNNING");
        if last_report.as_ref() != Some(&report) {
            last_report = Some(report);
            host.news.notify_one();
        }
        tokio::select! {
            biased;
            () = host.wake_up.notified() => {}
            () = sleep_until_some(next) => {}
            () = sleep(HEARTBEAT), if unsettled => {}
        }
    }
}

async fn converse(world: &Arc<World>, number: usize) {
    let mut random = Random::new(world.seed, &format!("agent {number} {:?}", world.elapsed()));
    let mut server = random.index(SERVERS);
    let mut pause = Duration::from_millis(100);
    loop {
        let (ended, heard) = session(world, number, server).await;
        if heard {
            pause = Duration::from_millis(100);
        }
        let leader = roadstead_client::leader_of(&ended)
            .as_ref()
            .and_then(server_at);
        server = leader.unwrap_or((server + 1) % SERVERS);
        sleep(pause.mul_f64(0.5) + random.milliseconds(0, 50)).await;
        pause = if leader.is_some() {
            Duration::from_millis(100)
        } else {
            (pause * 2).min(MAX_PAUSE)
        };
    }
}

/// Runs one session. Returns why it ended and whether any message was received.
async fn session(world: &Arc<World>, number: usize, server: usize) -> (Status, bool) {
    let host = &world.hosts[number];
    let (send, messages) = mpsc::channel(8);
    let say = async |message| {
        let message = AgentMessage {
            message: Some(message),
        };
        let send_result = timeout(KEEPALIVE, send.send(message)).await;
        matches!(send_result, Ok(Ok(())))
    };
    let closed = || Status::unavailable("the session is closed");
    say(Message::Register(register(world, number))).await;
    let opened = server::agent_session(world, number, server, ReceiverStream::new(messages)).await;
    let mut instructions = match opened {
        Ok(instructions) => instructions,
        Err(refusal) => return (refusal, false),
    };
    host.news.notify_one();
    let mut heard = false;
    let opening = sleep(KEEPALIVE);
    tokio::pin!(opening);
    let mut heartbeat = interval(HEARTBEAT);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            received = instructions.next() => {
                let instruction = match received {
                    Some(Ok(instruction)) => instruction,
                    Some(Err(status)) => return (status, heard),
                    None => return (closed(), heard),
                };
                heard = true;
                if let Some(Instruction::Desired(set)) = instruction.instruction {
                    if !host.machine().accept(world, set) {
                        return (closed(), heard);
                    }
                    host.wake_up.notify_one();
                }
            }
            () = host.news.notified() => {
                let report = host.machine().report();
                if !say(Message::Report(report)).await {
                    return (closed(), heard);
                }
            }
            _ = heartbeat.tick() => {
                if !say(Message::Heartbeat(Heartbeat::default())).await {
                    return (closed(), heard);
                }
                let reports = host.machine().volumes.reports();
                if !reports.jobs.is_empty() && !say(Message::VolumeJobs(reports)).await {
                    return (closed(), heard);
                }
            }
            () = &mut opening, if !heard => return (closed(), heard),
        }
    }
}

/// Registers once as a copy of a host that has another address. The copy shares the original's links.
pub(crate) async fn register_clone(world: &Arc<World>, number: usize, server: usize) {
    let clone = Register {
        address: format!("192.0.2.{number}"),
        ..register(world, number)
    };
    let message = Some(Message::Register(clone));
    let messages = tokio_stream::iter([AgentMessage { message }]).chain(tokio_stream::pending());
    if let Ok(mut instructions) = server::agent_session(world, number, server, messages).await {
        drop(timeout(KEEPALIVE, instructions.next()).await);
    }
}

fn register(world: &World, number: usize) -> Register {
    let machine = world.hosts[number].machine();
    let capabilities = [
        (CAPABILITY, "peer"),
        ("roadstead.capability.advanced-parameters", ""),
    ];
    Register {
        attributes: capabilities
            .into_iter()
            .filter(|_| world.plan.volume.is_some())
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
        cluster: CLUSTER.to_owned(),
        container_instance_id: machine.id.clone(),
        agent_version: "simulated".to_owned(),
        host_name: format!("host-{number}"),
        address: machine.address.clone(),
        cpu_units: machine.cpu_units,
        memory_mib: machine.memory_mib,
        volume_copies: machine.volumes.roles(),
        known_tasks: Some(KnownTasks::from_tasks(&machine.last_set)),
        takes_fixed_names: true,
        ..Register::default()
    }
}
