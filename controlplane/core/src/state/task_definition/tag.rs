//! Tag validation, following ECS's rules.

use std::collections::BTreeSet;

use super::validate::refuse;
use crate::Rejection;

const MOST: usize = 50;
const LONGEST_KEY: usize = 128;
const LONGEST_VALUE: usize = 256;

pub(crate) fn check(tags: &[(String, String)]) -> Result<(), Rejection> {
    if tags.len() > MOST {
        return refuse("There may be at most 50 tags.");
    }
    let mut keys = BTreeSet::new();
    for (key, value) in tags {
        if !(1..=LONGEST_KEY).contains(&key.chars().count()) {
            return refuse(format!("Tag key '{key}' must have 1 to 128 characters."));
        }
        if key.to_ascii_lowercase().starts_with("aws:") {
            return refuse(format!("Tag key '{key}' must not begin with aws:."));
        }
        if value.chars().count() > LONGEST_VALUE {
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
