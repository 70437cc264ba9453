//! The comparisons, `&&` and `||` that JSON and space-delimited patterns share.

use std::cmp::Ordering;

use regex::bytes::Regex;
use wildcard::WildcardBuilder;

use crate::expression;
use crate::matcher::Matcher;
use crate::scanner::{Parsed, Scanner, invalid, number};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

impl Comparison {
    pub(crate) const SYMBOLS: [(&str, Self); 7] = [
        ("==", Self::Equal),
        ("=", Self::Equal),
        ("!=", Self::NotEqual),
        ("<=", Self::AtMost),
        (">=", Self::AtLeast),
        ("<", Self::Less),
        (">", Self::Greater),
    ];

    pub(super) fn parse(scanner: &mut Scanner<'_>) -> Parsed<Self> {
        scanner
            .one_of(&Self::SYMBOLS)
            .map_or_else(|| scanner.expected("=, !=, <, <=, > or >="), Ok)
    }

    pub(crate) fn holds(self, ordering: Ordering) -> bool {
        match self {
            Self::Equal => ordering.is_eq(),
            Self::NotEqual => ordering.is_ne(),
            Self::Less => ordering.is_lt(),
            Self::AtMost => ordering.is_le(),
            Self::Greater => ordering.is_gt(),
            Self::AtLeast => ordering.is_ge(),
        }
    }
}

#[derive(Debug, Clone)]
pub(crate) enum Test {
    /// `*` matches any text.
    Text(String),
    Number(Comparison, f64),
    Regex(Regex),
    Not(Box<Test>),
    /// `IS NULL`, `IS TRUE` or `IS FALSE`.
    Is(serde_json::Value),
    NotExists,
}

impl Test {
    fn parse(scanner: &mut Scanner<'_>) -> Parsed<Self> {
        if scanner.eat("IS") {
            let value =
                scanner.one_of(&[("NULL", None), ("TRUE", Some(true)), ("FALSE", Some(false))]);
            return value.map_or_else(
                || scanner.expected("NULL, TRUE or FALSE"),
                |value| Ok(Self::Is(value.into())),
            );
        }
        if scanner.eat("NOT") {
            return scanner.require("EXISTS").map(|()| Self::NotExists);
        }
        let comparison = Comparison::parse(scanner)?;
        if let Some(expression) = scanner.delimited("%")? {
            return Self::Regex(expression::compile(&expression)?).under(comparison);
        }
        if let Some(text) = scanner.delimited("\"'")? {
            return Self::Text(text).under(comparison);
        }
        match scanner
            .take_while(|character| !character.is_whitespace() && !"&|,()]}".contains(character))
        {
            "" => scanner.expected("a value"),
            word => Self::compare(comparison, word),
        }
    }

    pub(super) fn compare(comparison: Comparison, value: &str) -> Parsed<Self> {
        /// Longer numbers are IDs, which a double would round.
        const MAX_DIGITS: usize = 15;
        match (number(value), comparison) {
            (Some(_), Comparison::Equal | Comparison::NotEqual) if value.len() > MAX_DIGITS => {
                Self::Text(value.to_owned()).under(comparison)
            }
            (Some(number), Comparison::NotEqual) => {
                Self::Number(Comparison::Equal, number).under(comparison)
            }
            (Some(number), _) => Ok(Self::Number(comparison, number)),
            (None, _) => Self::Text(value.to_owned()).under(comparison),
        }
    }

    fn under(self, comparison: Comparison) -> Parsed<Self> {
        match comparison {
            Comparison::Equal => Ok(self),
            Comparison::NotEqual => Ok(Self::Not(Box::new(self))),
            Comparison::Less | Comparison::AtMost | Comparison::Greater | Comparison::AtLeast => {
                invalid("<, <=, > and >= need a number")
            }
        }
    }

    pub(super) fn accepts(&self, value: &str) -> bool {
        match self {
            Self::Text(glob) => matches_glob(glob, value),
            Self::Number(comparison, limit) => number(value)
                .and_then(|value| value.partial_cmp(limit))
                .is_some_and(|ordering| comparison.holds(ordering)),
            Self::Regex(regex) => regex.is_match(value.as_bytes()),
            Self::Not(test) => !test.accepts(value),
            Self::Is(_) | Self::NotExists => false,
        }
    }
}

fn matches_glob(glob: &str, value: &str) -> bool {
    let wildcard = WildcardBuilder::new(glob.as_bytes())
        .without_one_metasymbol()
        .without_escape()
        .build();
    wildcard.is_ok_and(|wildcard| wildcard.is_match(value.as_bytes()))
}

#[derive(Debug, Clone)]
pub(crate) enum Condition<Selector> {
    Test(Selector, Test),
    All(Vec<Self>),
    Any(Vec<Self>),
}

impl<Selector> Condition<Selector> {
    pub(super) fn parse(
        scanner: &mut Scanner<'_>,
        selector: fn(&mut Scanner<'_>) -> Parsed<Selector>,
    ) -> Parsed<Self> {
        let operand = |scanner: &mut Scanner<'_>| {
            if !scanner.eat("(") {
                return Ok(Self::Test(selector(scanner)?, Test::parse(scanner)?));
            }
            let inner = scanner.nested(|scanner| Self::parse(scanner, selector))?;
            scanner.require(")").map(|()| inner)
        };
        scanner
            .separated("||", |scanner| {
                scanner.separated("&&", operand).map(Self::All)
            })
            .map(Self::Any)
    }

    pub(super) fn holds(&self, passes: &dyn Fn(&Selector, &Test) -> bool) -> bool {
        match self {
            Self::Test(selector, test) => passes(selector, test),
            Self::All(parts) => parts.iter().all(|part| part.holds(passes)),
            Self::Any(parts) => parts.iter().any(|part| part.holds(passes)),
        }
    }

    pub(super) fn selectors(&self) -> Vec<&Selector> {
        match self {
            Self::Test(selector, _) => vec![selector],
            Self::All(parts) | Self::Any(parts) => parts.iter().flat_map(Self::selectors).collect(),
        }
    }

    /// Returns a cheap test that every matching event passes.
    pub(super) fn required_text(&self) -> Matcher {
        match self {
            Self::Test(_, Test::Text(glob)) => Matcher::words_of(glob),
            Self::Test(..) => Matcher::default(),
            Self::All(parts) => Matcher::all(parts.iter().map(Self::required_text)),
            Self::Any(parts) => Matcher::any(parts.iter().map(Self::required_text)),
        }
    }
}
