//! Probes one address of a zone. Each name server probes independently, so failover needs no control plane.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use reqwest::Url;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use tracing::info;

use crate::health::{Health, HealthCheck, ProbeKind, State};
use crate::probe::{connector, probe};
use crate::protocol::Transport;

#[derive(Debug)]
pub(super) struct Check {
    health: watch::Receiver<Health>,
    _prober: AbortOnDropHandle<()>,
}

impl Check {
    /// Probes `url` at `address` until dropped.
    pub(super) fn start(address: IpAddr, url: &Url) -> Self {
        let address = SocketAddr::new(address, url.port_or_known_default().unwrap_or_default());
        let (question, transport) = match url.scheme() {
            "http" => (ProbeKind::Http1, Transport::Plain),
            "https" => (ProbeKind::Http1, Transport::Tls),
            _ => (ProbeKind::Connection, Transport::Plain),
        };
        let query = url.query().map(|query| format!("?{query}"));
        let check = HealthCheck {
            question,
            port: None,
            transport,
            path: format!("{}{}", url.path(), query.unwrap_or_default()),
            host: url.host_str().map(str::to_owned),
            interval: Duration::from_secs(2),
            timeout: Duration::from_secs(2),
            healthy_threshold: 2,
            unhealthy_threshold: 2,
            success_codes: vec![200..=399],
            suspect: false,
        };
        let (verdicts, health) = watch::channel(Health::new());
        let prober = tokio::spawn(keep_probing(address, check, verdicts));
        Self {
            health,
            _prober: AbortOnDropHandle::new(prober),
        }
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.health.borrow().state() == State::Healthy
    }

    pub(super) fn last_probe(&self) -> Option<String> {
        Some(self.health.borrow().last()?.to_string())
    }
}

async fn keep_probing(address: SocketAddr, check: HealthCheck, health: watch::Sender<Health>) {
    let connector = connector(&check);
    loop {
        let outcome = probe(address, None, &check, connector.as_ref()).await;
        let after = health.borrow().after(outcome, Instant::now(), &check);
        let state = after.state();
        if health.send_replace(after).state() != state {
            info!(%address, host = check.host, ?state, %outcome, "the health of an address has changed");
        }
        tokio::time::sleep(check.interval).await;
    }
}
