//! Response heads for forwarding to clients.
//!
//! Between an HTTP/1.1 target and client, all but the hop-by-hop headers are forwarded unchanged. They are therefore
//! stored as offsets into the original bytes instead of in a map.

use bytes::Bytes;
use http::header::{CONNECTION, CONTENT_LENGTH, UPGRADE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, response};

/// A response head. Usually boxed, because it is moved often.
#[derive(Debug)]
pub struct ResponseHead {
    pub status: StatusCode,
    /// The reason phrase, if it differs from the canonical one.
    pub reason: Option<Bytes>,
    pub headers: Headers,
}

impl ResponseHead {
    /// Converts the head to `Parts`, for HTTP/2.
    pub fn into_parts(self) -> response::Parts {
        let (mut parts, ()) = http::Response::new(()).into_parts();
        parts.status = self.status;
        parts.headers = self.headers.into_map();
        if parts.status == StatusCode::UPGRADE_REQUIRED {
            // HTTP/2 has neither (RFC 9113 8.2.2 and 8.6).
            parts.headers.remove(CONNECTION);
            parts.headers.remove(UPGRADE);
        }
        parts
    }
}

impl From<response::Parts> for ResponseHead {
    fn from(mut parts: response::Parts) -> Self {
        // An HTTP/2 response may repeat `Content-Length` (RFC 9110 8.6). Conflicting values were already rejected.
        if parts.headers.get_all(CONTENT_LENGTH).iter().count() > 1
            && let Some(length) = parts.headers.remove(CONTENT_LENGTH)
        {
            parts.headers.insert(CONTENT_LENGTH, length);
        }
        Self {
            status: parts.status,
            reason: None,
            headers: Headers::Map(parts.headers),
        }
    }
}

/// Raw HTTP/1.1 header lines or a header map.
#[derive(Debug)]
pub enum Headers {
    Lines(Lines),
    Map(HeaderMap),
}

impl Headers {
    pub fn append(&mut self, name: HeaderName, value: HeaderValue) {
        match self {
            Self::Lines(lines) => lines.added.push((name, value)),
            Self::Map(map) => drop(map.append(name, value)),
        }
    }

    /// Calls `show` with each header. Names may be in upper or lower case.
    pub fn each(&self, mut show: impl FnMut(&[u8], &[u8])) {
        match self {
            Self::Lines(lines) => {
                for (name, value) in lines.read() {
                    show(name, value);
                }
                for (name, value) in &lines.added {
                    show(name.as_str().as_bytes(), value.as_bytes());
                }
            }
            Self::Map(map) => {
                for (name, value) in map {
                    show(name.as_str().as_bytes(), value.as_bytes());
                }
            }
        }
    }

    /// Returns whether `Content-Length` is present.
    pub fn have_a_length(&self) -> bool {
        match self {
            Self::Lines(lines) => lines.has_length,
            Self::Map(map) => map.contains_key(CONTENT_LENGTH),
        }
    }

    pub fn into_map(self) -> HeaderMap {
        match self {
            Self::Map(map) => map,
            Self::Lines(lines) => {
                let mut map = HeaderMap::with_capacity(lines.lines.len() + lines.added.len());
                for (name, value) in lines.read() {
                    let name = HeaderName::from_bytes(name);
                    let value = HeaderValue::from_maybe_shared(lines.head.slice_ref(value));
                    // Always succeeds, because the parser validated both.
                    if let (Ok(name), Ok(value)) = (name, value) {
                        map.append(name, value);
                    }
                }
                map.extend(lines.added);
                map
            }
        }
    }
}

/// The header lines to forward, as offsets into the original head.
#[derive(Debug)]
pub struct Lines {
    head: Bytes,
    lines: Vec<Line>,
    has_length: bool,
    /// Headers that are not in the head.
    added: Vec<(HeaderName, HeaderValue)>,
}

/// Where a line is in its head.
#[derive(Debug, Clone, Copy)]
struct Line {
    name: (usize, usize),
    value: (usize, usize),
}

impl Lines {
    /// Returns an empty list of lines of `head`, with room for `count`.
    pub fn from_head(head: Bytes, count: usize) -> Self {
        Self {
            head,
            lines: Vec::with_capacity(count),
            has_length: false,
            added: Vec::new(),
        }
    }

    /// Adds a line. Both parts must be slices of the head, because only their positions are kept.
    pub fn push(&mut self, name: &str, value: &[u8]) {
        self.has_length |= name.eq_ignore_ascii_case(CONTENT_LENGTH.as_str());
        let position = |part: &[u8]| {
            let start = part.as_ptr().addr() - self.head.as_ptr().addr();
            (start, start + part.len())
        };
        self.lines.push(Line {
            name: position(name.as_bytes()),
            value: position(value),
        });
    }

    /// Adds a `Content-Length` that was received as a list of equal values.
    pub fn push_length(&mut self, length: u64) {
        self.has_length = true;
        self.added.push((CONTENT_LENGTH, length.into()));
    }

    /// Removes all lines of that name.
    pub fn remove(&mut self, name: &HeaderName) {
        let head = &self.head;
        self.lines
            .retain(|line| !part(head, line.name).eq_ignore_ascii_case(name.as_str().as_bytes()));
        self.added.retain(|(added, _)| added != name);
        self.has_length &= *name != CONTENT_LENGTH;
    }

    fn read(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let lines = self.lines.iter();
        lines.map(|line| (part(&self.head, line.name), part(&self.head, line.value)))
    }
}

fn part(head: &[u8], (start, end): (usize, usize)) -> &[u8] {
    &head[start..end]
}
