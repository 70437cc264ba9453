//! Authenticates requests by their signature or access key.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use http::header::AUTHORIZATION;
use http::request::Parts;
use roadstead_core::ClusterState;
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::principal::Principal;
use roadstead_wire::Fault;
use roadstead_wire::protocol::{Protocol, Service};
use roadstead_wire::signature::{Signature, SignatureError};
use sha2::{Digest as _, Sha256};

use crate::api::Api;
use crate::api::aws::sts::{self, Opened};
use crate::clock;

/// The signer of a request, and the service it was signed for.
pub(super) enum Caller {
    Signed {
        principal: Principal,
        service: String,
        region: String,
        /// The state in which the access key was found.
        seen: Option<Arc<ClusterState>>,
    },
    /// The request is unsigned.
    Nobody,
}

/// Size limit for an unsigned body, which only needs a token and a role name.
const MAX_UNSIGNED_SIZE: usize = 32 * 1024;
const NOT_SIGNED: &str =
    "The request is not signed; `ctl aws env` gives AWS's tools an access key.";

impl Caller {
    pub(super) fn region(&self) -> Option<&str> {
        match self {
            Self::Signed { region, .. } => Some(region),
            Self::Nobody => None,
        }
    }

    /// Returns the principal and the state used to authenticate it. A signature for one service must not grant access
    /// to another.
    ///
    /// # Errors
    /// Fails if the signature is for another service, or is required and missing.
    pub(super) fn for_call(
        self,
        wanted: Service,
        unsigned: bool,
        protocol: Protocol,
    ) -> Result<(Principal, Option<Arc<ClusterState>>), Fault> {
        let (who, service) = match self {
            Self::Signed {
                principal,
                service,
                seen,
                region: _,
            } => ((principal, seen), service),
            Self::Nobody if unsigned => {
                return Ok((Principal::User(String::new()), None));
            }
            Self::Nobody => return Err(Reason::Missing.fault(protocol, NOT_SIGNED)),
        };
        let wanted = wanted.name();
        if service == wanted {
            return Ok(who);
        }
        let text =
            format!("Credential should be scoped to correct service: '{wanted}', not '{service}'.");
        Err(Reason::Wrong.fault(protocol, &text))
    }
}

/// Verifies a request's signature and returns its caller.
///
/// # Errors
/// Returns an AWS fault if the signature is invalid or expired.
pub(super) async fn identify(
    api: &Api,
    protocol: Protocol,
    head: &Parts,
    body: &[u8],
) -> Result<Caller, Fault> {
    let refuse = |reason: Reason, message: &str| reason.fault(protocol, message);
    let signature = match Signature::read(head, body) {
        Ok(signature) => signature,
        // Only small form-encoded requests may be unsigned.
        Err(SignatureError::Missing)
            if protocol == Protocol::Query && body.len() <= MAX_UNSIGNED_SIZE =>
        {
            return Ok(Caller::Nobody);
        }
        Err(SignatureError::Missing) => return Err(refuse(Reason::Missing, NOT_SIGNED)),
        Err(SignatureError::Incomplete(what)) => {
            let text = format!("The request signature is incomplete: {what} is missing.");
            return Err(refuse(Reason::Incomplete, &text));
        }
    };
    let Some(ResolvedAccessKey {
        principal,
        secret,
        seen,
    }) = find(api, &signature).await?
    else {
        let text = "The security token included in the request is invalid.";
        return Err(refuse(Reason::Unknown, text));
    };
    if !signature.matches(&secret) {
        let text = "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key \
                    and signing method.";
        return Err(refuse(Reason::Wrong, text));
    }
    if let Some(why) = signature.out_of_time(clock::system_time()) {
        return Err(refuse(Reason::Wrong, &why));
    }
    let principal = principal.ok_or_else(|| {
        refuse(
            Reason::Expired,
            "The security token included in the request is expired",
        )
    })?;
    Ok(Caller::Signed {
        principal,
        service: signature.service,
        region: signature.region,
        seen,
    })
}

/// Returns the user and the password of basic authentication.
pub(super) fn basic(head: &Parts) -> Option<(String, String)> {
    let encoded = head
        .headers
        .get(AUTHORIZATION)?
        .as_bytes()
        .strip_prefix(b"Basic ")?;
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    text.split_once(':')
        .map(|(user, password)| (user.to_owned(), password.to_owned()))
}

/// Returns the principal of an active access key, if `given` is its secret.
pub(super) async fn of_access_key(
    api: &Api,
    state: &ClusterState,
    id: &str,
    given: &str,
) -> Result<Option<Principal>, Fault> {
    let id = AccessKeyId::new(id);
    let Some(key) = state.access_keys.get(&id).filter(|key| !key.inactive) else {
        return Ok(None);
    };
    let secret = api.open_access_key(&id, key).await?;
    // Compare digests, so that timing reveals nothing about the secret.
    Ok((Sha256::digest(secret) == Sha256::digest(given)).then(|| Principal::of_key(state, key)))
}

/// An access key's principal and secret.
struct ResolvedAccessKey {
    /// `None` if the session has expired.
    principal: Option<Principal>,
    secret: String,
    seen: Option<Arc<ClusterState>>,
}

async fn find(api: &Api, signature: &Signature) -> Result<Option<ResolvedAccessKey>, Fault> {
    let id = AccessKeyId::new(&signature.access_key);
    if let Some(token) = &signature.session_token {
        let opened = sts::open(api, &id, token).await;
        return Ok(opened.map(|opened: Opened| ResolvedAccessKey {
            principal: (!opened.is_over).then_some(Principal::Session(opened.session)),
            secret: opened.secret,
            seen: None,
        }));
    }
    // A consistent read sees keys that were just created or deleted on any server.
    let state = api.read().await?;
    let Some(key) = state.access_keys.get(&id).filter(|key| !key.inactive) else {
        return Ok(None);
    };
    let secret = api.open_access_key(&id, key).await?;
    Ok(Some(ResolvedAccessKey {
        principal: Some(Principal::of_key(&state, key)),
        secret,
        seen: Some(state),
    }))
}

/// The reason a signature is rejected.
#[derive(Debug, Clone, Copy)]
enum Reason {
    Missing,
    Incomplete,
    Unknown,
    Wrong,
    Expired,
}

impl Reason {
    /// The two protocol families use different error codes, which clients match on.
    fn fault(self, protocol: Protocol, message: &str) -> Fault {
        let (json, form) = match self {
            Self::Missing => (
                "MissingAuthenticationTokenException",
                "MissingAuthenticationToken",
            ),
            Self::Incomplete => ("IncompleteSignatureException", "IncompleteSignature"),
            Self::Unknown => ("UnrecognizedClientException", "InvalidClientTokenId"),
            Self::Wrong => ("InvalidSignatureException", "SignatureDoesNotMatch"),
            Self::Expired => ("ExpiredTokenException", "ExpiredToken"),
        };
        match protocol {
            Protocol::Json | Protocol::Cbor => Fault::new(json, message),
            Protocol::Query | Protocol::Ec2 | Protocol::RestXml | Protocol::S3 => {
                Fault::new(form, message).with_status(StatusCode::FORBIDDEN)
            }
        }
    }
}
