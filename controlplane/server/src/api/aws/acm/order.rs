//! Operations on certificates that are ordered by ACME, and on the account for that. `crate::acme` carries the orders out.

use std::collections::BTreeSet;
use std::fmt::Display;

use rcgen::KeyPair;
use roadstead_core::document::acme::{Account, Order};
use roadstead_core::{Command, Rejection};
use roadstead_proto::acm::{
    self, DescribeAccountRequest, RegisterAccountRequest, RenewCertificateRequest,
    RenewCertificateResponse, RequestCertificateRequest, RequestCertificateResponse,
};
use rustls::crypto::ring::default_provider;
use serde_json::json;

use crate::acme::client::Client;
use crate::api::Api;
use crate::convert::dns::host_name;
use crate::convert::name;
use crate::convert::{given, within};
use crate::error::Refusal;
use crate::store::document;
use crate::{certificate, clock, id, sealing};

const MOST_NAMES: usize = 25;
const LONGEST_BUNDLE: usize = 32 * 1024;
const LONGEST_EMAIL: usize = 254;

pub(super) async fn register(
    api: &Api,
    request: RegisterAccountRequest,
) -> Result<acm::Account, Refusal> {
    let directory = given(request.directory.as_deref(), "Directory")?;
    let refused = |why: String| Rejection::validation(format!("no account was made: {why}"));
    if request.ca_bundle().len() > LONGEST_BUNDLE || request.email().len() > LONGEST_EMAIL {
        let why = format!(
            "a CA bundle may have {LONGEST_BUNDLE} bytes, and an email address {LONGEST_EMAIL}"
        );
        return Err(refused(why).into());
    }
    let key = KeyPair::generate().map_err(no_key)?.serialize_der();
    let client = Client::connect(directory, request.ca_bundle.as_deref(), &key, None).await;
    let mut client = client.map_err(refused)?;
    let agrees = request.agree_to_terms();
    if let Some(terms) = client.terms().filter(|_| !agrees) {
        return Err(refused(format!(
            "read the terms at {terms:?}, and say --agree-to-terms"
        ))
        .into());
    }
    let contact = Vec::from_iter(request.email.as_ref().map(|to| format!("mailto:{to}")));
    let wanted = json!({"termsOfServiceAgreed": agrees, "contact": contact});
    let url = client.create("newAccount", wanted).await;
    let new = Account {
        directory: directory.to_owned(),
        ca_bundle: request.ca_bundle.clone(),
        url: url.map_err(|error| refused(error.to_string()))?,
        key: api.services.sealing.seal(Account::NAME, &key).await?,
    };
    document::change(api, Account::NAME, |_, _| Ok(Some(new.clone()))).await?;
    account(api, DescribeAccountRequest {}).await
}

pub(super) async fn account(api: &Api, _: DescribeAccountRequest) -> Result<acm::Account, Refusal> {
    let account = Account::of(&*api.read().await?)?;
    Ok(acm::Account {
        directory: Some(account.directory),
        url: Some(account.url),
    })
}

/// The certificate begins as a self-signed one, so that an HTTPS listener can open with it and answer the authority.
pub(super) async fn request(
    api: &Api,
    request: RequestCertificateRequest,
) -> Result<RequestCertificateResponse, Refusal> {
    let domains = domains(&request)?;
    let state = api.read().await?;
    Account::of(&state)?;
    let answer = |order: &Order| RequestCertificateResponse {
        certificate_arn: Some(state.arns().certificate(&order.certificate)),
    };
    let orders = document::all::<Order>(&state)?;
    let is_same = |one: &&Order| BTreeSet::from_iter(&one.domains) == BTreeSet::from_iter(&domains);
    if let Some(known) = orders.iter().find(is_same) {
        return Ok(answer(known));
    }
    let (id, now) = (id::certificate(), clock::now());
    let made = rcgen::generate_simple_self_signed(domains.clone()).map_err(no_key)?;
    let (pem, key) = (
        made.cert.pem(),
        made.signing_key.serialize_pem().into_bytes(),
    );
    let said =
        certificate::read(pem.as_bytes(), &key, &[], &default_provider(), now).map_err(no_key)?;
    let sealed = api
        .services
        .sealing
        .seal(&sealing::certificate(&id), &key)
        .await?;
    let order = Order::new(id.clone(), domains, now);
    let place = document::replacement(&state, id.as_str(), &order)?;
    let import = Command::ImportCertificate {
        certificate: said.with_key(id, sealed, now),
        replaces: false,
    };
    api.write_whole(vec![import, place]).await?;
    Ok(answer(&order))
}

pub(super) async fn renew(
    api: &Api,
    request: RenewCertificateRequest,
) -> Result<RenewCertificateResponse, Refusal> {
    let id = name::certificate(request.certificate_arn.as_deref())?;
    document::change(api, id.as_str(), |state, order: Option<Order>| {
        state.certificate(&id)?;
        let imported =
            || Rejection::validation("this certificate was imported; import its successor");
        Ok(Some(Order {
            due: clock::now(),
            failures: 0,
            failure: None,
            ..order.ok_or_else(imported)?
        }))
    })
    .await?;
    Ok(RenewCertificateResponse {})
}

fn domains(request: &RequestCertificateRequest) -> Result<Vec<String>, Rejection> {
    let others = &request.subject_alternative_names;
    within(others.len(), MOST_NAMES - 1, "SubjectAlternativeNames")?;
    let first = given(request.domain_name.as_deref(), "DomainName")?;
    let mut domains = Vec::new();
    for name in [first].into_iter().chain(others.iter().map(String::as_str)) {
        if name.starts_with("*.") {
            let why = "a listener cannot prove a wildcard; name each host, or import a certificate";
            return Err(Rejection::validation(why));
        }
        let name = host_name(name)?;
        if !domains.contains(&name) {
            domains.push(name);
        }
    }
    Ok(domains)
}

fn no_key(error: impl Display) -> Rejection {
    Rejection::client(format!("cannot make a key: {error}"))
}
