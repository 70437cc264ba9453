//! Registry decisions, as pure functions of a snapshot.
//!
//! `lifecycle` and `garbage` select data to delete, and `copies` decides where blobs are stored.

pub mod copies;
pub mod garbage;
pub mod lifecycle;
