//! Serves the embedded `web/` files, with a Content Security Policy that restricts pages to this server.

use std::borrow::Cow;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;
use std::{env, fs};

use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, Response, StatusCode};

const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
/// Environment variable naming a directory that debug builds serve from, so that edits appear without a rebuild.
const DIRECTORY: &str = "ROADSTEAD_CONSOLE_FILES";

/// Requiring Trusted Types while allowing no policy stops the browser from interpreting any string as markup or code.
const POLICY: &str = "default-src 'none'; script-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";
const POLICY_OF_PAGES: &str = "style-src 'self'; frame-src 'self'; frame-ancestors 'none'";
/// The terminal generates inline styles, so it runs in a separate frame.
const POLICY_OF_TERMINAL: &str = "style-src 'self' 'unsafe-inline'; frame-ancestors 'self'";

/// Answers a request for a path below `web/`; `None` if there is no such file.
#[must_use]
pub fn respond(path: &str, headers: &HeaderMap) -> Option<Response<Vec<u8>>> {
    let path = if path.is_empty() { "index.html" } else { path };
    let content = read(path)?;
    let mut hasher = DefaultHasher::new();
    hasher.write(&content);
    let tag = format!("\"{:x}\"", hasher.finish());
    let (status, body) = if headers
        .get(IF_NONE_MATCH)
        .is_some_and(|known| *known == tag)
    {
        (StatusCode::NOT_MODIFIED, Vec::new())
    } else {
        (StatusCode::OK, content.into_owned())
    };
    let more = if path == "terminal.html" {
        POLICY_OF_TERMINAL
    } else {
        POLICY_OF_PAGES
    };
    let response = Response::builder()
        .status(status)
        .header(CONTENT_TYPE, content_type(path))
        .header(CONTENT_SECURITY_POLICY, format!("{POLICY}; {more}"))
        .header(X_CONTENT_TYPE_OPTIONS, "nosniff")
        .header(REFERRER_POLICY, "no-referrer")
        .header(CACHE_CONTROL, "no-cache")
        .header(ETAG, tag);
    Some(response.body(body).expect("the headers are ASCII"))
}

fn read(path: &str) -> Option<Cow<'static, [u8]>> {
    if path
        .split('/')
        .any(|part| part.is_empty() || part.starts_with('.'))
    {
        return None;
    }
    if cfg!(debug_assertions)
        && let Some(directory) = env::var_os(DIRECTORY)
    {
        return fs::read(Path::new(&directory).join(path))
            .ok()
            .map(Cow::Owned);
    }
    FILES
        .iter()
        .find(|(name, _)| *name == path)
        .map(|(_, content)| Cow::Borrowed(*content))
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_the_browser_has_is_not_sent_again() {
        let first = respond("", &HeaderMap::new()).unwrap();
        assert!(first.body().starts_with(b"<!doctype html>"));
        let known = HeaderMap::from_iter([(IF_NONE_MATCH, first.headers()[ETAG].clone())]);
        assert_eq!(
            respond("", &known).unwrap().status(),
            StatusCode::NOT_MODIFIED
        );
        assert_eq!(respond("main.js", &known).unwrap().status(), StatusCode::OK);
    }
}
