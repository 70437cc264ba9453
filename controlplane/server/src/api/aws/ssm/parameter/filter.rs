//! Filters for listing parameters.

use roadstead_core::Rejection;
use roadstead_core::state::parameter::Parameter;
use roadstead_proto::ssm::ParameterStringFilter;

use crate::convert::parameter::kind_name;

/// Returns whether a parameter with these tags matches all filters.
pub(super) fn fits(
    filters: &[ParameterStringFilter],
    parameter: &Parameter,
    tags: &[(String, String)],
) -> Result<bool, Rejection> {
    let mut fits = true;
    for filter in filters {
        let key = filter.key.as_deref().unwrap_or_default();
        let option = filter.option.as_deref();
        // The leading slash of a name is optional.
        let name = parameter.written.trim_start_matches('/');
        let found = match key {
            "Name" => name.to_owned(),
            "Type" => kind_name(parameter.kind),
            "Path" => {
                let is_deep = option == Some("Recursive");
                let mut paths = filter.values.iter();
                fits &= paths.any(|path| is_below(name, path.trim_matches('/'), is_deep));
                continue;
            }
            other => match other.strip_prefix("tag:") {
                Some(key) => {
                    let tag = tags.iter().find(|(own, _)| own == key);
                    let values = &filter.values;
                    fits &=
                        tag.is_some_and(|(_, value)| values.is_empty() || values.contains(value));
                    continue;
                }
                None => {
                    let text = format!(
                        "ParameterFilters may have Name, Type, Path and tag:KEY, not '{other}'."
                    );
                    return Err(Rejection::invalid(text));
                }
            },
        };
        let is_one = |wanted: &String| {
            let wanted = wanted.trim_start_matches('/');
            Ok(match option.unwrap_or("Equals") {
                "Equals" => found == wanted,
                "BeginsWith" => found.starts_with(wanted),
                "Contains" => found.contains(wanted),
                other => {
                    let text = format!(
                        "Option of a filter may be Equals, BeginsWith or Contains, not '{other}'."
                    );
                    return Err(Rejection::invalid(text));
                }
            })
        };
        let each: Result<Vec<bool>, Rejection> = filter.values.iter().map(is_one).collect();
        fits &= each?.contains(&true);
    }
    Ok(fits)
}

/// Returns whether `name` is directly under `path`, or at any depth if `is_deep`. Neither may have a leading or
/// trailing slash.
pub(in crate::api) fn is_below(name: &str, path: &str, is_deep: bool) -> bool {
    let rest = match path {
        "" => Some(name),
        path => name
            .strip_prefix(path)
            .and_then(|rest| rest.strip_prefix('/')),
    };
    rest.is_some_and(|rest| is_deep || !rest.contains('/'))
}
