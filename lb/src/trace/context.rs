//! Reads and writes the two trace headers: `traceparent` of W3C Trace Context, and `X-Amzn-Trace-Id`.

use std::time::UNIX_EPOCH;

use http::{HeaderMap, HeaderName, HeaderValue};

static TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
static TRACESTATE: HeaderName = HeaderName::from_static("tracestate");
static AMAZON: HeaderName = HeaderName::from_static("x-amzn-trace-id");

const SAMPLED: u8 = 1;
/// The flags that are defined: sampled, and random trace id. Others must not be passed on.
const KNOWN_FLAGS: u8 = 3;
/// An X-Ray trace ID is a timestamp in seconds followed by this many random bits.
const RANDOM_BITS: u32 = 96;
const RANDOM_PART: u128 = (1 << RANDOM_BITS) - 1;

/// A request's trace context.
#[derive(Debug, Clone, Copy)]
pub(super) struct Context {
    pub(super) trace: u128,
    /// The client's span.
    pub(super) parent: Option<u64>,
    /// The load balancer's span.
    pub(super) span: u64,
    flags: u8,
}

impl Context {
    /// Starts a new trace.
    pub(super) fn random(is_sampled: bool) -> Self {
        let seconds = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
        Self {
            trace: (u128::from(seconds) << RANDOM_BITS) | rand::random_range(1..=RANDOM_PART),
            parent: None,
            span: rand::random_range(1..=u64::MAX),
            flags: u8::from(is_sampled),
        }
    }

    pub(super) fn is_sampled(self) -> bool {
        self.flags & SAMPLED != 0
    }

    /// Continues the trace that the headers name, or else `fresh`, and writes the headers for the target.
    pub(super) fn pass_on(headers: &mut HeaderMap, fresh: Self, sends_spans: bool) -> Self {
        let w3c = only(headers, &TRACEPARENT).and_then(|text| fresh.below_w3c(text));
        let known = w3c.or_else(|| fresh.below_amazon(only(headers, &AMAZON)?));
        let context = known.unwrap_or(fresh);
        let Self {
            trace,
            parent,
            span,
            flags,
        } = context;
        if w3c.is_none() {
            headers.remove(&TRACESTATE);
        }
        // Naming an unexported span as the parent would leave a gap in the trace.
        let is_sent = sends_spans && context.is_sampled();
        if is_sent || w3c.is_none() {
            let parent = parent.filter(|_| !is_sent).unwrap_or(span);
            set(
                headers,
                &TRACEPARENT,
                format!("00-{trace:032x}-{parent:016x}-{flags:02x}"),
            );
        }
        let given = only(headers, &AMAZON).unwrap_or_default();
        if field(given, "Root").is_none() {
            let (time, random) = (trace >> RANDOM_BITS, trace & RANDOM_PART);
            let separator = if given.is_empty() { "" } else { ";" };
            let value = format!("Root=1-{time:08x}-{random:024x}{separator}{given}");
            set(headers, &AMAZON, value);
        }
        context
    }

    fn below_w3c(self, text: &str) -> Option<Self> {
        let mut parts = text.split('-');
        let version: u8 = hex(parts.next()?, 2)?;
        let (trace, parent) = (hex(parts.next()?, 32)?, hex(parts.next()?, 16)?);
        let flags: u8 = hex(parts.next()?, 2)?;
        // A later version may have more parts.
        let is_valid =
            version != 0xff && (version > 0 || parts.next().is_none()) && trace != 0 && parent != 0;
        is_valid.then_some(Self {
            trace,
            parent: Some(parent),
            flags: flags & KNOWN_FLAGS,
            ..self
        })
    }

