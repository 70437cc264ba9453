//! The settings of AWS that Roadstead cannot honour.
//!
//! Handlers, `ctl doctor`, `ctl plan terraform`, the import and the compatibility page read this one table.

mod table;

use crate::Rejection;
pub use table::*;

#[derive(Debug, PartialEq, Eq)]
pub struct Difference {
    pub name: &'static str,
    pub handling: Handling,
    /// A plural noun phrase for the affected settings.
    pub subject: &'static str,
    pub consequence: &'static str,
    /// Empty if there is none.
    pub alternative: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handling {
    /// The setting is stored, and `ctl doctor` lists it.
    Stored,
    /// The setting restricts access or protects data. It is rejected until an admin accepts the difference, and is then stored.
    NeedsAcceptance,
    Rejected,
}

impl Difference {
    /// Finds a difference that an admin can accept.
    pub fn acceptable(name: &str) -> Result<&'static Self, Rejection> {
        let all = || {
            ALL.iter()
                .filter(|difference| difference.handling == Handling::NeedsAcceptance)
        };
        all()
            .find(|difference| difference.name.eq_ignore_ascii_case(name))
            .ok_or_else(|| {
                let names = Vec::from_iter(all().map(|difference| difference.name)).join(", ");
                Rejection::invalid(format!(
                    "accept-differences accepts {names}, not '{name:.100}'."
                ))
            })
    }

    /// Returns the consequence and the alternative.
    #[must_use]
    pub fn explanation(&self) -> String {
        format!("{} {}", self.consequence, self.alternative)
            .trim_end()
            .to_owned()
    }
}

/// Returns the command that accepts exactly these differences.
#[must_use]
pub fn acceptance<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names = Vec::from_iter(std::collections::BTreeSet::from_iter(names));
    format!("`ctl setting set accept-differences {}`", names.join(","))
}
