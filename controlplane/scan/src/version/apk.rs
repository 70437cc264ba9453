//! apk's ordering of versions such as `1.2.3a_rc1_p2~f00d-r4`.

use std::{cmp::Ordering, iter};

use super::{Number, skip, take};

const BEFORE_RELEASE: [&str; 4] = ["_alpha", "_beta", "_pre", "_rc"];
const AFTER_RELEASE: [&str; 5] = ["_cvs", "_svn", "_git", "_hg", "_p"];

pub(super) fn compare(left: &str, right: &str) -> Ordering {
    segments(left).cmp(segments(right))
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Segment<'a> {
    BeforeRelease(usize),
    End,
    Revision(Number<'a>),
    Commit(&'a str),
    /// A number not preceded by a dot.
    Number(Number<'a>),
    AfterRelease(usize),
    Letter(char),
    /// Digits after a dot that begin with a zero compare as text: 1.02 is before 1.1.
    Fraction(&'a str),
    Component(Number<'a>),
}

fn segments(mut text: &str) -> impl Iterator<Item = Segment<'_>> {
    iter::from_fn(move || segment(&mut text)).chain([Segment::End])
}

fn segment<'a>(text: &mut &'a str) -> Option<Segment<'a>> {
    let first = text.chars().next()?;
    if first.is_ascii_digit() {
        return Some(Segment::Number(Number::take(text)));
    }
    if let Some(rank) = BEFORE_RELEASE.iter().position(|word| skip(text, word)) {
        return Some(Segment::BeforeRelease(rank));
    }
    if let Some(rank) = AFTER_RELEASE.iter().position(|word| skip(text, word)) {
        return Some(Segment::AfterRelease(rank));
    }
    *text = text.strip_prefix(first)?;
    Some(match first {
        '.' if text.starts_with('0') => Segment::Fraction(take(text, |c| c.is_ascii_digit())),
        '.' => Segment::Component(Number::take(text)),
        '~' => Segment::Commit(take(text, |c| c.is_ascii_hexdigit())),
        '-' if skip(text, "r") => Segment::Revision(Number::take(text)),
        letter => Segment::Letter(letter),
    })
}
