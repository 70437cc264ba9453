//! Adds web ACLs and logins to a routing table. A filter that cannot be enforced blocks the requests that it covers.

use std::collections::BTreeMap;

use prost::Message as _;
use roadstead_core::ClusterState;
use roadstead_core::id::SecretName;
use roadstead_core::state::document;
use roadstead_core::state::load_balancer::Login;
use roadstead_core::state::load_balancer::{Condition, Rule};
use roadstead_core::state::secret::CURRENT;
use roadstead_proto::lb;
use sha2::{Digest as _, Sha256};
use tonic::Status;
use tracing::error;

use crate::convert::web_acl::CompiledAcl;
use crate::sealing::{self, Sealing, SealingError};

pub(super) fn add_web_acls(table: &mut lb::Table, state: &ClusterState) {
    let (arns, mut by_listener) = (state.arns(), BTreeMap::new());
    for (name, balancer) in &state.load_balancers {
        let Some(id) = &balancer.settings.web_acl else {
            continue;
        };
        let acl = document::find(state, id)
            .ok()
            .flatten()
            .ok_or_else(|| "it cannot be read".to_owned());
        let compiled = acl.and_then(|acl| CompiledAcl::new(state, &acl)).unwrap_or_else(|error| {
            error!(load_balancer = %name, web_acl = id, error, "the web ACL is invalid, so all requests are blocked");
            CompiledAcl::blocking_everything()
        });
        table.ip_sets.extend(compiled.ip_sets);
        let own = state.listeners_of(name);
        by_listener.extend(own.map(|listener| (arns.listener(&listener.id), compiled.acl.clone())));
    }

    for listener in &mut table.listeners {
        listener.web_acl = by_listener.get(&listener.listener_arn).cloned();
    }
}

/// Fills in the empty logins that `load_balancer_rule` has left.
pub(super) async fn add_logins(
    table: &mut lb::Table,
    state: &ClusterState,
    sealing: &Sealing,
) -> Result<(), Status> {
    let (arns, mut logins) = (state.arns(), BTreeMap::new());
    for listener in state.listeners.values() {
        logins.extend(
            listener
                .default
                .login()
                .map(|login| (arns.listener(&listener.id), login)),
        );
        logins.extend(listener.rules.iter().filter_map(|(id, rule)| {
            rule.action
                .login()
                .map(|login| (arns.rule(&listener.id, id), login))
        }));
    }
    for listener in &mut table.listeners {
        for rule in &mut listener.rules {
            let Some(login) = logins.get(&rule.rule_arn) else {
                continue;
            };
            match open(login, &listener.listener_arn, sealing).await {
                Ok(login) => rule.login = Some(login),
                Err(error) if error.is_final() => {
                    error!(rule = rule.rule_arn, %error, "cannot decrypt the client secret of a login; set it again");
                    *rule = unavailable(rule, "The login's client secret cannot be decrypted.\n");
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(())
}

/// Completes the header conditions that match a secret. A missing or empty secret matches no request.
pub(super) async fn add_secret_headers(
    table: &mut lb::Table,
    state: &ClusterState,
    sealing: &Sealing,
) -> Result<(), Status> {
    let (arns, mut conditions) = (state.arns(), BTreeMap::new());
    for listener in state.listeners.values() {
        for (
            id,
            Rule {
                conditions: own, ..
            },
        ) in &listener.rules
        {
            if own.iter().any(|condition| condition.secret().is_some()) {
                conditions.insert(arns.rule(&listener.id, id), own);
            }
        }
    }

    for listener in &mut table.listeners {
        let mut has_password = false;
        for rule in &mut listener.rules {
            let own = conditions
                .get(&rule.rule_arn)
                .copied()
                .into_iter()
                .flatten();
            let own = own.filter(|condition| matches!(condition, Condition::HttpHeader { .. }));
            for (header, condition) in rule.http_headers.iter_mut().zip(own) {
                if let Some(secret) = condition.secret() {
                    header.secret_digest = secret_digest(state, sealing, secret.name).await?;
                    header.is_password = secret.is_password;
                    has_password |= secret.is_password;
                }
            }

            // This rule gets the requests that an earlier one has not admitted.
            if let Some(response) = &mut rule.fixed_response {
                response.asks_for_password = has_password && response.status_code == 401;
            }
        }
    }
    Ok(())
}

async fn secret_digest(
    state: &ClusterState,
    sealing: &Sealing,
    name: &str,
) -> Result<Vec<u8>, Status> {
    let secret = state.secrets.get(&SecretName::new(name));
    let secret = secret.filter(|secret| secret.delete_at.is_none());
    let Some((secret, version)) = secret.and_then(|secret| Some((secret, secret.staged(CURRENT)?)))
    else {
        error!(
            secret = name,
            "a rule matches no request, because its secret is missing"
        );
        return Ok(Vec::new());
    };

    match sealing
        .open(&sealing::secret(&secret.name, &version.id), &version.value)
        .await
    {
        Ok(value) if value.trim_ascii().is_empty() => Ok(Vec::new()),
        Ok(value) => Ok(Sha256::digest(value.trim_ascii()).to_vec()),
        Err(error) if error.is_final() => {
            error!(secret = name, %error, "a rule matches no request, because its secret cannot be decrypted");
            Ok(Vec::new())
        }
        Err(error) => Err(error.into()),
    }
}

async fn open(
    login: &Login,
    listener_arn: &str,
    sealing: &Sealing,
) -> Result<lb::Login, SealingError> {
    let login = login.clone();
    let secret = sealing
        .open(sealing::LOGIN_SECRET, &login.client_secret)
        .await?;
    // The rules of a listener share sessions if they agree in all of these.
    let client = lb::Login {
        issuer: login.issuer,
        authorization_endpoint: login.authorization_endpoint,
        token_endpoint: login.token_endpoint,
        user_info_endpoint: login.user_info_endpoint,
        client_id: login.client_id,
        client_secret: String::from_utf8_lossy(&secret).into_owned(),
        cookie_name: login.cookie_name,
        scope: login.scope,
        extra_parameters: login.extra_parameters,
        ..lb::Login::default()
    };
    let purpose = [
        b"login session ",
        listener_arn.as_bytes(),
        &client.encode_to_vec(),
    ]
    .concat();
    Ok(lb::Login {
        session_key: sealing.derive(&login.client_secret.with, &purpose).await?,
        session_seconds: login.session_seconds.into(),
        on_unauthenticated: login.on_unauthenticated.name().to_owned(),
        ..client
    })
}

fn unavailable(rule: &lb::Rule, reason: &str) -> lb::Rule {
    lb::Rule {
        fixed_response: Some(lb::FixedResponse {
            status_code: 503,
            content_type: "text/plain".to_owned(),
            body: reason.to_owned(),
            asks_for_password: false,
        }),
        forward: Vec::new(),
        redirect: None,
        login: None,
        ..rule.clone()
    }
}
