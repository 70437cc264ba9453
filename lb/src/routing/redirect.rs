//! Builds the `Location` of a redirect rule.

use http::{HeaderValue, StatusCode};

use super::RequestAttributes;

/// The components of the redirect URL. A protocol of `None` keeps the request's. The others may refer to the request
/// with `#{protocol}`, `#{host}`, `#{port}`, `#{path}` and `#{query}`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Redirect {
    pub(crate) status: StatusCode,
    pub(crate) protocol: Option<&'static str>,
    pub(crate) host: String,
    pub(crate) port: String,
    pub(crate) path: String,
    pub(crate) query: String,
}

impl Redirect {
    /// Returns the redirect URL for a request received over `protocol` on `port`, or `None` if it is not a valid header
    /// value.
    pub(crate) fn location(
        &self,
        request: &RequestAttributes<'_>,
        protocol: &str,
        port: u16,
    ) -> Option<HeaderValue> {
        let own_port = port.to_string();
        let expand = |part: &str| {
            part.replace("#{protocol}", protocol)
                .replace("#{port}", &own_port)
                .replace("#{host}", request.host)
                .replace("#{path}", request.path.trim_start_matches('/'))
                .replace("#{query}", request.query.unwrap_or_default())
        };
        let scheme = self.protocol.unwrap_or(protocol);
        let port = expand(&self.port);
        // Without the default port, as browsers write it, so that the client does not request the same page twice.
        let colon_port = match (scheme, port.as_str()) {
            ("http", "80") | ("https", "443") => String::new(),
            (_, port) => format!(":{port}"),
        };
        let query = expand(&self.query);
        let mark = if query.is_empty() { "" } else { "?" };
        let (host, path) = (expand(&self.host), expand(&self.path));
        let location = format!("{scheme}://{host}{colon_port}{path}{mark}{query}");
        HeaderValue::try_from(location.into_bytes()).ok()
    }
}
