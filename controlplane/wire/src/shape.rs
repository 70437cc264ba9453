//! Discovers a request type's fields by tracing its `Deserialize` implementation.

use serde::Deserializer;
use serde::de::value::Error;
use serde::de::{
    DeserializeOwned, DeserializeSeed, IntoDeserializer, MapAccess, SeqAccess, Visitor,
};

/// The structure of a value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Shape {
    #[default]
    Value,
    List(Box<Shape>),
    /// A map with user-defined keys.
    Map,
    /// A message's name and fields.
    Message(&'static str, Vec<(&'static str, Shape)>),
}

/// Returns the shape of `T`.
#[must_use]
pub fn of<T: DeserializeOwned>() -> Shape {
    let mut shape = Shape::Value;
    // Only the trace matters, not the deserialized value.
    drop(T::deserialize(Tracer(&mut shape)));
    shape
}

struct Tracer<'a>(&'a mut Shape);

impl<'de> Deserializer<'de> for Tracer<'_> {
    type Error = Error;

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(false)
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i32(0)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i64(0)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u32(0)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(0)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(0.0)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(String::new())
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let mut element = Some(Shape::Value);
        visitor.visit_seq(Elements(&mut element, self.0))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        *self.0 = Shape::Map;
        visitor.visit_map(Fields {
            left: [].iter(),
            members: &mut Vec::new(),
        })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let mut members = Vec::new();
        let read = visitor.visit_map(Fields {
            left: fields.iter(),
            members: &mut members,
        });
        *self.0 = Shape::Message(name, members);
        read
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i128 u8 u16 u128 f32 char str bytes byte_buf unit unit_struct newtype_struct tuple
        tuple_struct enum identifier ignored_any
    }
}

/// Yields one element, to trace a list's element type.
struct Elements<'a>(&'a mut Option<Shape>, &'a mut Shape);

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Error> {
        let Some(mut shape) = self.0.take() else {
            return Ok(None);
        };
        let read = seed.deserialize(Tracer(&mut shape));
        *self.1 = Shape::List(Box::new(shape));
        read.map(Some)
    }
}

struct Fields<'a> {
    left: std::slice::Iter<'static, &'static str>,
    members: &'a mut Vec<(&'static str, Shape)>,
}

impl<'de> MapAccess<'de> for Fields<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Error> {
        let Some(name) = self.left.next() else {
            return Ok(None);
        };
        self.members.push((name, Shape::Value));
        seed.deserialize((*name).into_deserializer()).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        let mut unread = Shape::Value;
        let shape = self
            .members
            .last_mut()
            .map_or(&mut unread, |(_, shape)| shape);
        seed.deserialize(Tracer(shape))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::*;

    #[derive(Default, Deserialize)]
    #[serde(rename_all = "camelCase", default)]
    struct Inner {
        _key_name: Option<String>,
    }

    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Outer {
        _list: Vec<Inner>,
        _map: BTreeMap<String, String>,
        _number: Option<i32>,
    }

    #[test]
    fn a_type_tells_its_members() {
        let inner = Shape::Message("Inner", vec![("keyName", Shape::Value)]);
        let members = vec![
            ("_list", Shape::List(Box::new(inner))),
            ("_map", Shape::Map),
            ("_number", Shape::Value),
        ];
        assert_eq!(of::<Outer>(), Shape::Message("Outer", members));
    }
}
