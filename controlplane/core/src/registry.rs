//! Registry logic, as pure functions of a snapshot.
//!
//! `name` parses image names, and `users` finds the resources that use an image. `lifecycle` and `garbage` select data
//! to delete, and `copies` decides where blobs are stored.

pub mod copies;
pub mod garbage;
pub mod lifecycle;
mod name;
mod users;

pub(crate) use name::usual_address;
pub use name::{Digest, ImageName, Reference, check_address, check_repository_name, is_at_ecr};
pub use users::{User, Users};
