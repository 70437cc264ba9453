//! The tag format of AWS services other than Amazon ECS.

pub(crate) use roadstead_core::state::document::Tag;

/// Converts wire tags to key-value pairs.
pub(crate) fn pairs(tags: Vec<Tag>) -> Vec<(String, String)> {
    tags.into_iter().map(|tag| (tag.key, tag.value)).collect()
}

/// Converts key-value pairs to wire tags.
pub(crate) fn told(pairs: &[(String, String)]) -> Vec<Tag> {
    let tag = |(key, value): &(String, String)| Tag {
        key: key.clone(),
        value: value.clone(),
    };
    pairs.iter().map(tag).collect()
}

/// Adds or overwrites the tags in `added`, and deletes the keys in `removed`.
pub(crate) fn change(
    tags: &mut Vec<(String, String)>,
    added: Vec<(String, String)>,
    removed: &[String],
) {
    tags.retain(|(key, _)| !removed.contains(key) && added.iter().all(|(other, _)| other != key));
    tags.extend(added);
}
