//! Evaluates a WAF web ACL, before a listener's own rules.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use http::{HeaderName, StatusCode};
use ipnet::IpNet;
use roadstead_proto::lb;
use roadstead_proto::lb::statement::Kind;

use crate::addresses::Meter;
use crate::routing::{RequestAttributes, percent_decoded, without_dots};

/// The ranges of each IP set, sorted and disjoint. A set with an invalid range is missing, which invalidates the rules that use it.
#[derive(Debug)]
pub(crate) struct IpSets(BTreeMap<String, Arc<[IpNet]>>);

impl IpSets {
    pub(crate) fn new(sets: &BTreeMap<String, lb::IpSet>) -> Self {
        let parsed = sets.iter().filter_map(|(id, set)| {
            let ranges = set
                .ranges
                .iter()
                .map(|range| range.parse().ok())
                .collect::<Option<_>>()?;
            let mut ranges = IpNet::aggregate(&ranges);
            ranges.sort();
            Some((id.clone(), ranges.into()))
        });
        Self(parsed.collect())
    }
}

#[derive(Debug)]
pub(crate) struct WebAcl {
    rules: Vec<Rule>,
}

#[derive(Debug)]
struct Rule {
    /// Includes the limit, so that a changed limit starts new counts.
    key: String,
    statement: Statement,
    meter: Option<Arc<Meter>>,
    /// `None` allows the request.
    block: Option<StatusCode>,
}

#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) status: StatusCode,
    pub(crate) is_rate_limit: bool,
}

impl WebAcl {
    /// The error is the key of an invalid rule.
    pub(crate) fn new<'a>(acl: &'a lb::WebAcl, sets: &IpSets) -> Result<Self, &'a str> {
        let rules = acl
            .rules
            .iter()
            .map(|rule| Rule::new(rule, sets).ok_or(rule.key.as_str()));
        Ok(Self {
            rules: rules.collect::<Result<_, _>>()?,
        })
    }

    /// Counts a request, and returns the response if it is blocked.
    #[inline(never)]
    pub(crate) fn blocks(&self, request: &RequestAttributes<'_>, now: Instant) -> Option<Block> {
        let matches = |rule: &&Rule| {
            rule.statement.matches(request)
                && rule
                    .meter
                    .as_ref()
                    .is_none_or(|meter| meter.take(request.source, now).is_err())
        };
        let rule = self.rules.iter().find(matches)?;
        Some(Block {
            status: rule.block?,
            is_rate_limit: rule.meter.is_some(),
        })
    }

    pub(crate) fn meters(&self) -> impl Iterator<Item = &Arc<Meter>> {
        self.rules.iter().filter_map(|rule| rule.meter.as_ref())
    }
}

impl Rule {
    fn new(rule: &lb::WebAclRule, sets: &IpSets) -> Option<Self> {
        let window = Duration::from_secs(rule.window_seconds.into());
        Some(Self {
            key: format!("{} {}/{}", rule.key, rule.rate_limit, rule.window_seconds),
            statement: match &rule.statement {
                Some(statement) => Statement::new(statement, sets)?,
                None => Statement::All(Vec::new()),
            },
            meter: NonZeroU32::new(rule.rate_limit)
                .map(|limit| Arc::new(Meter::with_window(limit, window))),
            block: match rule.block_status {
                0 => None,
                status => Some(StatusCode::from_u16(status.try_into().ok()?).ok()?),
            },
        })
    }
}

/// Shares the counts of each rate rule between listeners, and between one routing table and the next.
#[derive(Debug, Default)]
pub(crate) struct RateCounts(BTreeMap<String, Weak<Meter>>);

impl RateCounts {
    pub(crate) fn carry_over(&mut self, mut acl: WebAcl) -> WebAcl {
        self.0.retain(|_, meter| meter.strong_count() > 0);
        for Rule { key, meter, .. } in &mut acl.rules {
            let Some(meter) = meter else { continue };
            match self.0.get(key).and_then(Weak::upgrade) {
                Some(existing) => *meter = existing,
                None => drop(self.0.insert(key.clone(), Arc::downgrade(meter))),
            }
        }
        acl
    }
}

