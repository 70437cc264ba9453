//! Finds resources by the names and abbreviated IDs that users type.

pub(crate) mod name;
pub(crate) mod project;
pub(crate) mod short_id;
pub(crate) mod suggestion;
pub(crate) mod target;
