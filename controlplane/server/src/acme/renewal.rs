//! Moves each renewal into the window that the CA suggests (RFC 9773), for example before it revokes the certificate.
//!
//! Only the leader's memory holds the time of the next check, so a check that changes nothing writes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use instant_acme::{CertificateIdentifier, SuggestedWindow};
use parking_lot::Mutex;
use roadstead_core::state::document::DueTimes;
use roadstead_core::state::document::acme::{Account, Order};
use roadstead_core::{ClusterState, Timestamp};
use rustls::pki_types::CertificateDer;
use sha2::{Digest as _, Sha256};
use tracing::{debug, info, warn};

use super::client::RetryAfter;
use super::{Failure, api_failure, connect};
use crate::clock;
use crate::jobs::{Job, Step};
use crate::sealing::Sealing;
use crate::store::{Store, document};

const TICK: Duration = Duration::from_secs(5);
const DEFAULT_INTERVAL: Duration = Duration::from_hours(6);
/// The limits of the CA's `Retry-After` (4.3.2).
const MIN_INTERVAL: Duration = Duration::from_mins(1);
const MAX_INTERVAL: Duration = Duration::from_hours(24);
/// Spreads a new leader's checks over time.
const MAX_CHECKS_PER_STEP: usize = 20;

/// The time of the next check, by certificate.
type NextChecks = Mutex<BTreeMap<String, Timestamp>>;

pub(crate) fn job<'a>(store: &'a Store, sealing: &'a Sealing) -> Job<'a> {
    let next_checks = Arc::new(NextChecks::default());
    let mut issued = DueTimes::default();
    let job = Job::new("certificate renewal information", TICK, move |state| {
        let now = clock::now();
        let mut names = issued.due(state, now, |order: Order| {
            order.awaits_acme_renewal().then_some(Timestamp(i64::MIN))
        });

        let mut pending = next_checks.lock();
        pending.retain(|_, next| now.awaits(*next, MAX_INTERVAL));
        names.retain(|name| !pending.contains_key(name));
        names.truncate(MAX_CHECKS_PER_STEP);
        if names.is_empty() {
            return Vec::new();
        }

        let next_checks = Arc::clone(&next_checks);
        let work = async move {
            check_all(store, sealing, &names, &next_checks).await;
            Ok(())
        };
        vec![Step::new(String::new(), Box::pin(work))]
    });
    Job {
        stuck_after: Duration::from_hours(1),
        ..job
    }
}

/// A failure is harmless, because the order keeps its renewal time.
async fn check_all(store: &Store, sealing: &Sealing, names: &[String], next_checks: &NextChecks) {
    let retry_after = RetryAfter::default();
    let connection = async {
        let account = Account::from_state(&store.newest())?;
        connect(sealing, &account, &retry_after).await
    };
    let connection = Box::pin(connection).await.inspect_err(|error| {
        warn!(%error, "cannot read the certificate authority's renewal information");
    });

    for name in names {
        if let Ok((_, session)) = &connection
            && let Err(error) = Box::pin(check(store, session, name)).await
        {
            debug!(certificate = name, %error, "no renewal information");
        }
        let interval = retry_after.remaining().unwrap_or(DEFAULT_INTERVAL);
        let next = clock::now().after(interval.clamp(MIN_INTERVAL, MAX_INTERVAL));
        next_checks.lock().insert(name.clone(), next);
    }
}

async fn check(store: &Store, session: &instant_acme::Account, name: &str) -> Result<(), Failure> {
    let state = store.newest();
    let order: Order = document::find(&state, name)?.ok_or("the order was deleted")?;
    let certificate = state.certificate(&order.certificate)?;
    let id = certificate_id(&state, &order).ok_or("the certificate names no issuer key")?;
    let (information, _) = session.renewal_info(&id).await?;

    // Whatever the CA suggests, leave time to repeat a failed attempt.
    let lifetime = certificate.not_after.since(certificate.not_before);
    let due = suggested_time(&information.suggested_window, &id.to_string())?;
    let due = due.min(certificate.not_after.before(lifetime / 6));
    if due == order.due || order.due <= clock::now() {
        return Ok(());
    }

    // A renewal may have started or failed since `state`.
    let changed = document::change(store, name, |_, stored: Option<Order>| {
        Ok(stored.map(|stored| match stored.due == order.due {
            true => Order { due, ..stored },
            false => stored,
        }))
    });
    changed.await.map_err(api_failure)?;
    info!(
        certificate = name,
        explanation = information.explanation_url.as_deref(),
        "the certificate authority has set the renewal time"
    );
    Ok(())
}

/// Picks a time in the suggested window. It depends only on the certificate, so each check of one window agrees.
fn suggested_time(window: &SuggestedWindow, id: &str) -> Result<Timestamp, Failure> {
    let start = Timestamp(window.start.unix_timestamp() * 1000);
    let end = Timestamp(window.end.unix_timestamp() * 1000);
    if end <= start {
        return Err("the suggested window is empty".into());
    }

    let hash = Sha256::digest(id);
    let share = u32::from(u16::from_be_bytes([hash[0], hash[1]]));
    Ok(start.after(end.since(start) / (1 << 16) * share))
}

/// Returns the ID under which the CA knows an order's current certificate (4.1).
pub(super) fn certificate_id(
    state: &ClusterState,
    order: &Order,
) -> Option<CertificateIdentifier<'static>> {
    if !order.issued || order.cluster_authority().is_some() {
        return None;
    }
    let leaf = pem::parse(&state.certificate(&order.certificate).ok()?.chain).ok()?;
    let leaf = CertificateDer::from(leaf.into_contents());
    CertificateIdentifier::try_from(&leaf).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn certificates_are_spread_over_the_window() {
        let window = |start: &str, end: &str| -> SuggestedWindow {
            serde_json::from_value(json!({"start": start, "end": end})).unwrap()
        };
        let hour = window("1970-01-01T02:00:00+01:00", "1970-01-01T02:00:00.000Z");
        let mut times =
            Vec::from_iter((0..100).map(|id| suggested_time(&hour, &id.to_string()).unwrap().0));
        times.sort_unstable();
        assert!((3_600_000..3_900_000).contains(&times[0]), "{times:?}");
        assert!((6_900_000..7_200_000).contains(&times[99]), "{times:?}");

        let reversed = window("1970-01-02T00:00:00Z", "1970-01-01T00:00:00Z");
        assert!(suggested_time(&reversed, "id").is_err());
    }
}
