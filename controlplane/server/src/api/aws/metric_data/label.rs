//! Expands the dynamic labels of `GetMetricData`. Grafana reads the dimensions of each series from them.

use crate::metrics::MetricQuery;

/// CloudWatch's limit for an expanded label.
const MAX_BYTES: usize = 4096;

/// Replaces `${LABEL}` and `${PROP('NAME')}`. Any other placeholder stays as it is.
pub(super) fn expand(
    template: &str,
    default: &str,
    query: &MetricQuery,
    statistic: &str,
) -> String {
    let (mut label, mut rest) = (String::new(), template);
    while let Some((before, after)) = rest.split_once("${")
        && let Some((placeholder, after)) = after.split_once('}')
        && label.len() < MAX_BYTES
    {
        let property = placeholder
            .strip_prefix("PROP(")
            .and_then(|call| call.strip_suffix(')'))
            .map(|name| name.trim_matches(['\'', '"']));
        let value = match property {
            None => (placeholder == "LABEL").then(|| default.to_owned()),
            Some("MetricName") => Some(query.name.clone()),
            Some("Namespace") => Some(query.namespace.clone()),
            Some("Period") => Some(query.period.to_string()),
            Some("Stat") => Some(statistic.to_owned()),
            Some(name) => name
                .strip_prefix("Dim.")
                .and_then(|name| query.dimensions.get(name))
                .cloned(),
        };

        label.push_str(before);
        label.push_str(&value.unwrap_or_else(|| format!("${{{placeholder}}}")));
        rest = after;
    }
    label + rest
}
