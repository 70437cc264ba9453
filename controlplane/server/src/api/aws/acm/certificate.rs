//! Operations on imported certificates.

pub(in crate::api) mod tag;

use roadstead_client::crypto;
use roadstead_core::id::CertificateId;
use roadstead_core::state::certificate::{MAX_CHAIN_BYTES, MAX_KEY_BYTES};
use roadstead_core::state::document::acme::Order;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use roadstead_proto::acm::{
    DeleteCertificateRequest, DeleteCertificateResponse, DescribeCertificateRequest,
    DescribeCertificateResponse, ImportCertificateRequest, ImportCertificateResponse,
    ListCertificatesRequest, ListCertificatesResponse,
};

use crate::api::Api;
use crate::api::aws::keyed_page;
use crate::api::page::PaginationParams;
use crate::convert::tag::Tags;
use crate::convert::{certificate as convert, name};
use crate::error::ApiError;
use crate::store::document;
use crate::{certificate, clock, id, sealing};

pub(super) async fn import(
    api: &Api,
    request: ImportCertificateRequest,
) -> Result<ImportCertificateResponse, ApiError> {
    let replaced = request.certificate_arn.as_deref();
    let replaced = replaced
        .map(|arn| name::certificate(Some(arn)))
        .transpose()?;
    let own = required(request.certificate.as_deref(), "certificate")?;
    let private_key = required(request.private_key.as_deref(), "privateKey")?;
    let chain = request.certificate_chain.unwrap_or_default();
    for (field, bytes, max) in [
        ("certificate", own, MAX_CHAIN_BYTES),
        ("privateKey", private_key, MAX_KEY_BYTES),
        ("certificateChain", &chain, MAX_CHAIN_BYTES),
    ] {
        if bytes.len() > max {
            return Err(
                Rejection::validation(format!("{field} must have at most {max} bytes")).into(),
            );
        }
    }
    let now = clock::now();
    let parsed_certificate = certificate::read(own, private_key, &chain, &crypto::provider(), now)
        .map_err(|error| Rejection::validation(error.to_string()))?;
    let replaces = replaced.is_some();
    if let Some(id) = &replaced {
        // Validate before encrypting the key.
        let state = api.read().await?;
        state.certificate(id)?;
        if document::is_stored::<Order>(&state, id.as_str()) {
            let why = "this certificate is renewed automatically; import yours as a new one";
            return Err(Rejection::validation(why).into());
        }
    }
    let id = replaced.unwrap_or_else(id::certificate);
    let sealed = api
        .services
        .sealing
        .seal(&sealing::certificate(&id), private_key)
        .await?;
    let certificate = parsed_certificate.with_key(id.clone(), sealed, now);
    let mut commands = vec![Command::ImportCertificate {
        certificate,
        replaces,
    }];
    commands.extend(Tags::new(&request.tags).into_command(TaggedResource::Certificate(id.clone())));
    let state = api.write_all(commands).await?;
    Ok(ImportCertificateResponse {
        certificate_arn: Some(state.arns().certificate(&id)),
    })
}

fn required<'a>(bytes: Option<&'a [u8]>, field: &str) -> Result<&'a [u8], Rejection> {
    let bytes = bytes.filter(|bytes| !bytes.is_empty());
    bytes.ok_or_else(|| Rejection::validation(format!("{field} is missing")))
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeCertificateRequest,
) -> Result<DescribeCertificateResponse, ApiError> {
    let id = name::certificate(request.certificate_arn.as_deref())?;
    let state = api.read().await?;
    let mut detail = convert::detail(&state, state.certificate(&id)?, clock::now())?;
    if api.context.dialect.is_aws() && !detail.domain_validation_options.is_empty() {
        detail.failure_reason = detail.order.take().and_then(|order| order.failure);
    }
    Ok(DescribeCertificateResponse {
        certificate: Some(detail),
    })
}

pub(super) async fn list(
    api: &Api,
    request: ListCertificatesRequest,
) -> Result<ListCertificatesResponse, ApiError> {
    let state = api.read().await?;
    // ACM accepts page sizes up to 1000, but a shorter page is valid.
    let max = request.max_items.map(|max| max.min(100));
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), max);
    let (now, statuses) = (clock::now(), &request.certificate_statuses);
    let mut fitting = Vec::new();
    let first = CertificateId::new(wanted.after()?.unwrap_or_default());
    let candidates: Box<dyn Iterator<Item = _>> = match request.covers.as_deref() {
        Some(host) => Box::new(
            state
                .certificates_for(host)
                .into_iter()
                .filter(|certificate| certificate.id >= first),
        ),
        None => Box::new(
            state
                .certificates
                .range(first.clone()..)
                .map(|(_, certificate)| certificate),
        ),
    };
    for certificate in candidates {
        if fitting.len() == wanted.max_items_read() {
            break;
        }
        let summary = convert::summary(&state, certificate, now)?;
        if statuses.is_empty() || statuses.iter().any(|wanted| wanted == summary.status()) {
            fitting.push((certificate.id.to_string(), summary));
        }
    }
    let (certificate_summary_list, next_token) = keyed_page(fitting, &wanted)?;
    Ok(ListCertificatesResponse {
        certificate_summary_list,
        next_token,
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteCertificateRequest,
) -> Result<DeleteCertificateResponse, ApiError> {
    let id = name::certificate(request.certificate_arn.as_deref())?;
    api.write(Command::DeleteCertificate { id }).await?;
    Ok(DeleteCertificateResponse {})
}
