//! Classifies requests during a rollout.

use http::header::{ACCEPT, AsHeaderName, ORIGIN, REFERER, USER_AGENT};

use crate::counts::trial::{ClientId, Route};
use crate::routing::RequestAttributes;
use crate::upstream::X_FORWARDED_FOR;

/// That of `webmanifest`.
const MAX_EXTENSION_LENGTH: usize = 11;
const SCRIPTS: [&str; 2] = ["js", "mjs"];
/// These name a page or a program, and not a file that a page loads.
const PAGES: [&str; 9] = [
    "asp", "aspx", "cgi", "do", "htm", "html", "jsp", "php", "pl",
];
/// The values of `Sec-Fetch-Dest` that identify an asset whose path has no extension.
const DESTINATIONS: [&str; 4] = ["font", "image", "script", "style"];

fn header<'a>(request: &RequestAttributes<'a>, name: impl AsHeaderName) -> Option<&'a str> {
    request.headers.get(name)?.to_str().ok()
}

fn extension<'a>(request: &RequestAttributes<'a>) -> Option<&'a str> {
    let (_, name) = request.path.rsplit_once('/')?;
    let (_, extension) = name.rsplit_once('.')?;
    // A signed token has dots too.
    (extension.len() <= MAX_EXTENSION_LENGTH).then_some(extension)
}

/// Crawlers and uptime monitors call themselves `compatible`.
pub(super) fn is_from_browser(request: &RequestAttributes<'_>) -> bool {
    header(request, USER_AGENT)
        .is_some_and(|agent| agent.starts_with("Mozilla/") && !agent.contains("(compatible"))
}

pub(super) fn is_page_script(request: &RequestAttributes<'_>) -> bool {
    extension(request).is_some_and(|extension| SCRIPTS.contains(&extension))
        && is_from_browser(request)
}

/// Returns whether an HTML page cannot be the file that the request asks for.
pub(super) fn is_code(request: &RequestAttributes<'_>) -> bool {
    extension(request).is_some_and(|extension| extension == "css" || SCRIPTS.contains(&extension))
}

fn wants_page(request: &RequestAttributes<'_>) -> bool {
    header(request, ACCEPT).is_some_and(|types| types.contains("text/html"))
}

/// Returns whether a request is for a file that a page loads.
pub(super) fn is_asset(request: &RequestAttributes<'_>) -> bool {
    let is_file = match extension(request) {
        Some(extension) => !PAGES.contains(&extension),
        None => header(request, "sec-fetch-dest").is_some_and(|kind| DESTINATIONS.contains(&kind)),
    };
    is_file && !wants_page(request)
}

/// Returns whether a browser's request loads a new page. A form's POST still belongs to the page that has sent it.
pub(super) fn is_navigation(request: &RequestAttributes<'_>) -> bool {
    // Browsers send this header only over HTTPS and to localhost.
    let loads_page = match header(request, "sec-fetch-mode") {
        Some(mode) => mode == "navigate",
        None => {
            let is_from_page =
                request.headers.contains_key(REFERER) || request.headers.contains_key(ORIGIN);
            wants_page(request) || !(is_from_page || is_asset(request))
        }
    };
    loads_page && request.method == "GET"
}

/// Returns a client's place, from 0 to 999, in the order in which clients move to the new version. All load balancers agree on it.
///
/// A forged `X-Forwarded-For` lets a client choose only between versions that both have traffic.
pub(super) fn position(request: &RequestAttributes<'_>) -> u64 {
    hash_of_client(request) % 1000
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "any part of a hash will do"
)]
pub(super) fn client(request: &RequestAttributes<'_>) -> ClientId {
    hash_of_client(request) as ClientId
}

fn hash_of_client(request: &RequestAttributes<'_>) -> u64 {
    let source = request.source.to_string();
    let address = header(request, X_FORWARDED_FOR.clone())
        .and_then(|list| list.split(',').next())
        .unwrap_or(&source);
    hash(&mut [address].into_iter().chain(header(request, USER_AGENT)))
}

/// Requests that differ only in IDs have the same route.
pub(super) fn route(request: &RequestAttributes<'_>) -> Route {
    let words = request
        .path
        .split('/')
        .filter(|part| !part.contains(|character: char| character.is_ascii_digit()));
    1 << (hash(&mut words.chain([request.method])) % u64::from(Route::BITS))
}

/// FNV-1a, with its upper half folded in.
fn hash(parts: &mut dyn Iterator<Item = &str>) -> u64 {
    let hash = parts
        .flat_map(str::bytes)
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
    hash ^ (hash >> 32)
}
