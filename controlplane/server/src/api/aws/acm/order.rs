//! Operations on ACME certificates and the ACME account. `crate::acme` processes the orders.

use std::collections::BTreeSet;
use std::fmt::Display;

use roadstead_client::crypto;
use roadstead_core::state::document::acme::{Account, DnsOrder, Order};
use roadstead_core::state::document::zone::is_in;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use roadstead_proto::acm::{
    self, DescribeAccountRequest, RegisterAccountRequest, RenewCertificateRequest,
    RenewCertificateResponse, RequestCertificateRequest, RequestCertificateResponse,
};

use crate::acme::client::{Client, RetryAfter};
use crate::api::Api;
use crate::convert::dns::{require, wildcard_name};
use crate::convert::tag::Tags;
use crate::convert::{given, name, within};
use crate::error::ApiError;
use crate::store::document;
use crate::{certificate, clock, id, sealing};

const MAX_NAMES: usize = 25;
const MAX_BUNDLE_LENGTH: usize = 32 * 1024;
const MAX_EMAIL_LENGTH: usize = 254;

pub(super) async fn register(
    api: &Api,
    request: RegisterAccountRequest,
) -> Result<acm::Account, ApiError> {
    let directory = given(request.directory.as_deref(), "Directory")?;
    let refused = |why: String| Rejection::validation(format!("cannot create the account: {why}"));
    if request.ca_bundle().len() > MAX_BUNDLE_LENGTH || request.email().len() > MAX_EMAIL_LENGTH {
        let why = format!(
            "a CA bundle may have at most {MAX_BUNDLE_LENGTH} bytes, and an email address at most {MAX_EMAIL_LENGTH}"
        );
        return Err(refused(why).into());
    }
    let ca_bundle = request.ca_bundle.as_deref();
    let client = Client::new(directory, ca_bundle, RetryAfter::default()).await;
    let client = client.map_err(refused)?;
    let registration = client.register(request.email.as_deref(), request.agree_to_terms());
    let registration = Box::pin(registration).await;
    let (url, key) = registration.map_err(|error| refused(error.to_string()))?;
    let new = Account {
        directory: directory.to_owned(),
        ca_bundle: request.ca_bundle.clone(),
        url,
        key: api.services.sealing.seal(Account::NAME, &key).await?,
    };
    document::change(api, Account::NAME, |_, _| Ok(Some(new.clone()))).await?;
    account(api, DescribeAccountRequest {}).await
}

pub(super) async fn account(
    api: &Api,
    _: DescribeAccountRequest,
) -> Result<acm::Account, ApiError> {
    let account = Account::from_state(&*api.read().await?)?;
    Ok(acm::Account {
        directory: Some(account.directory),
        url: Some(account.url),
    })
}

/// The certificate starts out self-signed, so an HTTPS listener can open with it and answer the CA's challenge.
pub(super) async fn request(
    api: &Api,
    request: RequestCertificateRequest,
) -> Result<RequestCertificateResponse, ApiError> {
    let domains = domains(&request)?;
    let state = api.read().await?;
    let (id, now) = (id::certificate(), clock::now());
    let mut order = Order::new(id.clone(), domains.clone(), now);
    order.dns = dns_order(&request, &order)?;
    if request.validation_method.is_none() {
        if let Some(domain) = order
            .unhosted_domain(&state)
            .filter(|_| order.has_wildcard())
        {
            return Err(Rejection::validation(format!("a wildcard is validated by DNS, which needs a zone for {domain}; create one with `ctl dns`, or import a certificate")).into());
        }
        Account::from_state(&state)?;
    }
    let answer = |order: &Order| RequestCertificateResponse {
        certificate_arn: Some(state.arns().certificate(&order.certificate)),
    };
    let orders = document::readable::<Order>(&state);
    // Terraform replaces a certificate by creating the new one first, so those must not be merged.
    let token = |order: &Order| order.dns.as_ref()?.idempotency_token.clone();
    let is_same = |other: &&Order| {
        BTreeSet::from_iter(&other.domains) == BTreeSet::from_iter(&domains)
            && token(other) == token(&order)
    };
    if let Some(known) = orders.iter().find(is_same) {
        return Ok(answer(known));
    }
    let key = crypto::generate_key().map_err(no_key)?;
    let made =
        rcgen::CertificateParams::new(domains.clone()).and_then(|params| params.self_signed(&key));
    let (pem, key) = (
        made.map_err(no_key)?.pem(),
        key.serialize_pem().into_bytes(),
    );
    let parsed_certificate =
        certificate::read(pem.as_bytes(), &key, &[], &crypto::provider(), now).map_err(no_key)?;
    let sealed = api
        .services
        .sealing
        .seal(&sealing::certificate(&id), &key)
        .await?;
    let place = document::replacement(&state, id.as_str(), &order)?;
    let import = Command::ImportCertificate {
        certificate: parsed_certificate.with_key(id.clone(), sealed, now),
        replaces: false,
    };
    let mut commands = vec![import, place];
    commands.extend(Tags::new(&request.tags).into_command(TaggedResource::Certificate(id)));
    api.write_all(commands).await?;
    Ok(answer(&order))
}

fn dns_order(
    request: &RequestCertificateRequest,
    order: &Order,
) -> Result<Option<DnsOrder>, Rejection> {
    require(
        matches!(request.validation_method(), "" | "DNS"),
        "ValidationMethod must be DNS, because ACME cannot validate by email",
    )?;
    let logging = request.options.as_ref().map_or(
        "",
        acm::CertificateOptions::certificate_transparency_logging_preference,
    );
    require(
        matches!(logging, "" | "ENABLED"),
        "certificate transparency logging cannot be disabled, because ACME authorities log every certificate",
    )?;
    if request.validation_method.is_none() && !order.has_wildcard() {
        require(
            request.key_algorithm.is_none(),
            "KeyAlgorithm needs ValidationMethod DNS",
        )?;
        return Ok(None);
    }
    // The cluster's authority may sign this certificate, and these names identify the cluster's own servers and agents.
    require(
        !order
            .domains
            .iter()
            .any(|domain| is_in(domain, "roadstead")),
        "names in the domain `roadstead` are reserved",
    )?;
    Ok(Some(DnsOrder {
        idempotency_token: request
            .validation_method
            .as_ref()
            .map(|_| request.idempotency_token.clone().unwrap_or_else(id::hex32)),
        key_algorithm: request.key_algorithm.clone(),
        cluster_authority: None,
    }))
}

pub(super) async fn renew(
    api: &Api,
    request: RenewCertificateRequest,
) -> Result<RenewCertificateResponse, ApiError> {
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
    within(others.len(), MAX_NAMES - 1, "SubjectAlternativeNames")?;
    let first = given(request.domain_name.as_deref(), "DomainName")?;
    let mut domains = Vec::new();
    for name in [first].into_iter().chain(others.iter().map(String::as_str)) {
        let name = wildcard_name(name)?;
        if !domains.contains(&name) {
            domains.push(name);
        }
    }
    Ok(domains)
}

fn no_key(error: impl Display) -> Rejection {
    Rejection::client(format!("cannot make a key: {error}"))
}
