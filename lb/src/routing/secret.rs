//! Checks secret header values and passwords. A load balancer knows only their SHA-256 digests.
//!
//! A browser sends one `Authorization` header, so an application's own token displaces the password. A client that has given the password
//! therefore gets a cookie that admits it too. The cookie is an HMAC of the host name under the digest. Every node can check it, and a
//! new password invalidates it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::{HeaderMap, HeaderName, HeaderValue};
use ring::digest::{SHA256, digest};
use ring::hmac;

use crate::login::cookies;

const COOKIE_PREFIX: &str = "roadstead-password-";

/// Comparing digests reveals nothing about the secret through timing.
pub(super) fn has_digest(secret: &[u8], expected: &[u8]) -> bool {
    digest(&SHA256, secret).as_ref() == expected
}

/// The password in HTTP Basic credentials, with any user name.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Password {
    pub(crate) header: HeaderName,
    pub(crate) digest: Vec<u8>,
}

impl Password {
    pub(super) fn admits(&self, host: &str, headers: &HeaderMap) -> bool {
        let mut values = headers.get_all(&self.header).iter();
        values.any(|value| self.is_in(value)) || self.has_cookie(host, headers)
    }

    /// Returns the `Set-Cookie` value for an admitted client that lacks the cookie. The cookie lasts until the browser closes.
    pub(crate) fn new_cookie(
        &self,
        host: &str,
        headers: &HeaderMap,
        is_https: bool,
    ) -> Option<String> {
        (!self.has_cookie(host, headers)).then(|| {
            let secure = if is_https { "; Secure" } else { "" };
            format!(
                "{}; Path=/; HttpOnly; SameSite=Lax{secure}",
                self.cookie(host)
            )
        })
    }

    /// Removes the password and its cookie. The application's own credentials stay.
    pub(crate) fn remove(&self, headers: &mut HeaderMap) {
        let values = headers.get_all(&self.header).iter();
        let others = Vec::from_iter(values.filter(|value| !self.is_in(value)).cloned());
        headers.remove(&self.header);
        for value in others {
            headers.append(&self.header, value);
        }
        cookies::retain(headers, |pair| !pair.starts_with(COOKIE_PREFIX.as_bytes()));
    }

    fn is_in(&self, value: &HeaderValue) -> bool {
        let credentials = value
            .as_bytes()
            .split_at_checked("Basic ".len())
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case(b"Basic "))
            .and_then(|(_, encoded)| STANDARD.decode(encoded.trim_ascii()).ok());
        credentials.is_some_and(|text| {
            text.splitn(2, |byte| *byte == b':')
                .nth(1)
                .is_some_and(|password| has_digest(password, &self.digest))
        })
    }

    /// Returns `NAME=VALUE`. The name differs for each password, because the paths of one host can have several.
    fn cookie(&self, host: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.digest);
        let tag = hmac::sign(&key, host.to_ascii_lowercase().as_bytes());
        let (name, value) = tag.as_ref().split_at(4);
        format!(
            "{COOKIE_PREFIX}{}={}",
            hex::encode(name),
            hex::encode(value)
        )
    }

    fn has_cookie(&self, host: &str, headers: &HeaderMap) -> bool {
        let expected = digest(&SHA256, self.cookie(host).as_bytes());
        cookies::pairs(headers)
            .filter(|pair| pair.starts_with(COOKIE_PREFIX.as_bytes()))
            .any(|pair| has_digest(pair, expected.as_ref()))
    }
}

#[cfg(test)]
mod tests {
    use http::header::{AUTHORIZATION, COOKIE};

    use super::*;

    /// The credentials `me:open`.
    const BASIC: &str = "Basic bWU6b3Blbg==";

    fn password(text: &str) -> Password {
        Password {
            header: AUTHORIZATION,
            digest: digest(&SHA256, text.as_bytes()).as_ref().to_vec(),
        }
    }

    fn headers(authorization: &str, cookies: &str) -> HeaderMap {
        let pairs = [(AUTHORIZATION, authorization), (COOKIE, cookies)];
        HeaderMap::from_iter(pairs.map(|(name, value)| (name, value.parse().unwrap())))
    }

    #[test]
    fn the_cookie_admits_only_to_its_host_and_with_its_password() {
        let (open, first) = (password("open"), headers(BASIC, "a=1"));
        let line = open.new_cookie("shop.example", &first, true).unwrap();
        let (cookie, attributes) = line.split_once("; ").unwrap();
        assert_eq!(attributes, "Path=/; HttpOnly; SameSite=Lax; Secure");
        assert!(
            !open
                .new_cookie("shop.example", &first, false)
                .unwrap()
                .contains("Secure")
        );

        let later = headers("Bearer token", &format!("a=1; {cookie}"));
        assert!(open.admits("Shop.example", &later));
        assert_eq!(open.new_cookie("shop.example", &later, true), None);
        assert!(!open.admits("admin.shop.example", &later));
        assert!(!password("new").admits("shop.example", &later));
        assert!(!open.admits(
            "shop.example",
            &headers("Bearer token", &cookie[..cookie.len() - 1])
        ));
    }

    #[test]
    fn the_application_gets_only_its_own_credentials() {
        let open = password("open");
        let cookies = format!("a=1; {}; b=2", open.cookie("shop.example"));
        for (sent, forwarded) in [
            (BASIC, None),
            ("Bearer token", Some("Bearer token")),
            ("Basic bWU6b3du", Some("Basic bWU6b3du")),
        ] {
            let mut headers = headers(sent, &cookies);
            open.remove(&mut headers);
            assert_eq!(
                headers
                    .get(AUTHORIZATION)
                    .map(|value| value.to_str().unwrap()),
                forwarded
            );
            assert_eq!(headers[COOKIE], "a=1; b=2");
        }
    }
}
