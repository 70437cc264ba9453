//! Discovers the fields and variants of `Command` through its `Deserialize` implementation, and builds a command that uses each.
//!
//! A *path* is a list of field and variant names, such as `CreateService.spec.desired_count`. Elements of tuples are numbered.
//! Options, lists and maps add no name.

use std::cell::RefCell;
use std::collections::BTreeSet;

use roadstead_core::Command;
use serde::Deserialize;
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeSeed, Deserializer, IntoDeserializer, Visitor};

/// Returns the paths of all fields and variants. Recursive types are followed once.
pub(crate) fn paths() -> BTreeSet<String> {
    fn walk(path: &[&str], ancestors: &[&Vec<&str>], found: &mut BTreeSet<String>) {
        let (result, children) = probe(path);
        let children = children.unwrap_or_else(|| panic!("cannot reach {path:?}: {result:?}"));
        if children.len() > 2 && ancestors.contains(&&children) {
            return;
        }
        for child in &children {
            let path = [path, &[child]].concat();
            found.insert(path.join("."));
            walk(&path, &[ancestors, &[&children]].concat(), found);
        }
    }
    let mut found = BTreeSet::new();
    walk(&[], &[], &mut found);
    found
}

/// Builds a command in which the value at `path` is set, and everything else is as empty as possible.
pub(crate) fn command_with(path: &str) -> Result<Command, Error> {
    probe(&Vec::from_iter(path.split('.'))).0
}

fn probe(path: &[&str]) -> (Result<Command, Error>, Option<Vec<&'static str>>) {
    let children = RefCell::default();
    let result = Command::deserialize(Probe {
        path: Some(path),
        children: &children,
    });
    (result, children.into_inner())
}

#[derive(Clone, Copy)]
struct Probe<'a> {
    /// The rest of the path, or `None` beside the path.
    path: Option<&'a [&'a str]>,
    /// The names within the value at the end of the path, once that has been reached.
    children: &'a RefCell<Option<Vec<&'static str>>>,
}

impl Probe<'_> {
    fn child(self, name: &str) -> Self {
        let path = self
            .path
            .and_then(<[_]>::split_first)
            .filter(|(first, _)| **first == name)
            .map(|(_, rest)| rest);
        Self { path, ..self }
    }

    /// Records the names within this value, and returns whether the value is on the path.
    fn enter(self, names: &[&'static str]) -> bool {
        if self.path.is_some_and(<[_]>::is_empty) {
            self.children
                .borrow_mut()
                .get_or_insert_default()
                .extend(names);
        }
        self.path.is_some()
    }
}

impl IntoDeserializer<'_, Error> for Probe<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let rejects_zero = std::any::type_name::<V::Value>().contains("NonZero");
            visitor.visit_u8((self.enter(&[]) || rejects_zero).into())
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    numbers! {
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_f32 deserialize_f64
    }
    serde::forward_to_deserialize_any! { char bytes byte_buf unit unit_struct tuple_struct identifier ignored_any }

    /// Only the legacy form of a listener's action is untagged. `ModifyListener` exposes the same type.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.enter(&[]);
        visitor.visit_seq(SeqDeserializer::new(std::iter::empty::<Self>()))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.enter(&[]))
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(if self.enter(&[]) { "a" } else { "" })
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.enter(&[]) {
            visitor.visit_some(self)
        } else {
            visitor.visit_none()
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(self.path.map(|_| self).into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(MapDeserializer::new(
            self.path.map(|_| (self, self)).into_iter(),
        ))
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        // Longer tuples are the bytes of addresses and keys.
        self.enter(["0", "1", "2", "3"].get(..length).unwrap_or_default());
        visitor.visit_seq(SeqDeserializer::new(
            (0..length).map(|index| self.child(&index.to_string())),
        ))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        // serde lists aliases among the fields, and rejects a field that comes under both names.
        let is_alias = |field: &&str| *field == "forward" && fields.contains(&"action");
        let fields = Vec::from_iter(fields.iter().copied().filter(|field| !is_alias(field)));
        self.enter(&fields);
        visitor.visit_map(MapDeserializer::new(
            fields.into_iter().map(|field| (field, self.child(field))),
        ))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.enter(variants);
        let chosen = variants.iter().find(|name| self.child(name).path.is_some());
        let name = chosen.unwrap_or(&variants[0]);
        visitor.visit_enum(Variant(name, self.child(name)))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

struct Variant<'a>(&'static str, Probe<'a>);

impl<'de, 'a> de::EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Probe<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Probe<'a>), Error> {
        seed.deserialize(self.0.into_deserializer())
            .map(|name| (name, self.1))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.enter(&[]);
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_struct("", fields, visitor)
    }
}
