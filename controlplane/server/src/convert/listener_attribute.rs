//! Listener attributes: Roadstead's extensions, and the defaults of ELB's.

use roadstead_core::Rejection;
use roadstead_core::state::load_balancer::{Listener, ListenerAttribute, ListenerAttributes};
use roadstead_proto::elb;

use super::attribute::{check_fixed, number, one_of};

const REQUESTS_PER_SECOND: &str = "roadstead.rate_limit.requests_per_second";
const BURST: &str = "roadstead.rate_limit.burst";
const ALLOWED: &str = "roadstead.source_ips.allowed";
const DENIED: &str = "roadstead.source_ips.denied";
const PROXY_PROTOCOL: &str = "roadstead.proxy_protocol.enabled";
const TRUSTED_PROXIES: &str = "roadstead.trusted_proxies";
const SERVER_HEADER: &str = "routing.http.response.server.enabled";
/// The attributes whose behaviour is fixed, as `KEY=DEFAULT`.
const FIXED: &[&str] = &[
    "routing.http.request.x_amzn_mtls_clientcert.header_name=",
    "routing.http.request.x_amzn_mtls_clientcert_issuer.header_name=",
    "routing.http.request.x_amzn_mtls_clientcert_leaf.header_name=",
    "routing.http.request.x_amzn_mtls_clientcert_serial_number.header_name=",
    "routing.http.request.x_amzn_mtls_clientcert_subject.header_name=",
    "routing.http.request.x_amzn_mtls_clientcert_validity.header_name=",
    "routing.http.request.x_amzn_tls_cipher_suite.header_name=",
    "routing.http.request.x_amzn_tls_version.header_name=",
    "routing.http.response.access_control_allow_credentials.header_value=",
    "routing.http.response.access_control_allow_headers.header_value=",
    "routing.http.response.access_control_allow_methods.header_value=",
    "routing.http.response.access_control_allow_origin.header_value=",
    "routing.http.response.access_control_expose_headers.header_value=",
    "routing.http.response.access_control_max_age.header_value=",
    "routing.http.response.content_security_policy.header_value=",
    "routing.http.response.strict_transport_security.header_value=",
    "routing.http.response.x_content_type_options.header_value=",
    "routing.http.response.x_frame_options.header_value=",
    "tcp.idle_timeout.seconds=350",
];

/// Returns a listener's attributes with those that ELB has for its protocol.
pub(crate) fn with_defaults(listener: &Listener) -> Vec<elb::ListenerAttribute> {
    let prefix = match listener.protocol.name() {
        "HTTP" => "routing.http.response.",
        "HTTPS" => "routing.http.",
        _ => "tcp.",
    };
    let server_header = listener
        .attributes
        .server_header
        .unwrap_or(true)
        .to_string();
    let fixed = FIXED
        .iter()
        .filter_map(|pair| pair.split_once('='))
        .chain([(SERVER_HEADER, server_header.as_str())])
        .filter(|(key, _)| key.starts_with(prefix))
        .map(|(key, value)| attribute(key, value));
    to_proto(&listener.attributes)
        .into_iter()
        .chain(fixed)
        .collect()
}

/// Returns every attribute that can have more than one value.
pub(crate) fn settable(attributes: &ListenerAttributes) -> Vec<elb::ListenerAttribute> {
    let mut all = to_proto(attributes);
    all.push(attribute(
        SERVER_HEADER,
        &attributes.server_header.unwrap_or(true).to_string(),
    ));
    all.extend(
        attributes
            .trusted_proxies
            .is_empty()
            .then(|| attribute(TRUSTED_PROXIES, "")),
    );
    all
}

fn attribute(key: &str, value: &str) -> elb::ListenerAttribute {
    elb::ListenerAttribute {
        key: Some(key.to_owned()),
        value: Some(value.to_owned()),
    }
}

pub(crate) fn to_proto(attributes: &ListenerAttributes) -> Vec<elb::ListenerAttribute> {
    let proxies = &attributes.trusted_proxies;
    [
        (
            REQUESTS_PER_SECOND,
            attributes.requests_per_second.to_string(),
        ),
        (BURST, attributes.burst.to_string()),
        (ALLOWED, attributes.allowed_sources.join(",")),
        (DENIED, attributes.denied_sources.join(",")),
        (PROXY_PROTOCOL, attributes.proxy_protocol.to_string()),
    ]
    .into_iter()
    .chain((!proxies.is_empty()).then(|| (TRUSTED_PROXIES, proxies.join(","))))
    .map(|(key, value)| attribute(key, &value))
    .collect()
}

/// Parses attribute updates.
pub(crate) fn from_proto(
    given: &[elb::ListenerAttribute],
) -> Result<Vec<ListenerAttribute>, Rejection> {
    let each = given.iter().filter_map(|attribute| {
        let key = attribute.key.as_deref().unwrap_or_default();
        let value = attribute.value.as_deref().unwrap_or_default();
        Some(match key {
            REQUESTS_PER_SECOND => number(key, value).map(ListenerAttribute::RequestsPerSecond),
            BURST => number(key, value).map(ListenerAttribute::Burst),
            ALLOWED => Ok(ListenerAttribute::AllowedSources(ranges(value))),
            DENIED => Ok(ListenerAttribute::DeniedSources(ranges(value))),
            TRUSTED_PROXIES => Ok(ListenerAttribute::TrustedProxies(ranges(value))),
            PROXY_PROTOCOL => {
                one_of(key, value, ["false", "true"]).map(ListenerAttribute::ProxyProtocol)
            }
            SERVER_HEADER => {
                one_of(key, value, ["false", "true"]).map(ListenerAttribute::ServerHeader)
            }
            _ => return check_fixed("listener", FIXED, key, value).err().map(Err),
        })
    });
    each.collect()
}

/// Splits a comma-separated list. The core crate validates each range.
fn ranges(value: &str) -> Vec<String> {
    let each = value.split(',').map(str::trim);
    each.filter(|range| !range.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn described_attributes_round_trip() {
        let attributes = ListenerAttributes {
            requests_per_second: 5,
            burst: 10,
            allowed_sources: vec!["10.0.0.0/8".to_owned(), "2001:db8::/32".to_owned()],
            denied_sources: Vec::new(),
            trusted_proxies: Vec::new(),
            proxy_protocol: true,
            ssl_policy: None,
            shares_port: false,
            server_header: None,
            certificate_arn: None,
        };
        let read = from_proto(&to_proto(&attributes)).unwrap();
        assert_eq!(
            read,
            [
                ListenerAttribute::RequestsPerSecond(5),
                ListenerAttribute::Burst(10),
                ListenerAttribute::AllowedSources(attributes.allowed_sources),
                ListenerAttribute::DeniedSources(Vec::new()),
                ListenerAttribute::ProxyProtocol(true),
            ]
        );
    }

    #[test]
    fn a_key_or_a_value_that_is_not_known_is_named() {
        for (key, value, names) in [
            ("routing.http2.enabled", "true", "routing.http2"),
            (BURST, "many", "many"),
        ] {
            let message = from_proto(&[attribute(key, value)]).unwrap_err().message;
            assert!(message.contains(names), "{message}");
        }
    }
}
