//! Classifies requests during a rollout.

use http::header::USER_AGENT;

use crate::counts::trial::Route;
use crate::routing::RequestAttributes;
use crate::upstream::X_FORWARDED_FOR;

const SCRIPTS: [&str; 2] = ["js", "mjs"];
const OTHER_ASSETS: [&str; 14] = [
    "avif", "css", "gif", "ico", "jpeg", "jpg", "map", "png", "svg", "ttf", "wasm", "webp", "woff",
    "woff2",
];

pub(super) fn is_from_browser(request: &RequestAttributes<'_>) -> bool {
    request
        .headers
        .get(USER_AGENT)
        .is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
}

pub(super) fn is_page_script(request: &RequestAttributes<'_>) -> bool {
    is_script(request.path) && is_from_browser(request)
}

fn is_script(path: &str) -> bool {
    path.rsplit_once('.')
        .is_some_and(|(_, extension)| SCRIPTS.contains(&extension))
}

/// Returns whether a path names a file that a page loads.
pub(super) fn is_asset(path: &str) -> bool {
    is_script(path)
        || path
            .rsplit_once('.')
            .is_some_and(|(_, extension)| OTHER_ASSETS.contains(&extension))
}

/// Returns a client's place, from 0 to 999, in the order in which clients move to the new version. All load balancers agree on it.
///
/// A forged `X-Forwarded-For` lets a client choose only between versions that both have traffic.
pub(super) fn position(request: &RequestAttributes<'_>) -> u64 {
    let header = |name| {
        request
            .headers
            .get(name)
            .and_then(|value| value.to_str().ok())
    };
    let source = request.source.to_string();
    let address = header(X_FORWARDED_FOR.clone())
        .and_then(|list| list.split(',').next())
        .unwrap_or(&source);
    hash(&mut [address].into_iter().chain(header(USER_AGENT))) % 1000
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
