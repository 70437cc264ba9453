//! Commands that deploy projects, services and tasks.

pub(crate) mod apply;
pub(crate) mod import;
pub(crate) mod placement;
pub(crate) mod plan;
pub(crate) mod service;
pub(crate) mod stack;
pub(crate) mod task;
pub(crate) mod task_definition;
