//! Commands for images, secrets and volumes.

pub(crate) mod environment_file;
pub(crate) mod parameter;
pub(crate) mod registry;
pub(crate) mod repository;
pub(crate) mod scan;
pub(crate) mod secret;
pub(crate) mod volume;
