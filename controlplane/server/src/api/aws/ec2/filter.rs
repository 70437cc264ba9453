//! Filters for `Describe*` operations. Each filter names an attribute and its accepted values.

use roadstead_core::wildcard;
use roadstead_wire::Fault;
use serde::Deserialize;
use serde_json::Value;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api) struct Filter {
    name: String,
    /// The name of `value` in Auto Scaling.
    values: Vec<String>,
    value: Vec<String>,
}

/// Returns whether a resource matches all filters. `values` looks up the resource's values by filter name. A resource
/// without tags matches no tag filter.
pub(in crate::api) fn fits(
    filters: &[Filter],
    values: impl Fn(&str) -> Option<Vec<String>>,
) -> Result<bool, Fault> {
    let mut fits = true;
    for filter in filters {
        let found = values(&filter.name);
        let found = found.or_else(|| filter.name.starts_with("tag").then(Vec::new));
        let found = found.ok_or_else(|| {
            let text = format!("The filter '{}' is invalid", filter.name);
            Fault::new("InvalidParameterValue", text)
        })?;
        let mut patterns = filter.value.iter().chain(&filter.values);
        fits &= patterns.any(|pattern| found.iter().any(|value| wildcard::matches(pattern, value)));
    }
    Ok(fits)
}

/// Returns the values to match for the tag filters `tag:KEY`, `tag-key` and `tag-value`.
pub(in crate::api) fn of_tags(tags: &[(String, String)], name: &str) -> Option<Vec<String>> {
    let wanted = name.strip_prefix("tag:");
    let values = tags.iter().filter_map(|(key, value)| match (wanted, name) {
        (Some(wanted), _) if wanted == key => Some(value.clone()),
        (None, "tag-key") => Some(key.clone()),
        (None, "tag-value") => Some(value.clone()),
        _ => None,
    });
    name.starts_with("tag").then(|| values.collect())
}

/// The names of filters, separated by spaces, and the path to their values in a description.
pub(in crate::api) type FilterPaths = &'static [(&'static str, &'static str)];

/// Keeps the descriptions that match all filters.
pub(in crate::api) fn select(
    descriptions: Vec<Value>,
    filters: &[Filter],
    paths: FilterPaths,
) -> Result<Vec<Value>, Fault> {
    let matches = |description: &Value| {
        let tags = values_at(description, "tagSet.key")
            .into_iter()
            .zip(values_at(description, "tagSet.value"));
        let tags = Vec::from_iter(tags);
        fits(filters, |name| {
            match paths
                .iter()
                .find(|(names, _)| names.split(' ').any(|known| known == name))
            {
                Some((_, path)) => Some(values_at(description, path)),
                None => of_tags(&tags, name),
            }
        })
    };
    // An unknown filter is an error even if there is nothing to filter.
    matches(&Value::Null)?;
    Ok(descriptions
        .into_iter()
        .filter(|description| matches(description) == Ok(true))
        .collect())
}

fn values_at(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        Value::Array(items) => items
            .iter()
            .flat_map(|item| values_at(item, path))
            .collect(),
        Value::Object(_) => {
            let (field, rest) = path.split_once('.').unwrap_or((path, ""));
            values_at(&value[field], rest)
        }
        Value::String(text) => vec![text.clone()],
        Value::Bool(_) | Value::Number(_) => vec![value.to_string()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_fits_all_filters_or_is_left_out() {
        let filter = |name: &str, value: &[&str]| Filter {
            name: name.to_owned(),
            values: Vec::new(),
            value: value.iter().map(ToString::to_string).collect(),
        };
        let tags = [("tier".to_owned(), "web".to_owned())];
        let values = |name: &str| match name {
            "state" => Some(vec!["available".to_owned()]),
            name => of_tags(&tags, name),
        };
        let fits = |filters: &[Filter]| fits(filters, values);
        assert_eq!(fits(&[filter("state", &["gone", "avail*"])]), Ok(true));
        let tier = || filter("tag:tier", &["web"]);
        assert_eq!(fits(&[tier(), filter("state", &["gone"])]), Ok(false));
        assert_eq!(fits(&[filter("tag:other", &["*"])]), Ok(false));
        assert_eq!(fits(&[filter("tag-key", &["tier"])]), Ok(true));
        assert!(fits(&[filter("colour", &["red"])]).is_err());
    }
}
