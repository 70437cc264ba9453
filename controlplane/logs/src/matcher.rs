//! A condition on the text of an event, and the shortcuts that it allows.

pub(crate) mod pattern;

use std::ops::Range;

use memchr::memmem::Finder;
use regex::bytes::Regex;
use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};

use self::pattern::Structured;
use crate::Prefilter;
use crate::block::{Block, Event};
use crate::expression::compile;
use crate::scanner::{Parsed, SyntaxError};

#[derive(Debug, Clone)]
pub struct Matcher(Node);

#[derive(Debug, Clone)]
enum Node {
    Text(Box<Finder<'static>>),
    Regex {
        regex: Regex,
        prefilter: Prefilter,
        /// It uses `\A` or `\z`, so it cannot run over a whole block.
        is_anchored: bool,
    },
    Structured(Structured),
    Not(Box<Matcher>),
    All(Vec<Matcher>),
    Any(Vec<Matcher>),
}

impl Default for Matcher {
    /// Matches every event.
    fn default() -> Self {
        Self::all([])
    }
}

impl Matcher {
    #[must_use]
    pub fn text(text: &str) -> Self {
        Self(Node::Text(Box::new(Finder::new(text).into_owned())))
    }

    /// # Errors
    /// Fails if the text is too long.
    pub fn text_in_any_case(text: &str) -> Parsed<Self> {
        // In Unicode, K and S have further cases, which would weaken the prefilter.
        Self::regex(&format!(
            "(?{}){}",
            if text.is_ascii() { "i-u" } else { "i" },
            regex::escape(text)
        ))
    }

    /// `^` and `$` match at every line of an event.
    ///
    /// # Errors
    /// Fails if the expression is not valid, or too large.
    pub fn regex(expression: &str) -> Parsed<Self> {
        let regex = compile(expression)?;
        let hir = ParserBuilder::new()
            .utf8(false)
            .multi_line(true)
            .build()
            .parse(expression)
            .map_err(|error| SyntaxError(error.to_string()))?;
        Ok(Self(Node::Regex {
            regex,
            prefilter: required_text(&hir),
            is_anchored: hir.properties().look_set().contains_anchor_haystack(),
        }))
    }

    pub fn all(parts: impl IntoIterator<Item = Self>) -> Self {
        Self(Node::All(parts.into_iter().collect()))
    }

    pub(crate) fn any(parts: impl IntoIterator<Item = Self>) -> Self {
        match <[Self; 1]>::try_from(Vec::from_iter(parts)) {
            Ok([only]) => only,
            Err(parts) => Self(Node::Any(parts)),
        }
    }

    pub(crate) fn negated(self) -> Self {
        Self(Node::Not(Box::new(self)))
    }

    pub(crate) fn structured(pattern: Structured) -> Self {
        Self(Node::Structured(pattern))
    }

    /// Matches every event that has `value` in a JSON string. Punctuation is left out, because JSON writers may escape it.
    pub(crate) fn words_of(value: &str) -> Self {
        let words = value.split(|character: char| {
            !character.is_ascii_alphanumeric() && !"-_. ".contains(character)
        });
        // Numbers can be equal without being written alike.
        Self::all(
            words
                .filter(|word| !word.is_empty() && word.parse::<f64>().is_err())
                .map(Self::text),
        )
    }

    #[must_use]
    pub fn matches(&self, message: &[u8]) -> bool {
        match &self.0 {
            Node::Text(finder) => finder.find(message).is_some(),
            Node::Regex { regex, .. } => regex.is_match(message),
            Node::Structured(pattern) => pattern.matches(&String::from_utf8_lossy(message)),
            Node::Not(inner) => !inner.matches(message),
            Node::All(parts) => parts.iter().all(|part| part.matches(message)),
            Node::Any(parts) => parts.iter().any(|part| part.matches(message)),
        }
    }

    #[must_use]
    pub fn prefilter(&self) -> Prefilter {
        match &self.0 {
            Node::Text(finder) => Prefilter::Text(finder.needle().to_vec()),
            Node::Regex { prefilter, .. } => prefilter.clone(),
            Node::Structured(_) | Node::Not(_) => Prefilter::default(),
            Node::All(parts) => Prefilter::All(parts.iter().map(Self::prefilter).collect()),
            Node::Any(parts) => Prefilter::Any(parts.iter().map(Self::prefilter).collect()),
        }
    }

