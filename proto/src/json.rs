//! The JSON form of messages, shared by the `Serialize` and `Deserialize` implementations that `build/json.rs` generates.
//!
//! A missing field has its default value, an unknown or repeated field is an error, and absent fields are not written. serde's derive
//! macros can do the same, but generate several times as much code for each of some 570 messages.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, DeserializeSeed, MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A message that can be read field by field.
pub(crate) trait Message: Default {
    const NAME: &'static str;
    /// The JSON names of the fields; at most 128.
    const FIELDS: &'static [&'static str];

    /// Reads the value of the field at this index of `FIELDS`.
    fn read_field<'de, A: MapAccess<'de>>(
        &mut self,
        index: usize,
        map: &mut A,
    ) -> Result<(), A::Error>;
}

pub(crate) fn deserialize<'de, T: Message, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    deserializer.deserialize_struct(T::NAME, T::FIELDS, MessageVisitor(PhantomData))
}

pub(crate) fn read<'de, T: Deserialize<'de>, A: MapAccess<'de>>(
    map: &mut A,
    field: &mut T,
) -> Result<(), A::Error> {
    *field = map.next_value()?;
    Ok(())
}

struct MessageVisitor<T>(PhantomData<T>);

impl<'de, T: Message> Visitor<'de> for MessageVisitor<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "struct {}", T::NAME)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<T, A::Error> {
        let mut message = T::default();
        let mut keys = Keys {
            fields: T::FIELDS,
            seen: 0,
        };
        while let Some(index) = map.next_key_seed(&mut keys)? {
            message.read_field(index, &mut map)?;
        }
        Ok(message)
    }
}

/// Converts the keys of one object to the indices of their fields.
struct Keys {
    fields: &'static [&'static str],
    /// One bit for each field.
    seen: u128,
}

impl<'de> DeserializeSeed<'de> for &mut Keys {
    type Value = usize;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<usize, D::Error> {
        deserializer.deserialize_identifier(self)
    }
}

impl Visitor<'_> for &mut Keys {
    type Value = usize;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("field identifier")
    }

    fn visit_str<E: de::Error>(self, key: &str) -> Result<usize, E> {
        let Some(index) = self.fields.iter().position(|field| *field == key) else {
            return Err(E::unknown_field(key, self.fields));
        };
        if self.seen & (1 << index) != 0 {
            return Err(E::duplicate_field(self.fields[index]));
        }
        self.seen |= 1 << index;
        Ok(index)
    }
}

/// Writes an object. After an error it writes nothing more, and `end` returns the error.
pub(crate) struct Object<S: Serializer>(Result<S::SerializeMap, S::Error>);

impl<S: Serializer> Object<S> {
    pub(crate) fn new(serializer: S) -> Self {
        Self(serializer.serialize_map(None))
    }

    pub(crate) fn always<T: Serialize>(&mut self, key: &str, value: &T) {
        if let Ok(map) = &mut self.0
            && let Err(error) = map.serialize_entry(key, value)
        {
            self.0 = Err(error);
        }
    }

    pub(crate) fn optional<T: Serialize>(&mut self, key: &str, value: &Option<T>) {
        if let Some(value) = value {
            self.always(key, value);
        }
    }

    pub(crate) fn list<T: Serialize>(&mut self, key: &str, values: &Vec<T>) {
        if !values.is_empty() {
            self.always(key, values);
        }
    }

    pub(crate) fn map<K: Serialize, V: Serialize>(&mut self, key: &str, values: &BTreeMap<K, V>) {
        if !values.is_empty() {
            self.always(key, values);
        }
    }

    pub(crate) fn end(self) -> Result<S::Ok, S::Error> {
        self.0?.end()
    }
}

#[allow(unused_variables, reason = "some messages have no fields")]
mod generated {
    use super::*;

    include!(concat!(env!("OUT_DIR"), "/json.rs"));
}
