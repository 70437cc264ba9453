//! The properties of a resource type.

use serde_json::Value;

#[derive(Debug, Clone, Copy)]
pub struct Property {
    /// A path such as `DnsConfig.NamespaceId` gives one field of a property a rule of its own.
    pub name: &'static str,
    pub update: Update,
    /// Returns null if the property has no fixed default.
    pub(super) default: fn() -> Value,
}

/// The effect of a new value on an existing resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Update {
    /// The resource changes in place.
    Updatable,
    /// A new resource takes its place.
    Replacing,
    /// The type's `replaces_if` chooses between the two.
    Conditional,
    /// The update fails.
    Unchangeable,
}

/// Lists properties under the variants of [`Update`], with their defaults as JSON:
///
/// ```text
/// properties! {
///     Replacing: Name, Path = "/";
///     Updatable: Description;
/// }
/// ```
macro_rules! properties {
    (@default) => { serde_json::Value::Null };
    (@default $default:tt) => { serde_json::json!($default) };
    ($($update:ident: $($name:ident $(. $field:ident)? $(= $default:tt)?),+;)+) => {
        &[$($($crate::types::Property {
            name: concat!(stringify!($name) $(, ".", stringify!($field))?),
            update: $crate::types::Update::$update,
            default: || properties!(@default $($default)?),
        },)+)+]
    };
}
pub(super) use properties;
