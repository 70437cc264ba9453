//! `x-roadstead.environments`: the host name and the ports of each environment. The loader has read the names and the clusters.

use roadstead_core::state::document::project::PRODUCTION;

use super::fields::Fields;
use super::{Scope, routes};
use crate::project::route::{Environment, Ports};

/// Checks all environments, and returns the settings of the one that is deployed.
pub(super) fn read(scope: &Scope<'_>, mut all: Fields<'_>) -> Environment {
    let context = scope.context;
    let own = context.environment_name.as_deref().unwrap_or(PRODUCTION);
    let default_ports = |name: &str| {
        if name == PRODUCTION {
            Ports::All
        } else {
            Ports::Only([].into())
        }
    };
    let mut selected = Environment {
        host: None,
        ports: default_ports(own),
    };

    for key in all.keys() {
        let (name, mut fields) = (key.to_ascii_lowercase(), all.child(&key));
        fields.text("cluster");
        let host = fields.parsed(
            "host",
            "a host name such as staging.shop.example",
            routes::host,
        );
        let ports = ports(&mut fields).unwrap_or_else(|| default_ports(&name));
        fields.reject_rest(&["cluster", "host", "ports"]);

        if name == own {
            selected = Environment {
                host: host.filter(|host| !host.is_empty()),
                ports,
            };
        }
    }

    if context.is_preview {
        selected.ports = Ports::Only([].into());
    }
    selected
}

fn ports(fields: &mut Fields<'_>) -> Option<Ports> {
    if !fields.remaining().get("ports")?.is_object() {
        let is_all = fields.parsed("ports", "true, or a mapping such as {8000: 8001}", |text| {
            text.parse().ok()
        })?;
        return Some(if is_all {
            Ports::All
        } else {
            Ports::Only([].into())
        });
    }

    let mut mapping = fields.child("ports");
    let pairs = mapping.keys().into_iter().filter_map(|key| {
        let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0);
        let own = mapping.parsed(&key, "a port", port)?;
        if port(&key).is_none() {
            mapping.reject(&key, "expected a port that the file publishes");
        }
        Some((port(&key)?, own))
    });
    Some(Ports::Only(pairs.collect()))
}
