//! Command-line flags for a listener's rate limits and source restrictions.

use std::net::IpAddr;

use clap::builder::NonEmptyStringValueParser;
use roadstead_client::proto::elb::ListenerAttribute;

/// Omitted settings keep their current values.
#[derive(Debug, Default, clap::Args)]
#[group(skip)]
pub(crate) struct Args {
    /// Maximum requests per second from each client address (0 for unlimited).
    #[arg(long, value_name = "COUNT")]
    rate_limit: Option<u32>,
    /// Requests that a client address can send at once.
    ///
    /// 0 means the value of --rate-limit.
    #[arg(long, value_name = "COUNT")]
    burst: Option<u32>,
    /// Accept connections only from these addresses or ranges.
    ///
    /// Use a comma-separated list, such as 192.0.2.0/24,198.51.100.7. `any` clears the list.
    #[arg(long, value_name = "RANGES", value_parser = NonEmptyStringValueParser::new())]
    allow: Option<String>,
    /// Reject connections from these addresses or ranges.
    ///
    /// Use a comma-separated list, such as 192.0.2.0/24,198.51.100.7. `none` clears the list.
    #[arg(long, value_name = "RANGES", value_parser = NonEmptyStringValueParser::new())]
    deny: Option<String>,
    /// Take the client's address from X-Forwarded-For in requests from these addresses or ranges, such as a CDN's.
    ///
    /// Rules, rate limits, web ACLs and logs then use that address. `none` clears the list.
    #[arg(long, value_name = "RANGES", value_parser = NonEmptyStringValueParser::new())]
    trusted_proxies: Option<String>,
    /// Whether to require a PROXY protocol header on each connection.
    ///
    /// Clients can forge the address in the header, so restrict the listener to your proxies with --allow.
    #[arg(long, value_name = "BOOL")]
    proxy_protocol: Option<bool>,
}

impl Args {
    /// Returns the attributes that were given.
    pub(crate) fn attributes(&self) -> Vec<ListenerAttribute> {
        let number = |number: Option<u32>| number.map(|number| number.to_string());
        let ranges = |given: &Option<String>, nothing: &str| match given.as_deref()? {
            text if text == nothing => Some(String::new()),
            text => Some(text.split(',').map(range).collect::<Vec<_>>().join(",")),
        };
        let each = [
            (
                "roadstead.rate_limit.requests_per_second",
                number(self.rate_limit),
            ),
            ("roadstead.rate_limit.burst", number(self.burst)),
            ("roadstead.source_ips.allowed", ranges(&self.allow, "any")),
            ("roadstead.source_ips.denied", ranges(&self.deny, "none")),
            (
                "roadstead.trusted_proxies",
                ranges(&self.trusted_proxies, "none"),
            ),
            (
                "roadstead.proxy_protocol.enabled",
                self.proxy_protocol.map(|on| on.to_string()),
            ),
        ];
        let given = each.into_iter().filter(|(_, value)| value.is_some());
        given
            .map(|(key, value)| ListenerAttribute {
                key: Some(key.to_owned()),
                value,
            })
            .collect()
    }
}

/// Converts a bare IP address to a CIDR range, because the API accepts only ranges. Other text is passed through for
/// the API to validate.
fn range(text: &str) -> String {
    match text.trim().parse() {
        Ok(IpAddr::V4(address)) => format!("{address}/32"),
        Ok(IpAddr::V6(address)) => format!("{address}/128"),
        Err(_) => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_given_flags_are_sent_and_any_clears_a_list() {
        assert_eq!(Args::default().attributes(), []);
        let args = Args {
            rate_limit: Some(0),
            allow: Some("any".into()),
            deny: Some("10.0.0.0/8,192.0.2.0/24".into()),
            ..Args::default()
        };
        let values = args
            .attributes()
            .into_iter()
            .filter_map(|attribute| attribute.value);
        assert!(values.eq(["0", "", "10.0.0.0/8,192.0.2.0/24"]));
    }

    #[test]
    fn an_address_is_a_range_of_one() {
        let args = Args {
            allow: Some("192.0.2.66, 2001:db8::1,10.0.0.0/8".into()),
            deny: Some("somebody".into()),
            ..Args::default()
        };
        let values = args
            .attributes()
            .into_iter()
            .filter_map(|attribute| attribute.value);
        assert!(values.eq(["192.0.2.66/32,2001:db8::1/128,10.0.0.0/8", "somebody"]));
    }
}
