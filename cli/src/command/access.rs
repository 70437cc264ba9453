//! Commands that control access, and that connect this client to a control plane.

pub(crate) mod access_key;
pub(crate) mod audit;
pub(crate) mod authority;
pub(crate) mod aws;
pub(crate) mod context;
pub(crate) mod join;
pub(crate) mod operator;
pub(crate) mod token;
