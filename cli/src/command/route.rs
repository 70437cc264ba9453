//! Commands that route traffic, and the flags that listeners and rules share.

pub(crate) mod action;
pub(crate) mod certificate;
pub(crate) mod condition;
pub(crate) mod dns;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod load_balancer;
pub(crate) mod network;
pub(crate) mod protocol;
pub(crate) mod rule;
pub(crate) mod target_group;
pub(crate) mod top;