    fn below_amazon(self, text: &str) -> Option<Self> {
        let (time, random) = field(text, "Root")?.strip_prefix("1-")?.split_once('-')?;
        let trace = (hex::<u128>(time, 8)? << RANDOM_BITS) | hex::<u128>(random, 24)?;
        let parent = field(text, "Parent")
            .and_then(|id| hex(id, 16))
            .filter(|id| *id != 0);
        let flags = match field(text, "Sampled") {
            Some("0") => 0,
            Some("1") => SAMPLED,
            Some(_) | None => self.flags,
        };
        (trace != 0).then_some(Self {
            trace,
            parent,
            flags,
            ..self
        })
    }
}

/// Returns a header's text if the header occurs exactly once.
fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut all = headers.get_all(name).iter();
    all.next().filter(|_| all.next().is_none())?.to_str().ok()
}

fn set(headers: &mut HeaderMap, name: &HeaderName, text: String) {
    let value = HeaderValue::try_from(text).expect("digits and the text of a header are a value");
    // If the header map is full, forward the request without this header.
    drop(headers.try_insert(name, value));
}

fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split(';')
        .find_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='))
}

/// Parses exactly `digits` lowercase hexadecimal digits.
fn hex<T: TryFrom<u128>>(text: &str, digits: usize) -> Option<T> {
    if text.len() != digits
        || !text
            .bytes()
            .all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
    {
        return None;
    }
    u128::from_str_radix(text, 16).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const ROOT: &str = "Root=1-0af76519-16cd43dd8448eb211c80319c";

    fn passed_on(given: &[(&HeaderName, &str)], sends_spans: bool) -> HeaderMap {
        let mut headers = given
            .iter()
            .map(|(name, text)| ((*name).clone(), text.parse().unwrap()))
            .collect();
        let fresh = Context {
            trace: 7,
            parent: None,
            span: 9,
            flags: SAMPLED,
        };
        Context::pass_on(&mut headers, fresh, sends_spans);
        headers
    }

    #[test]
    fn either_header_gives_the_other_its_trace() {
        let headers = passed_on(
            &[
                (&TRACEPARENT, CLIENT),
                (&TRACESTATE, "a=b"),
                (&AMAZON, "Own=1"),
            ],
            false,
        );
        assert_eq!(headers[&TRACEPARENT], CLIENT);
        assert_eq!(headers[&TRACESTATE], "a=b");
        assert_eq!(headers[&AMAZON], format!("{ROOT};Own=1"));
        let amazon = format!("{ROOT};Parent=b7ad6b7169203331;Sampled=0");
        let headers = passed_on(&[(&AMAZON, &amazon)], true);
        assert_eq!(headers[&TRACEPARENT], CLIENT.replace("-01", "-00"));
        assert_eq!(headers[&AMAZON], amazon);
    }

    #[test]
    fn a_span_that_is_sent_becomes_the_parent_also_of_a_later_version() {
        for given in [CLIENT.to_owned(), CLIENT.replace("00-", "01-") + "-more"] {
            let headers = passed_on(&[(&TRACEPARENT, &given)], true);
            assert_eq!(
                headers[&TRACEPARENT],
                CLIENT.replace("b7ad6b7169203331", "0000000000000009")
            );
        }
    }

    #[test]
    fn an_invalid_traceparent_begins_a_new_trace_without_its_state() {
        let fresh = format!("00-{:032x}-{:016x}-01", 7, 9);
        for given in [
            String::new(),
            CLIENT.to_uppercase(),
            CLIENT.replace("00-", "ff-"),
            CLIENT.replace("-0a", "-+a"),
            CLIENT.replace("b7ad6b7169203331", "0000000000000000"),
            format!("{CLIENT}-more"),
        ] {
            let headers = passed_on(&[(&TRACEPARENT, &given), (&TRACESTATE, "a=b")], false);
            assert_eq!(headers[&TRACEPARENT], fresh, "{given}");
            assert!(!headers.contains_key(&TRACESTATE));
        }
        assert_eq!(
            passed_on(&[(&TRACEPARENT, CLIENT); 2], false)[&TRACEPARENT],
            fresh
        );
    }
}
