//! Commands that inspect and debug running tasks.

pub(crate) mod console;
pub(crate) mod cp;
pub(crate) mod exec;
pub(crate) mod logs;
pub(crate) mod port_forward;
pub(crate) mod status;
pub(crate) mod top;
pub(crate) mod why;