#[derive(Debug)]
enum Statement {
    IpSet(Arc<[IpNet]>),
    Text(TextMatch),
    All(Vec<Self>),
    Any(Vec<Self>),
    NoneOf(Vec<Self>),
}

impl Statement {
    fn new(statement: &lb::Statement, sets: &IpSets) -> Option<Self> {
        let nested = |list: &lb::Statements| {
            list.statements
                .iter()
                .map(|inner| Self::new(inner, sets))
                .collect::<Option<_>>()
        };
        Some(match statement.kind.as_ref()? {
            Kind::IpSet(id) => Self::IpSet(Arc::clone(sets.0.get(id)?)),
            Kind::Text(text) => Self::Text(TextMatch::new(text)?),
            Kind::All(list) => Self::All(nested(list)?),
            Kind::Any(list) => Self::Any(nested(list)?),
            Kind::None(list) => Self::NoneOf(nested(list)?),
        })
    }

    fn matches(&self, request: &RequestAttributes<'_>) -> bool {
        match self {
            Self::IpSet(ranges) => {
                let before = ranges.partition_point(|range| range.network() <= request.source);
                ranges[..before]
                    .last()
                    .is_some_and(|range| range.contains(&request.source))
            }
            Self::Text(text) => text.matches(request),
            Self::All(list) => list.iter().all(|inner| inner.matches(request)),
            Self::Any(list) => list.iter().any(|inner| inner.matches(request)),
            Self::NoneOf(list) => !list.iter().any(|inner| inner.matches(request)),
        }
    }
}

type Transformation = fn(&[u8]) -> Vec<u8>;

fn url_decoded(text: &[u8]) -> Vec<u8> {
    percent_decoded(&Vec::from_iter(
        text.iter()
            .map(|byte| if *byte == b'+' { b' ' } else { *byte }),
    ))
}

#[derive(Debug)]
struct TextMatch {
    subject: Subject,
    transformations: Vec<Transformation>,
    compare: fn(&[u8], &[u8]) -> bool,
    text: Vec<u8>,
}

#[derive(Debug)]
enum Subject {
    Path,
    Query,
    Method,
    Header(HeaderName),
}

impl TextMatch {
    fn new(text: &lb::TextMatch) -> Option<Self> {
        let transformations = text
            .transformations
            .iter()
            .map(|name| -> Option<Transformation> {
                match name.as_str() {
                    "LOWERCASE" => Some(<[u8]>::to_ascii_lowercase),
                    "URL_DECODE" => Some(url_decoded),
                    "NORMALIZE_PATH" => Some(without_dots),
                    _ => None,
                }
            });
        Some(Self {
            subject: match text.subject.as_str() {
                ":path" => Subject::Path,
                ":query" => Subject::Query,
                ":method" => Subject::Method,
                name => Subject::Header(name.parse().ok()?),
            },
            transformations: transformations.collect::<Option<_>>()?,
            compare: match text.position.as_str() {
                "EXACTLY" => <[u8] as PartialEq>::eq,
                "STARTS_WITH" => <[u8]>::starts_with,
                "ENDS_WITH" => <[u8]>::ends_with,
                "CONTAINS" => |value, text| memchr::memmem::find(value, text).is_some(),
                _ => return None,
            },
            text: text.text.clone(),
        })
    }

    fn matches(&self, request: &RequestAttributes<'_>) -> bool {
        let matches = |value: &[u8]| {
            let value = self
                .transformations
                .iter()
                .fold(Cow::Borrowed(value), |value, transform| {
                    transform(&value).into()
                });
            (self.compare)(&value, &self.text)
        };
        match &self.subject {
            Subject::Path => matches(request.path.as_bytes()),
            Subject::Query => request.query.is_some_and(|query| matches(query.as_bytes())),
            Subject::Method => matches(request.method.as_bytes()),
            Subject::Header(name) => request
                .headers
                .get_all(name)
                .iter()
                .any(|value| matches(value.as_bytes())),
        }
    }
}
