//! One exchange with the CA (RFC 8555): places an order, completes its challenges and downloads the certificate.

use std::time::Duration;

use rcgen::{CertificateParams, DistinguishedName};
use roadstead_core::Timestamp;
use roadstead_core::state::document::acme::{Account, Challenge, Method, Order};
use serde_json::json;
use tokio::time::timeout;
use tracing::warn;

use super::client::{Client, RequestError, RetryAfter, encode, list, member};
use super::{Failure, Orders, connect, renewal, told};
use crate::leader::LeaderTerm;
use crate::store::document;

/// Timeout for challenges to reach the load balancers. A dead load balancer must not block a renewal.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(5);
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
        let state = self.store.newest();
        let account = Account::from_state(&state)?;
        let mut client = connect(&self.sealing, &account, retry_after).await?;

        let url = Box::pin(self.place(&mut client, &account, order)).await?;
        let proven = self
            .prove(&mut client, &url, order, method, leader_term)
            .await;
        proven.map_err(|why| format!("{}: {why}", method.name()))?;

        let key = roadstead_client::crypto::generate_key()?;
        let mut wanted = CertificateParams::new(order.domains.clone())?;
        wanted.distinguished_name = DistinguishedName::new();
        let request = json!({"csr": encode(wanted.serialize_request(&key)?.der())});
        let ready = client.accepted(&url).await?;
        client
            .post(member(&ready, "finalize")?, Some(request))
            .await?;
        let valid = client.accepted(&url).await?;
        let chain = client.download(member(&valid, "certificate")?).await?;
        self.keep(order, &chain, key.serialize_pem().as_bytes())
            .await
    }

    /// Places the order and returns its URL. Registers again first if the authority has lost the account.
    async fn place(
        &self,
        client: &mut Client,
        account: &Account,
        order: &Order,
    ) -> Result<String, Failure> {
        let identifier = |name: &String| json!({"type": "dns", "value": name});
        let identifiers: Vec<_> = order.domains.iter().map(identifier).collect();
        let payload = json!({"identifiers": identifiers});

        // Naming the predecessor exempts a renewal from rate limits. The authority rejects the name if it has not issued
        // that certificate to this account, or if an interrupted attempt has already replaced it.
        let predecessor = renewal::certificate_id(&self.store.newest(), order);
        if let Some(id) = predecessor.filter(|_| client.has_renewal_information()) {
            let renewal = json!({"identifiers": identifiers, "replaces": id});
            if let placed @ (Ok(_) | Err(RequestError::Busy(_))) =
                client.create("newOrder", renewal).await
            {
                return Ok(placed?);
            }
        }

        let mut placed = client.create("newOrder", payload.clone()).await;
        if matches!(placed, Err(RequestError::UnknownAccount(_))) {
            Box::pin(self.register_again(client, account)).await?;
            placed = client.create("newOrder", payload).await;
        }
        Ok(placed.map_err(order_failure)?)
    }

    async fn register_again(&self, client: &mut Client, lost: &Account) -> Result<(), Failure> {
        let url = client.register_again().await.map_err(|error| {
            format!("the authority has lost the account, and registering again failed; {REGISTER}: {error}")
        })?;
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
        stored.await.map(drop).map_err(told)
    }

    /// Completes the challenges for the pending authorizations of the order at `url`.
    async fn prove(
        &self,
        client: &mut Client,
        url: &str,
        order: &Order,
        method: Method,
        leader_term: &LeaderTerm,
    ) -> Result<(), Failure> {
        let placed = client.get(url).await?;
        let authorizations: Vec<String> = serde_json::from_value(placed["authorizations"].clone())?;
        let (mut challenges, mut triggers) = (Vec::new(), Vec::new());
        for url in &authorizations {
            let authorization = client.get(url).await?;
            if authorization["status"] != "pending" {
                continue;
            }
            let mut offers = list(&authorization, "challenges").iter();
            let offer = offers.find(|offer| offer["type"] == method.name());
            let offer = offer.ok_or("the authority does not offer it")?;
            let domain = member(&authorization["identifier"], "value")?.to_owned();
            let token = member(offer, "token")?.to_owned();
            // Validate the domain and token, because both become patterns in a listener rule.
            let is_ordered = order
                .domains
                .iter()
                .any(|name| name.trim_start_matches("*.") == domain);
            if !is_ordered || !is_token(&token) {
                return Err("the challenge has a malformed token, or is for another name".into());
            }
            let key_authorization = client.key_authorization(&token);
            challenges.push(Challenge {
                method,
                domain,
                token,
                key_authorization,
            });
            if offer["status"] == "pending" {
                triggers.push(member(offer, "url")?.to_owned());
            }
        }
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
        for url in &triggers {
            client.post(url, Some(json!({}))).await?;
        }
        for url in &authorizations {
            client.accepted(url).await?;
        }
        Ok(())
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
