//! Counts the HTTP/1 responses of tasks during their deployment, where no load balancer reads them. See docs/design/0044.
//!
//! A packet socket in the task's namespace has a filter that matches status lines. The agent reads only the socket's packet count, and
//! never a packet.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::socket::getsockopt;
use nix::{getsockopt_impl, libc, sockopt_impl};
use roadstead_client::proto::agent::ObservedTraffic;
use roadstead_client::proto::lb::TrialCounts;
use socket2::{Domain, SockFilter, Socket, Type};
use tokio::time::timeout;
use tracing::debug;

use crate::network::{Network, namespace};
use crate::task::{ContainerId, TaskId};

const READ_INTERVAL: Duration = Duration::from_millis(250);
const ETH_P_ALL: u16 = 3;

sockopt_impl!(
    /// The packets that matched and that were dropped, since the last call. The first count includes the second.
    #[allow(unreachable_pub, reason = "the macro chooses the visibility")]
    PacketStatistics,
    GetOnly,
    libc::SOL_PACKET,
    libc::PACKET_STATISTICS,
    [u32; 2]
);

/// Counts the responses of the tasks that the views name, and adds the totals to the network report.
pub(super) async fn run(network: Arc<Network>) {
    let (mut views, mut counters) = (network.views.wanted(), Counters::default());
    loop {
        let observed = views
            .borrow_and_update()
            .as_ref()
            .map_or_else(Vec::new, |view| view.observed.clone());
        if observed.is_empty() && counters.tasks.is_empty() {
            drop(views.changed().await);
            continue;
        }

        // Opening and closing a packet socket both block.
        let network = Arc::clone(&network);
        let updated = roadstead_client::spawn_blocking(move || {
            counters.update(&observed, &network);
            network
                .views
                .report(|report| report.responses.clone_from(&counters.totals));
            counters
        });
        let Ok(updated) = updated.await else { return };
        counters = updated;
        drop(timeout(READ_INTERVAL, views.changed()).await);
    }
}

#[derive(Debug, Default)]
struct Counters {
    /// The sockets for all responses and for 5xx responses, or `None` if they could not be opened.
    tasks: BTreeMap<String, Option<[Socket; 2]>>,
    totals: BTreeMap<String, TrialCounts>,
}

impl Counters {
    fn update(&mut self, observed: &[ObservedTraffic], network: &Network) {
        let mut before = std::mem::take(self);
        for ObservedTraffic {
            task_id,
            deployment,
            is_control,
        } in observed
        {
            let sockets = before.tasks.remove(task_id).unwrap_or_else(|| {
                let opened = open(&network.path(&ContainerId::new(&TaskId::parse(task_id)?, 0)));
                opened
                    .inspect_err(
                        |error| debug!(task = task_id, %error, "cannot count a task's responses"),
                    )
                    .ok()
            });
            let [responses, errors] = sockets
                .as_ref()
                .map_or([0; 2], |sockets| sockets.each_ref().map(take_count));
            self.tasks.insert(task_id.clone(), sockets);

            self.totals.extend(before.totals.remove_entry(deployment));
            let totals = self.totals.entry(deployment.clone()).or_default();
            let (all, failed) = if *is_control {
                (&mut totals.control_requests, &mut totals.control_errors)
            } else {
                (&mut totals.requests, &mut totals.errors)
            };
            *all += responses.max(errors);
            *failed += errors;
        }
    }
}

fn take_count(socket: &Socket) -> u64 {
    getsockopt(socket, PacketStatistics).map_or(0, |[packets, _]| packets.into())
}

fn open(path: &Path) -> io::Result<[Socket; 2]> {
    namespace::open_in(path, || {
        Ok([counting_socket(None)?, counting_socket(Some(b'5'))?])
    })
}

fn counting_socket(status_class: Option<u8>) -> io::Result<Socket> {
    let socket = Socket::new(
        Domain::PACKET,
        Type::DGRAM,
        Some(i32::from(ETH_P_ALL.to_be()).into()),
    )?;
    socket.attach_filter(&filter(status_class))?;
    // Once the buffer is full, the kernel only counts.
    socket.set_recv_buffer_size(0)?;
    // Packets may have arrived before the filter.
    take_count(&socket);
    Ok(socket)
}

/// Returns a classic BPF program that matches outgoing TCP segments that start with an HTTP/1 status line.
fn filter(status_class: Option<u8>) -> Vec<SockFilter> {
    const LOAD_WORD: u16 = 0x20;
    const LOAD_BYTE: u16 = 0x30;
    const LOAD_WORD_AT_X: u16 = 0x40;
    const LOAD_HALF_AT_X: u16 = 0x48;
    const LOAD_BYTE_AT_X: u16 = 0x50;
    const X_IS_IP_HEADER_LENGTH: u16 = 0xb1;
    const AND: u16 = 0x54;
    const SHIFT_RIGHT: u16 = 0x74;
    const ADD_X: u16 = 0x0c;
    const COPY_TO_X: u16 = 0x07;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    /// Loads from here read the packet's metadata.
    const METADATA: u32 = 0xffff_f000;

    let step = |code, operand| SockFilter::new(code, 0, 0, operand);
    let require = |load, offset, value| {
        [
            step(load, offset),
            SockFilter::new(JUMP_IF_EQUAL, 1, 0, value),
            step(RETURN, 0),
        ]
    };
    let mut program = Vec::new();

    // Outgoing, on Ethernet and so not on the loopback interface of health checks, IPv4 and TCP.
    program.extend(require(LOAD_WORD, METADATA + 4, 4));
    program.extend(require(LOAD_WORD, METADATA + 28, 1));
    program.extend(require(LOAD_WORD, METADATA, 0x0800));
    program.extend(require(LOAD_BYTE, 9, 6));

    // Skip the IP and TCP headers.
    program.extend([
        step(X_IS_IP_HEADER_LENGTH, 0),
        step(LOAD_BYTE_AT_X, 12),
        step(AND, 0xf0),
        step(SHIFT_RIGHT, 2),
        step(ADD_X, 0),
        step(COPY_TO_X, 0),
    ]);

    program.extend(require(LOAD_WORD_AT_X, 0, u32::from_be_bytes(*b"HTTP")));
    program.extend(require(
        LOAD_HALF_AT_X,
        4,
        u16::from_be_bytes(*b"/1").into(),
    ));
    if let Some(class) = status_class {
        program.extend(require(LOAD_BYTE_AT_X, 9, class.into()));
    }
    program.push(step(RETURN, 1));
    program
}
