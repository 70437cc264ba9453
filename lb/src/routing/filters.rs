//! The steps that a rule runs before its action: a login, the exchange of a password for a cookie, and rewrites of the host and the URL.

use std::borrow::Cow;
use std::sync::Arc;

use regex_lite::{Regex, RegexBuilder};
use roadstead_proto::lb;

use super::Password;
use crate::login::Login;

#[derive(Debug, PartialEq)]
pub(crate) struct Filters {
    /// Set on every rule of a listener that has a login, so that an open rule cannot carry a forged identity to the same targets.
    pub(crate) removes_identity: bool,
    pub(crate) login: Option<Login>,
    /// The passwords that the rule requires.
    pub(crate) passwords: Vec<Password>,
    /// The passwords of all rules of the listener. A browser also sends them to the open paths of a host.
    pub(crate) removed_passwords: Arc<[Password]>,
    pub(crate) host_rewrite: Option<Rewrite>,
    pub(crate) url_rewrite: Option<Rewrite>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Case {
    Sensitive,
    Insensitive,
}

/// A dot also matches a line break. Otherwise `/admin/%0A` would slip past `^/admin/.*$`.
pub(crate) fn regex(pattern: &str, case: Case) -> Result<Regex, regex_lite::Error> {
    RegexBuilder::new(pattern)
        .case_insensitive(case == Case::Insensitive)
        .dot_matches_new_line(true)
        .build()
}

#[derive(Debug)]
pub(crate) struct Rewrite {
    regex: Regex,
    replacement: String,
}

impl Rewrite {
    pub(crate) fn new(rewrite: &lb::Rewrite, case: Case) -> Result<Self, regex_lite::Error> {
        // The library would read `$1_old` as a group named `1_old`.
        let replacement = Regex::new(r"\$([0-9]+)")?
            .replace_all(&rewrite.replace, "$${${1}}")
            .into_owned();
        Ok(Self {
            regex: regex(&rewrite.regex, case)?,
            replacement,
        })
    }

    /// Replaces the first match.
    pub(crate) fn apply<'t>(&self, text: &'t str) -> Cow<'t, str> {
        self.regex.replace(text, self.replacement.as_str())
    }
}

impl PartialEq for Rewrite {
    fn eq(&self, other: &Self) -> bool {
        self.regex.as_str() == other.regex.as_str() && self.replacement == other.replacement
    }
}
