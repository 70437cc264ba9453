//! dpkg's ordering of upstream versions and revisions, which compares alternating text and numeric parts.

use std::cmp::Ordering;

use super::{Number, take};

pub(super) fn compare(mut left: &str, mut right: &str) -> Ordering {
    let mut order = Ordering::Equal;
    while order.is_eq() && !(left.is_empty() && right.is_empty()) {
        order = ranks(take(&mut left, |c| !c.is_ascii_digit()))
            .cmp(ranks(take(&mut right, |c| !c.is_ascii_digit())))
            .then(Number::take(&mut left).cmp(&Number::take(&mut right)));
    }
    order
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Tilde,
    End,
    Letter(u8),
    Other(u8),
}

fn ranks(text: &str) -> impl Iterator<Item = Rank> {
    let rank = |byte| match byte {
        b'~' => Rank::Tilde,
        b'a'..=b'z' | b'A'..=b'Z' => Rank::Letter(byte),
        _ => Rank::Other(byte),
    };
    text.bytes().map(rank).chain([Rank::End])
}
