//! Chooses where a host downloads a blob. The first host gets it from the servers. Each host passes it on to one other
//! while it arrives, so the hosts form a chain in which every link runs at its full speed.
//!
//! This state is in one server's memory. Losing it in a failover only means that the servers send a blob again.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::state::registry::Digest;
use tokio::time::{Instant, sleep};

const PEER_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a host waits for a peer, plus one second per 4 MiB.
const PEER_WAIT_TIMEOUT: Duration = Duration::from_secs(15);
/// A host falls back to the servers after this many peers have failed.
const MAX_FAILURES: usize = 2;

/// A source has one reader for each clone of its token.
pub(super) type Token = Arc<()>;

/// The sources of each blob, and their active readers.
#[derive(Debug, Default)]
pub(super) struct Sources(Mutex<BTreeMap<Digest, Holders>>);

#[derive(Debug, Default)]
struct Holders {
    servers: Token,
    hosts: BTreeMap<SocketAddr, (Host, Token)>,
}

/// A host that asks for a blob, or has it.
#[derive(Debug, Clone)]
pub(super) struct Host {
    pub(super) id: String,
    pub(super) zone: Option<String>,
}

impl Sources {
    pub(super) fn offer(&self, digest: Digest, host: Host, at: SocketAddr) {
        self.0
            .lock()
            .entry(digest)
            .or_default()
            .hosts
            .entry(at)
            .or_insert((host, Token::default()));
    }

    pub(super) fn retain(&self, exists: impl Fn(&Digest) -> bool) {
        self.0.lock().retain(|digest, _| exists(digest));
    }

    /// Waits for an available peer. `None` means to download from the servers.
    pub(super) async fn take(
        &self,
        digest: &Digest,
        size: u64,
        asker: &Host,
        failed: &[SocketAddr],
    ) -> (Option<SocketAddr>, Token) {
        let until = Instant::now() + PEER_WAIT_TIMEOUT + Duration::from_secs(size >> 22);
        loop {
            if let Some(source) = self.0.lock().entry(digest.clone()).or_default().choose(
                asker,
                failed,
                Instant::now() < until,
            ) {
                return source;
            }
            sleep(PEER_POLL_INTERVAL).await;
        }
    }
}

impl Holders {
    /// Returns `None` if the caller should wait.
    fn choose(
        &mut self,
        asker: &Host,
        failed: &[SocketAddr],
        may_wait: bool,
    ) -> Option<(Option<SocketAddr>, Token)> {
        self.hosts.retain(|at, _| !failed.contains(at));
        let is_busy = |token: &Token| Arc::strong_count(token) > 1;
        let mut others = self
            .hosts
            .iter()
            .filter(|(_, (host, _))| host.id != asker.id);
        if failed.len() < MAX_FAILURES {
            let free = others.clone().filter(|(_, (_, token))| !is_busy(token));
            if let Some((at, (_, token))) =
                free.min_by_key(|(_, (host, _))| host.zone != asker.zone)
            {
                return Some((Some(*at), Arc::clone(token)));
            }
            if may_wait && (others.next().is_some() || is_busy(&self.servers)) {
                return None;
            }
        }
        Some((None, Arc::clone(&self.servers)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(id: &str, zone: &str) -> Host {
        Host {
            id: id.to_owned(),
            zone: Some(zone.to_owned()),
        }
    }

    #[test]
    fn the_servers_give_a_blob_to_one_host_and_to_the_next_if_that_one_gives_up() {
        let mut holders = Holders::default();
        let first = holders.choose(&host("a", "1"), &[], true).unwrap();
        assert_eq!(holders.choose(&host("b", "1"), &[], true), None);
        assert_eq!(holders.choose(&host("b", "1"), &[], false).unwrap().0, None);
        drop(first);
        assert_eq!(holders.choose(&host("b", "1"), &[], true).unwrap().0, None);
    }

    #[test]
    fn neighbours_of_the_same_zone_come_first_and_have_one_reader_each() {
        let [far, near] = [1, 2].map(|port| SocketAddr::from(([10, 0, 0, 1], port)));
        let hosts = [
            (far, (host("a", "1"), Token::default())),
            (near, (host("b", "2"), Token::default())),
        ];
        let mut holders = Holders {
            hosts: hosts.into(),
            ..Holders::default()
        };
        let taken: Vec<_> = (0..9)
            .map_while(|_| holders.choose(&host("c", "2"), &[], true))
            .collect();
        assert_eq!(
            taken.iter().map(|(at, _)| at.unwrap()).collect::<Vec<_>>(),
            [near, far]
        );
        assert_eq!(
            holders
                .choose(&host("c", "2"), &[near, far], true)
                .unwrap()
                .0,
            None
        );
    }
}
