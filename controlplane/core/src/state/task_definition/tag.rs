//! Tag validation, following ECS's rules.

use std::collections::BTreeSet;

use super::validate::refuse;
use crate::Rejection;

const MAX_TAGS: usize = 50;
const MAX_KEY_LENGTH: usize = 128;
const MAX_VALUE_LENGTH: usize = 256;

pub(crate) fn check(tags: &[(String, String)]) -> Result<(), Rejection> {
    if tags.len() > MAX_TAGS {
        return refuse("There may be at most 50 tags.");
    }
    let mut keys = BTreeSet::new();
    for (key, value) in tags {
        if !(1..=MAX_KEY_LENGTH).contains(&key.chars().count()) {
            return refuse(format!("Tag key '{key}' must have 1 to 128 characters."));
        }
        if key.to_ascii_lowercase().starts_with("aws:") {
            return refuse(format!("Tag key '{key}' must not begin with aws:."));
        }
        if value.chars().count() > MAX_VALUE_LENGTH {
            return refuse(format!(
                "The value of tag '{key}' may have at most 256 characters."
            ));
        }
        if !keys.insert(key) {
            return refuse(format!("Tag key '{key}' is used twice."));
        }
    }
    Ok(())
}
