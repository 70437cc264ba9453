//! The URLs at which load balancers serve a service.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::state::document::project;
use roadstead_core::state::load_balancer::{Action, Condition};
use roadstead_core::state::service::{Service, ServiceLoadBalancer};

/// A few are enough to try a service, and each view of it carries them.
const MAX_URLS: usize = 3;

/// Returns one URL for each default action and rule that forwards to the service.
pub(crate) fn urls(state: &ClusterState, service: &Service) -> Vec<String> {
    let balancers = &service.spec.load_balancers;
    let forwards_to_service = |action: &Action| {
        let mut groups = balancers
            .iter()
            .flat_map(ServiceLoadBalancer::target_groups);
        groups.any(|group| action.forwards().iter().any(|to| to.target_group == *group))
    };
    let listeners = service
        .spec
        .target_groups()
        .flat_map(|group| state.listeners_to(group));
    let listeners = BTreeMap::from_iter(listeners.map(|listener| (&listener.id, listener)));

    let mut urls = Vec::new();
    for listener in listeners.into_values() {
        let rules = listener.rules.iter();
        let rules = rules.map(|(_, rule)| (&rule.action, rule.conditions.as_slice()));
        let routes = [(&listener.default, &[][..])].into_iter().chain(rules);
        for (action, conditions) in routes.filter(|(action, _)| forwards_to_service(action)) {
            let is_web_port = |balancer: &ServiceLoadBalancer| {
                project::WEB_PORTS.contains(&balancer.container_port)
                    && action
                        .forwards()
                        .iter()
                        .any(|to| to.target_group == balancer.target_group)
            };
            let scheme = match listener.protocol.name() {
                // A Compose file rarely says that a port serves HTTP.
                "TCP" if project::owner(service).is_some() && balancers.iter().any(is_web_port) => {
                    "http".to_owned()
                }
                name => name.to_lowercase(),
            };
            let address = state.listener_host(listener);
            let url = url(&scheme, address, listener.port, conditions);
            urls.extend(url.filter(|url| !urls.contains(url)));
            if urls.len() == MAX_URLS {
                return urls;
            }
        }
    }
    urls
}

/// Returns a URL that matches the conditions, or `None` if a URL alone cannot match them.
fn url(
    scheme: &str,
    address: Option<String>,
    port: u16,
    conditions: &[Condition],
) -> Option<String> {
    let is_literal = |pattern: &&str| !pattern.contains(['*', '?']);
    let bracketed = |host: String| {
        if host.contains(':') {
            format!("[{host}]")
        } else {
            host
        }
    };
    let mut host = address.map(bracketed);
    let mut path = if scheme.starts_with("http") { "/" } else { "" };
    for condition in conditions {
        match condition {
            Condition::HostHeader(hosts) => {
                host = Some(
                    hosts
                        .iter()
                        .map(String::as_str)
                        .find(is_literal)?
                        .to_owned(),
                );
            }
            Condition::PathPattern(paths) => {
                let mut prefixes = paths.iter().map(|path| path.trim_end_matches('*'));
                path = prefixes.find(is_literal)?;
            }
            // The URL is right for a client that may use it.
            Condition::SourceIp(_) => {}
            Condition::HttpHeader { .. } if condition.secret().is_some() => {}
            Condition::HttpHeader { .. }
            | Condition::HttpRequestMethod(_)
            | Condition::Regex { .. }
            | Condition::QueryString(_) => return None,
        }
    }
    Some(match (scheme, port) {
        ("http", 80) | ("https", 443) => format!("{scheme}://{}{path}", host?),
        _ => format!("{scheme}://{}:{port}{path}", host?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_matches_its_rule() {
        let url = |scheme, port, conditions: &[Condition]| {
            url(scheme, Some("10.0.0.1".to_owned()), port, conditions)
        };
        let hosts = Condition::HostHeader(vec!["*.shop.example".into(), "shop.example".into()]);
        let paths = Condition::PathPattern(vec!["*.png".into(), "/api/*".into()]);
        assert_eq!(url("http", 8080, &[]).unwrap(), "http://10.0.0.1:8080/");
        assert_eq!(url("tcp", 5432, &[]).unwrap(), "tcp://10.0.0.1:5432");
        assert_eq!(
            url("https", 443, &[hosts, paths]).unwrap(),
            "https://shop.example/api/"
        );
        let post = Condition::HttpRequestMethod(vec!["POST".into()]);
        assert_eq!(url("http", 80, &[post]), None);
    }

    #[test]
    fn a_url_needs_an_address_or_a_host_name() {
        assert_eq!(url("http", None, 80, &[]), None);
        let address = Some("2001:db8::1".to_owned());
        assert_eq!(
            url("http", address, 80, &[]).unwrap(),
            "http://[2001:db8::1]/"
        );
    }
}
