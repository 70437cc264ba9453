//! Filters for listing secrets.

use roadstead_core::Rejection;
use roadstead_core::state::secret::Secret;
use roadstead_proto::secretsmanager::Filter;

/// Returns whether a secret matches at least one value of every filter.
pub(super) fn fits(filters: &[Filter], secret: &Secret) -> Result<bool, Rejection> {
    let name = [secret.name.as_str()];
    let description = secret.description.as_deref();
    let (keys, values): (Vec<&str>, Vec<&str>) = secret
        .tags
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .unzip();
    let all = [&name[..], description.as_slice(), &keys, &values].concat();

    for filter in filters {
        let own: &[&str] = match filter.key.as_deref().unwrap_or("all") {
            "name" => &name,
            "description" => description.as_slice(),
            "tag-key" => &keys,
            "tag-value" => &values,
            "all" => &all,
            other => {
                return Err(Rejection::invalid(format!(
                    "Filters may have the keys name, description, tag-key, tag-value and all, not '{other}'."
                )));
            }
        };
        let begins = |wanted: &str| own.iter().any(|value| value.starts_with(wanted));
        let is_one = |wanted: &String| match wanted.strip_prefix('!') {
            Some(unwanted) => !begins(unwanted),
            None => begins(wanted),
        };
        if !filter.values.iter().any(is_one) {
            return Ok(false);
        }
    }
    Ok(true)
}
