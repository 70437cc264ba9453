//! Headers that describe the client to a target, which trusts them because the load balancer sets them.

use http::header::{Entry, HeaderName};
use http::{HeaderMap, HeaderValue};

use crate::tls::ClientCertificate;

pub(crate) static X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
static X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
static X_FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
/// Tells the load balancer of another region not to pass the request on to a third one, or back.
pub(crate) static X_ROADSTEAD_STAY: HeaderName = HeaderName::from_static("x-roadstead-stay");

/// The client details forwarded with a request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Forwarded<'a> {
    pub(crate) address: &'a HeaderValue,
    pub(crate) port: &'a HeaderValue,
    pub(crate) scheme: &'static str,
    /// The client certificate, if the listener requests one.
    pub(crate) certificate: Option<&'a ClientCertificate>,
    /// The request may go to another region.
    pub(crate) may_leave: bool,
}

impl Forwarded<'_> {
    /// Adds the forwarding headers to a header map.
    pub(super) fn add_to(self, headers: &mut HeaderMap) {
        headers.insert(&X_FORWARDED_PROTO, HeaderValue::from_static(self.scheme));
        headers.insert(&X_FORWARDED_PORT, self.port.clone());
        match headers.entry(&X_FORWARDED_FOR) {
            Entry::Vacant(entry) => drop(entry.insert(self.address.clone())),
            // On one line, after the addresses that earlier proxies have added.
            Entry::Occupied(mut entry) => {
                let addresses = entry.iter().chain([self.address]);
                let addresses = Vec::from_iter(addresses.map(HeaderValue::as_bytes));
                let joined = HeaderValue::from_bytes(&addresses.join(&b", "[..]));
                entry.insert(joined.expect("values joined by a comma are a valid value"));
            }
        }
        if self.may_leave {
            headers.insert(&X_ROADSTEAD_STAY, HeaderValue::from_static("1"));
        }
        for (name, value) in self.certificate.iter().flat_map(|it| it.headers()) {
            headers.insert(name, value.clone());
        }
    }
}

/// Headers that a target trusts because a load balancer sets them, or that frame a message.
const TRUSTED_HEADERS: [&str; 5] = [
    "x-forwarded-for",
    "x-forwarded-proto",
    "x-forwarded-port",
    "content-length",
    "transfer-encoding",
];
/// The prefix of client certificate headers, which only the load balancer may set.
const CLIENT_CERT_HEADER_PREFIX: &str = "x-amzn-mtls-clientcert";

/// Returns whether a client's header could spoof one set by the load balancer. CGI-style servers treat `_` and `-` as
/// equal (RFC 3875 4.1.18).
pub(super) fn is_spoofed(name: &HeaderName) -> bool {
    let name = name.as_str().as_bytes();
    let reads_as = |name: &[u8], believed: &str| {
        let read = name
            .iter()
            .map(|byte| if *byte == b'_' { b'-' } else { *byte });
        read.eq(believed.bytes())
    };
    // The length alone rules out most headers.
    match name.len() {
        14..=17 if name.contains(&b'_') => TRUSTED_HEADERS
            .iter()
            .any(|believed| reads_as(name, believed)),
        22.. => reads_as(
            &name[..CLIENT_CERT_HEADER_PREFIX.len()],
            CLIENT_CERT_HEADER_PREFIX,
        ),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(before: &[&'static str]) -> Vec<String> {
        let forwarded = Forwarded {
            address: &HeaderValue::from_static("10.0.0.9"),
            port: &HeaderValue::from_static("80"),
            scheme: "http",
            certificate: None,
            may_leave: false,
        };
        let mut request = HeaderMap::new();
        for address in before {
            request.append(&X_FORWARDED_FOR, HeaderValue::from_static(address));
        }
        forwarded.add_to(&mut request);
        let lines = request.get_all(&X_FORWARDED_FOR).iter();
        lines
            .map(|line| line.to_str().unwrap().to_owned())
            .collect()
    }

    #[test]
    fn the_client_is_appended_to_earlier_proxies() {
        assert_eq!(written(&[]), ["10.0.0.9"]);
        let before = ["1.1.1.1", "2.2.2.2, 3.3.3.3"];
        assert_eq!(written(&before), ["1.1.1.1, 2.2.2.2, 3.3.3.3, 10.0.0.9"]);
    }

    #[test]
    fn other_spellings_of_trusted_headers_are_detected() {
        for (name, pretends) in [
            ("x_forwarded_for", true),
            ("x-forwarded_proto", true),
            ("x_forwarded-port", true),
            ("content_length", true),
            ("transfer_encoding", true),
            ("x-forwarded-for", false),
            ("x_forwarded_by", false),
            ("x_request_id", false),
            ("x-amzn-mtls-clientcert", true),
            ("x_amzn_mtls_clientcert_subject", true),
            ("x-amzn-mtls-clientcert-leaf", true),
            ("x-amzn-mtls-other-thing", false),
        ] {
            assert_eq!(
                is_spoofed(&HeaderName::from_static(name)),
                pretends,
                "{name}"
            );
        }
    }
}