    /// Returns the events within `offsets` and the indexes of the matches. Without a match, it may return no events.
    pub(crate) fn find_in(&self, block: &Block, offsets: &Range<u64>) -> (Vec<Event>, Vec<usize>) {
        let Some(mut candidate) = self.candidate(&block.text, 0) else {
            return Default::default();
        };
        let (events, mut matches) = (block.events(offsets), Vec::new());
        for (index, event) in events.iter().enumerate() {
            if event.range.start > candidate.end {
                let Some(next) = self.candidate(&block.text, event.range.start) else {
                    break;
                };
                candidate = next;
            }
            if event.range.end >= candidate.start && self.matches(block.message(event)) {
                matches.push(index);
            }
        }
        (events, matches)
    }

    /// Returns the next part of a block's text that may touch a match. No match lies between `from` and that part.
    fn candidate(&self, text: &[u8], from: usize) -> Option<Range<usize>> {
        match self.locator() {
            Some(Node::Text(finder)) => finder.find(&text[from..]).map(|at| from + at..from + at),
            Some(Node::Regex { regex, .. }) => regex.find_at(text, from).map(|found| found.range()),
            _ => Some(from..text.len()),
        }
    }

    fn locator(&self) -> Option<&Node> {
        match &self.0 {
            Node::Text(_)
            | Node::Regex {
                is_anchored: false, ..
            } => Some(&self.0),
            Node::All(parts) => parts.iter().find_map(Self::locator),
            Node::Regex { .. } | Node::Structured(_) | Node::Not(_) | Node::Any(_) => None,
        }
    }
}

fn required_text(hir: &Hir) -> Prefilter {
    match hir.kind() {
        HirKind::Literal(literal) => Prefilter::Text(literal.0.to_vec()),
        HirKind::Capture(capture) => required_text(&capture.sub),
        HirKind::Repetition(repetition) if repetition.min > 0 => required_text(&repetition.sub),
        HirKind::Alternation(choices) => {
            Prefilter::Any(choices.iter().map(required_text).collect())
        }
        HirKind::Concat(parts) => {
            let (mut required, mut text) = (Vec::new(), Vec::new());
            for part in parts {
                match literal(part) {
                    Some(bytes) => text.extend(bytes),
                    None => required.extend([
                        Prefilter::Text(std::mem::take(&mut text)),
                        required_text(part),
                    ]),
                }
            }
            required.push(Prefilter::Text(text));
            Prefilter::All(required)
        }
        _ => Prefilter::default(),
    }
}

/// Returns the text of a literal, or of a class that is one ASCII letter in both cases.
fn literal(hir: &Hir) -> Option<Vec<u8>> {
    let class = match hir.kind() {
        HirKind::Literal(literal) => return Some(literal.0.to_vec()),
        HirKind::Class(Class::Bytes(class)) => class.clone(),
        HirKind::Class(Class::Unicode(class)) => class.to_byte_class()?,
        _ => return None,
    };
    let mut bytes = class.iter().flat_map(|range| range.start()..=range.end());
    let first = bytes.next()?;
    bytes
        .all(|byte| byte.eq_ignore_ascii_case(&first))
        .then(|| vec![first])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::index;

    proptest! {
        #[test]
        fn shortcuts_never_change_the_result(
            lines in "(1 (stdout|more) (abcd|ABCD|dcba|1234| |é){0,5}\n){1,12}",
            expression in r"(\(\?i\))?((abcd|dcba|bcdd|1234|É|\\s|\[\^d\]|\(abcd\|1\))[*+?]?|\^|\$|\\A|\\z|\\b|\|){1,4}",
            text in "(abcd|cd|1234| |\n){0,3}",
        ) {
            let block = Block::from_lines(0, lines.as_bytes(), None);
            let (events, filter) = (block.events(&block.offsets), index::build(&block.text, usize::MAX));
            for matcher in [Matcher::regex(&expression).unwrap(), Matcher::text(&text), Matcher::text_in_any_case(&text).unwrap()] {
                let expected = Vec::from_iter((0..events.len()).filter(|index| matcher.matches(block.message(&events[*index]))));
                prop_assert!(expected.is_empty() || index::tests::passes(&filter, &matcher.prefilter()));
                prop_assert_eq!(matcher.find_in(&block, &block.offsets).1, expected);
            }
        }
    }
}
