//! One exchange with the CA (RFC 8555): places an order, completes its challenges and downloads the certificate.

use std::time::Duration;

use instant_acme::{
    AuthorizationStatus, ChallengeStatus, ChallengeType, Identifier, NewOrder, OrderStatus,
    RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName};
use roadstead_core::Timestamp;
use roadstead_core::state::document::acme::{Account, Challenge, Method, Order};
use tokio::time::timeout;
use tracing::warn;

use super::client::{Client, RequestError, RetryAfter};
use super::{Failure, Orders, api_failure, connect, renewal};
use crate::leader::LeaderTerm;
use crate::store::document;

/// Timeout for challenges to reach the load balancers. A dead load balancer must not block a renewal.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(5);
/// The attempt's own timeout ends the polling before this policy does.
const POLLING: RetryPolicy = RetryPolicy::new()
    .initial_delay(Duration::from_millis(100))
    .backoff(1.3)
    .timeout(Duration::from_mins(10));
const MAX_TOKEN_LENGTH: usize = 128;
/// Placed before the CA's error message, because long messages are truncated.
const REGISTER: &str = "run `ctl certificate register` to create a new account";

impl Orders {
    /// Returns when the new certificate expires.
    pub(super) async fn obtain(
        &self,
        order: &Order,
        method: Method,
        leader_term: &LeaderTerm,
        retry_after: &RetryAfter,
    ) -> Result<Timestamp, Failure> {
        let mut placed = Box::pin(self.place(order, retry_after)).await?;
        let proof = Box::pin(self.prove(&mut placed, order, method, leader_term)).await;
        proof.map_err(|why| format!("{}: {why}", method.name()))?;

        let key = roadstead_client::crypto::generate_key()?;
        let mut parameters = CertificateParams::new(order.domains.clone())?;
        parameters.distinguished_name = DistinguishedName::new();
        let request = parameters.serialize_request(&key)?.der().to_vec();
        let chain = Box::pin(finalize(&mut placed, &request)).await?;
        self.keep(order, chain.as_bytes(), key.serialize_pem().as_bytes())
            .await
    }

    /// Places the order. Registers again first if the authority has lost the account.
    async fn place(
        &self,
        order: &Order,
        retry_after: &RetryAfter,
    ) -> Result<instant_acme::Order, Failure> {
        let state = self.store.newest();
        let account = Account::from_state(&state)?;
        let (client, session) = connect(&self.sealing, &account, retry_after).await?;
        let identifiers = Vec::from_iter(order.domains.iter().cloned().map(Identifier::Dns));

        // Naming the predecessor exempts a renewal from rate limits. This fails if the authority has no renewal information, if it
        // has not issued that certificate to this account, or if an interrupted attempt has already replaced it.
        if let Some(id) = renewal::certificate_id(&state, order) {
            let request = NewOrder::new(&identifiers).replaces(id);
            let placed = new_order(&session, &request).await;
            if matches!(placed, Ok(_) | Err(RequestError::Busy(_))) {
                return Ok(placed?);
            }
        }

        let request = NewOrder::new(&identifiers);
        let mut placed = new_order(&session, &request).await;
        if matches!(placed, Err(RequestError::UnknownAccount(_))) {
            let session = Box::pin(self.register_again(&client, &account)).await?;
            placed = new_order(&session, &request).await;
        }
        Ok(placed.map_err(order_failure)?)
    }

    async fn register_again(
        &self,
        client: &Client,
        lost: &Account,
    ) -> Result<instant_acme::Account, Failure> {
        let key = self.sealing.open(Account::NAME, &lost.key).await?;
        let session = client.register_again(key).await.map_err(|error| {
            format!("the authority has lost the account, and registering again failed; {REGISTER}: {error}")
        })?;
        let url = session.id().to_owned();
        warn!(
            account = url.as_str(),
            "the certificate authority lost the account; registered again, without a contact address"
        );
        let stored = document::change(&self.store, Account::NAME, |_, known: Option<Account>| {
            Ok(known.map(|mut known| {
                // An account that the operator has registered meanwhile has another key.
                if known.key == lost.key {
                    known.url.clone_from(&url);
                }
                known
            }))
        });
        stored.await.map_err(api_failure)?;
        Ok(session)
    }

    /// Completes the challenges for the pending authorizations of an order.
    async fn prove(
        &self,
        placed: &mut instant_acme::Order,
        order: &Order,
        method: Method,
        leader_term: &LeaderTerm,
    ) -> Result<(), Failure> {
        let challenges = challenges(placed, &order.domains, method).await?;
        let published = self.change(order, |order| Order {
            challenges: challenges.clone(),
            ..order
        });
        let revision = published.await?.routing_version;
        if timeout(PROPAGATION_TIMEOUT, in_force(leader_term, revision))
            .await
            .is_err()
        {
            warn!(
                revision,
                "not every load balancer has confirmed the challenges"
            );
        }
        Ok(validate(placed, method).await?)
    }
}

