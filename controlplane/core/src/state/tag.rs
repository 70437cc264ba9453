//! The limits on tags, which are the same for every resource, and changes to a resource's tags.

use std::collections::BTreeSet;

use super::tagged::TaggedResource;
use crate::{Command, Detail, Rejection};

const MAX_TAGS: usize = 50;
const MAX_KEY_LENGTH: usize = 128;
const MAX_VALUE_LENGTH: usize = 256;

/// The stored form of tags: keys and values, in the order in which they were added.
pub type TagPairs = Vec<(String, String)>;

/// Validates the tags of a request.
///
/// # Errors
/// Fails if they break one of AWS's common limits.
pub fn check(tags: &[(String, String)]) -> Result<(), Rejection> {
    check_count(tags.len())?;

    let mut keys = BTreeSet::new();
    for (key, value) in tags {
        let message = if !(1..=MAX_KEY_LENGTH).contains(&key.chars().count()) {
            format!("Tag key '{key:.200}' must have 1 to {MAX_KEY_LENGTH} characters.")
        } else if key.to_ascii_lowercase().starts_with("aws:") {
            format!("Tag key '{key}' must not begin with aws:.")
        } else if value.chars().count() > MAX_VALUE_LENGTH {
            format!("The value of tag '{key}' may have at most {MAX_VALUE_LENGTH} characters.")
        } else if !keys.insert(key) {
            format!("Tag key '{key}' is used twice.")
        } else {
            continue;
        };
        return Err(Rejection::client(message).with_detail(Detail::InvalidTag));
    }
    Ok(())
}

fn check_count(count: usize) -> Result<(), Rejection> {
    if count > MAX_TAGS {
        let message = format!("There may be at most {MAX_TAGS} tags.");
        return Err(Rejection::client(message).with_detail(Detail::TooManyTags));
    }
    Ok(())
}

/// Tags to add or overwrite, and keys to remove.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TagChange {
    pub added: TagPairs,
    pub removed: Vec<String>,
}

impl TagChange {
    #[must_use]
    pub fn add(added: TagPairs) -> Self {
        Self {
            added,
            ..Self::default()
        }
    }

    #[must_use]
    pub fn remove(removed: Vec<String>) -> Self {
        Self {
            removed,
            ..Self::default()
        }
    }

    /// Changes stored tags. They may already break the limits, because 0.5.0 did not check every resource.
    ///
    /// # Errors
    /// Fails if an added tag is invalid, or if the tags would grow beyond the limit.
    pub fn apply(&self, tags: &mut TagPairs) -> Result<(), Rejection> {
        check(&self.added)?;

        let removed = BTreeSet::from_iter(&self.removed);
        let mut changed = tags.clone();
        changed.retain(|(key, _)| {
            !removed.contains(key) && self.added.iter().all(|(other, _)| other != key)
        });
        changed.extend_from_slice(&self.added);
        if changed.len() > tags.len() {
            check_count(changed.len())?;
        }

        *tags = changed;
        Ok(())
    }

    /// Returns the command that makes this change to a resource that is not a document.
    #[must_use]
    pub fn into_command(self, resource: TaggedResource) -> Command {
        Command::Tag {
            resource,
            added: self.added,
            removed: self.removed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tag(key: &str, value: &str) -> TagPairs {
        vec![(key.to_owned(), value.to_owned())]
    }

    #[test]
    fn the_limits_count_characters() {
        assert_eq!(check(&tag(&"é".repeat(128), &"é".repeat(256))), Ok(()));
        for tags in [
            tag("", ""),
            tag(&"k".repeat(129), ""),
            tag("k", &"v".repeat(257)),
            tag("AWS:k", ""),
            [tag("k", "1"), tag("k", "2")].concat(),
        ] {
            assert_eq!(check(&tags).unwrap_err().detail, Some(Detail::InvalidTag));
        }
    }

    #[test]
    fn stored_tags_beyond_the_limits_can_be_changed_and_removed_but_not_grow() {
        let mut tags = TagPairs::from_iter((0..60).flat_map(|key| tag(&key.to_string(), "")));
        tags.extend(tag("aws:old", ""));

        TagChange::add(tag("0", "new")).apply(&mut tags).unwrap();
        let growth = TagChange::add(tag("new", "")).apply(&mut tags);
        assert_eq!(growth.unwrap_err().detail, Some(Detail::TooManyTags));
        TagChange::remove(vec!["aws:old".to_owned()])
            .apply(&mut tags)
            .unwrap();

        assert_eq!(tags.len(), 60);
        assert_eq!(tags[59..], tag("0", "new"));
    }
}
