//! Inline string storage for IDs that are keys of large maps. Lookups follow no pointers, and copying a map node needs
//! no allocation for its keys. Ordering, hashing and encoding match those of `str`.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use arrayvec::ArrayString;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// Length of every ID that the control plane generates or accepts.
const DIGITS: usize = 32;

#[derive(Clone, PartialEq, Eq)]
pub(super) enum InlineText {
    Short(ArrayString<DIGITS>),
    /// Fallback for arbitrary strings in requests.
    Long(Box<str>),
}

impl From<&str> for InlineText {
    fn from(text: &str) -> Self {
        ArrayString::from(text).map_or_else(|_| Self::Long(text.into()), Self::Short)
    }
}

impl AsRef<str> for InlineText {
    #[inline]
    fn as_ref(&self) -> &str {
        match self {
            Self::Short(text) => text,
            Self::Long(text) => text,
        }
    }
}

impl Ord for InlineText {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (own, other) = (self.as_ref().as_bytes(), other.as_ref().as_bytes());
        let beginning = |text: &[u8]| text.first_chunk().copied().map(u64::from_be_bytes);
        match beginning(own).zip(beginning(other)) {
            Some((own, other)) if own != other => own.cmp(&other),
            Some(_) | None => own.cmp(other),
        }
    }
}

impl PartialOrd for InlineText {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for InlineText {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_ref().hash(state);
    }
}

impl fmt::Debug for InlineText {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_ref().fmt(formatter)
    }
}

impl Serialize for InlineText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_ref())
    }
}

impl<'de> Deserialize<'de> for InlineText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text;
        impl de::Visitor<'_> for Text {
            type Value = InlineText;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("an id")
            }

            fn visit_str<E>(self, text: &str) -> Result<InlineText, E> {
                Ok(text.into())
            }
        }
        deserializer.deserialize_str(Text)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_ordered_and_encoded_as_its_text(shared in "[a€]{0,20}", own in "[ab\\x00]{0,20}", other in "[ab\\x00]{0,20}") {
            let (own, other) = (shared.clone() + &own, shared + &other);
            let (inline, other_inline) = (InlineText::from(&*own), InlineText::from(&*other));
            prop_assert_eq!(inline.cmp(&other_inline), own.cmp(&other));
            prop_assert_eq!(inline == other_inline, own == other);
            let encoded = crate::msgpack::encode(&own).unwrap();
            prop_assert_eq!(&crate::msgpack::encode(&inline).unwrap(), &encoded);
            prop_assert_eq!(crate::msgpack::decode::<InlineText>(&encoded).unwrap(), inline);
        }
    }
}
