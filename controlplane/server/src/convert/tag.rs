//! Tags as all of AWS's services but Amazon ECS write them.

pub(crate) use roadstead_core::document::Tag;

/// Returns keys and values.
pub(crate) fn pairs(tags: Vec<Tag>) -> Vec<(String, String)> {
    tags.into_iter().map(|tag| (tag.key, tag.value)).collect()
}

/// Writes keys and values.
pub(crate) fn told(pairs: &[(String, String)]) -> Vec<Tag> {
    let tag = |(key, value): &(String, String)| Tag {
        key: key.clone(),
        value: value.clone(),
    };
    pairs.iter().map(tag).collect()
}

/// Adds tags, in the place of those with the same keys, and takes others away.
pub(crate) fn change(
    tags: &mut Vec<(String, String)>,
    added: Vec<(String, String)>,
    removed: &[String],
) {
    tags.retain(|(key, _)| !removed.contains(key) && added.iter().all(|(other, _)| other != key));
    tags.extend(added);
}
