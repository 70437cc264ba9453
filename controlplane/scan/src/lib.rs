//! Finds known vulnerabilities in the packages of container images, without the internet.
//!
//! | module | job |
//! |---|---|
//! | `layers` | keeps the package databases of an image while its layers stream by |
//! | `inventory` | reads the databases of dpkg, apk and rpm |
//! | `import` | turns OSV records into the advisories of each release |
//! | `advisories` | stores them, and matches an inventory against them |
//! | `release` | gives a release one name, in images and in OSV |
//! | `version` | orders versions as each package manager does |
//!
//! Images come from users: damaged input is an error, never a panic or an empty result.

mod advisories;
mod error;
mod finding;
mod import;
mod inventory;
mod layers;
mod release;
#[cfg(test)]
mod tests;
mod tree;
mod version;

pub use advisories::Advisories;
pub use error::ScanError;
pub use finding::{Finding, Severity};
pub use import::Import;
pub use inventory::{Inventory, Package};
pub use layers::Layers;
