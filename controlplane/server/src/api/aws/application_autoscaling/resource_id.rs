//! The `ResourceId` of a request. AWS documents `service/CLUSTER/SERVICE`, but accepts an ARN for the cluster.

use serde::Deserialize;

#[derive(Debug, Default, Clone, Deserialize)]
#[serde(from = "String")]
pub(super) struct ResourceId {
    /// `service/CLUSTER/SERVICE`, with names.
    pub(super) key: String,
    /// Terraform replaces a resource whose ID comes back in another form.
    written: String,
}

impl From<String> for ResourceId {
    fn from(written: String) -> Self {
        let names = written
            .strip_prefix("service/arn:")
            .and_then(|arn| arn.split_once(":cluster/"));
        Self {
            key: names.map_or_else(|| written.clone(), |(_, names)| format!("service/{names}")),
            written,
        }
    }
}

/// Returns whether a request's filter selects a stored ID. An empty filter selects all.
pub(super) fn selects(filter: &[ResourceId], key: &str) -> bool {
    filter.is_empty() || filter.iter().any(|id| id.key == key)
}

/// Returns a stored ID as the request's filter has written it.
pub(super) fn as_written(filter: &[ResourceId], key: String) -> String {
    let id = filter.iter().find(|id| id.key == key);
    id.map_or(key, |id| id.written.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_arn_selects_its_cluster_and_is_returned_as_written() {
        let written = "service/arn:aws:ecs:eu-west-1:000000000000:cluster/shop/web";
        let filter = [ResourceId::from(written.to_owned())];
        assert!(selects(&filter, "service/shop/web") && !selects(&filter, "service/shop/api"));
        assert_eq!(as_written(&filter, "service/shop/web".to_owned()), written);
    }
}
