//! The rules of the registry, as functions of a snapshot.
//!
//! `name` reads names of images, and `users` finds who needs one. `lifecycle` and `garbage` decide what goes, and `copies` where
//! blobs belong.

pub mod copies;
pub mod garbage;
pub mod lifecycle;
mod name;
mod users;

pub(crate) use name::usual_address;
pub use name::{Digest, ImageName, Reference, check_address, check_repository_name, is_at_ecr};
pub use users::{User, Users};