async fn new_order(
    session: &instant_acme::Account,
    request: &NewOrder<'_>,
) -> Result<instant_acme::Order, RequestError> {
    Ok(session.new_order(request).await?)
}

/// Returns the challenges that the load balancers must answer.
async fn challenges(
    placed: &mut instant_acme::Order,
    domains: &[String],
    method: Method,
) -> Result<Vec<Challenge>, RequestError> {
    let mut challenges = Vec::new();
    let mut authorizations = placed.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        let offer = authorization.challenge(challenge_type(method));
        let offer = offer.ok_or_else(|| "the authority does not offer it".to_owned())?;

        // Validate the domain and token, because both become patterns in a listener rule.
        let domain = offer.identifier().identifier.authorized(false).to_string();
        let is_ordered = domains
            .iter()
            .any(|name| name.trim_start_matches("*.") == domain);
        if !is_ordered || !is_token(&offer.token) {
            let message = "the challenge has a malformed token, or is for another name";
            return Err(message.to_owned().into());
        }
        challenges.push(Challenge {
            method,
            domain,
            token: offer.token.clone(),
            key_authorization: offer.key_authorization().as_str().to_owned(),
        });
    }
    Ok(challenges)
}

/// Asks the authority to check the challenges, and waits for its decision.
async fn validate(placed: &mut instant_acme::Order, method: Method) -> Result<(), RequestError> {
    let mut authorizations = placed.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Pending
            && let Some(mut offer) = authorization.challenge(challenge_type(method))
            && offer.status == ChallengeStatus::Pending
        {
            offer.set_ready().await?;
        }
    }
    if placed.poll_ready(&POLLING).await? == OrderStatus::Ready {
        return Ok(());
    }

    // Let's Encrypt gives the reason only in the challenge that failed.
    let mut authorizations = placed.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let offers = &authorization.refresh().await?.challenges;
        if let Some(problem) = offers.iter().find_map(|offer| offer.error.clone()) {
            return Err(instant_acme::Error::Api(problem).into());
        }
    }
    Err("the authority says: invalid".to_owned().into())
}

/// Submits a certificate signing request, and returns the chain in PEM.
async fn finalize(
    placed: &mut instant_acme::Order,
    request: &[u8],
) -> Result<String, RequestError> {
    placed.finalize_csr(request).await?;
    Ok(placed.poll_certificate(&POLLING).await?)
}

fn challenge_type(method: Method) -> ChallengeType {
    match method {
        Method::Http => ChallengeType::Http01,
        Method::TlsAlpn => ChallengeType::TlsAlpn01,
        Method::Dns => ChallengeType::Dns01,
    }
}

async fn in_force(leader_term: &LeaderTerm, revision: u64) {
    let mut reported = leader_term.presence.watch();
    let oldest = || {
        leader_term
            .presence
            .reports()
            .iter()
            .map(|report| report.table_revision)
            .min()
    };
    while oldest() < Some(revision) && reported.changed().await.is_ok() {}
}

/// Explains why the authority did not accept an order.
fn order_failure(error: RequestError) -> String {
    match error {
        RequestError::UnknownAccount(message) | RequestError::Unauthorized(message) => {
            format!("the authority rejects the account; {REGISTER}: {message}")
        }
        RequestError::Busy(message) | RequestError::Other(message) => message,
    }
}

fn is_token(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=MAX_TOKEN_LENGTH).contains(&text.len()) && text.bytes().all(allowed)
}

#[cfg(test)]
mod tests {
    use reqwest::StatusCode;
    use serde_json::json;

    use super::*;

    fn problem(kind: &str) -> RequestError {
        let kind = format!("urn:ietf:params:acme:error:{kind}");
        let problem = json!({"type": kind, "detail": "no"});
        RequestError::from_problem(StatusCode::BAD_REQUEST, &problem)
    }

    #[test]
    fn only_an_unknown_account_is_registered_again() {
        let is_unknown = |kind: &str| matches!(problem(kind), RequestError::UnknownAccount(_));
        assert!(is_unknown("accountDoesNotExist"));
        assert!(!is_unknown("unauthorized"));
        assert!(!is_unknown("rateLimited"));
    }

    #[test]
    fn a_rejected_account_names_the_command_that_replaces_it() {
        assert!(order_failure(problem("unauthorized")).contains("`ctl certificate register`"));
        assert_eq!(
            order_failure(problem("rateLimited")),
            "the authority answers 400 Bad Request: no"
        );
    }
}
