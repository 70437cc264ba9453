//! rpm's ordering of versions and releases, which compares words and numbers and ignores separators.

use std::{cmp::Ordering, iter};

use super::{Number, skip, take};

pub(super) fn compare(left: &str, right: &str) -> Ordering {
    segments(left).cmp(segments(right))
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Segment<'a> {
    Tilde,
    End,
    Caret,
    Word(&'a str),
    Number(Number<'a>),
}

fn segments(mut text: &str) -> impl Iterator<Item = Segment<'_>> {
    let next = move || {
        take(&mut text, |c| {
            !c.is_ascii_alphanumeric() && c != '~' && c != '^'
        });
        Some(if text.chars().next()?.is_ascii_digit() {
            Segment::Number(Number::take(&mut text))
        } else if skip(&mut text, "~") {
            Segment::Tilde
        } else if skip(&mut text, "^") {
            Segment::Caret
        } else {
            Segment::Word(take(&mut text, |c| c.is_ascii_alphabetic()))
        })
    };
    iter::from_fn(next).chain([Segment::End])
}
