//! Decides which service gets the requests for each host name and path.

use roadstead_core::state::document::project::slug;
use roadstead_proto::console::ProjectSite;
use roadstead_proto::elb::{
    CreateRuleRequest, ListenerAttribute, MutualAuthenticationAttributes, RuleCondition,
};

use super::route::{Access, Route};
use super::targets;
use crate::Spec;

/// Turns the file's host names, which are production's, into those of an environment or a preview.
pub(super) struct Naming<'a> {
    /// The file's main host name.
    pub(super) in_file: Option<String>,
    /// The name that takes its place, without the preview's label.
    pub(super) main: Option<String>,
    pub(super) environment: Option<&'a str>,
    pub(super) preview: Option<&'a str>,
}

impl Naming<'_> {
    pub(super) fn main_host(&self) -> Option<String> {
        Some(self.in_preview(self.main.as_ref()?))
    }

    fn in_preview(&self, host: &str) -> String {
        self.preview
            .map_or_else(|| host.to_owned(), |label| format!("{label}.{host}"))
    }

    /// With `staging.shop.example` in place of `shop.example`, `api.shop.example` becomes `api.staging.shop.example`.
    fn host(&self, name: &str) -> String {
        let renamed = self
            .in_file
            .as_ref()
            .zip(self.main.as_ref())
            .and_then(|(old, new)| {
                let label = name
                    .strip_suffix(old.as_str())
                    .filter(|label| label.is_empty() || label.ends_with('.'))?;
                Some(format!("{label}{new}"))
            });
        let prefixed = self
            .environment
            .map(|environment| format!("{environment}.{name}"));
        self.in_preview(renamed.or(prefixed).as_deref().unwrap_or(name))
    }
}

/// One host name. It has its own listeners, and so its own certificate and limits.
#[derive(Debug, Default)]
pub(super) struct Host {
    pub(super) name: String,
    /// The name in the file, which is production's.
    pub(super) in_file: Option<String>,
    pub(super) paths: Vec<PathRoute>,
    /// The host name to which it redirects instead.
    pub(super) redirect: Option<String>,
    /// The settings that a preview or an environment inherits.
    pub(super) attributes: Vec<ListenerAttribute>,
    pub(super) client_certificates: Option<MutualAuthenticationAttributes>,
    pub(super) denials: Vec<CreateRuleRequest>,
}

impl Host {
    /// Returns whether a published port would let clients bypass an inherited restriction.
    pub(super) fn inherits_restriction(&self) -> bool {
        self.attributes.iter().any(super::entrances::limits_sources)
            || self.client_certificates.is_some()
            || !self.denials.is_empty()
            || self.paths.iter().any(|route| !route.conditions.is_empty())
    }
}

#[derive(Debug)]
pub(super) struct PathRoute {
    /// Empty for all other paths.
    pub(super) prefix: String,
    pub(super) group: String,
    pub(super) access: Access,
    /// The conditions that a preview or an environment inherits.
    pub(super) conditions: Vec<RuleCondition>,
}

/// Returns the main host name, with the service that gets its other paths. The flags of `ctl up` override these.
pub(super) fn main_site(routes: &[Route]) -> Result<ProjectSite, String> {
    let has_root =
        |route: &&Route| route.paths.is_empty() || route.paths.iter().any(String::is_empty);
    let named = routes.iter().filter(|route| !route.hosts.is_empty());
    // A parent domain is likelier to be the main one than its subdomains.
    let first = named.min_by_key(|route| {
        (
            !has_root(route),
            route.hosts[0]
                .trim_start_matches("www.")
                .matches('.')
                .count(),
            &route.service,
        )
    });
    let host = first.map(|route| route.hosts[0].clone());

    let mut unnamed = routes
        .iter()
        .filter(has_root)
        .filter(|route| route.hosts.is_empty() && route.port.is_some());
    let root = match (first.filter(has_root), unnamed.next(), unnamed.next()) {
        (Some(route), ..) => Some(route),
        (None, Some(one), Some(other)) => {
            return Err(format!(
                "{} and {} both have `x-roadstead.port`; give one of them a `host` or a `path`",
                one.service, other.service
            ));
        }
        (None, only, _) => only,
    };
    Ok(ProjectSite {
        host,
        service: root.map(|route| route.service.clone()),
        container_port: root.and_then(|route| route.port),
        ..ProjectSite::default()
    })
}

/// Prepares the routed services, and returns the host names with the main one first.
pub(super) fn assign(
    project: &mut Spec,
    routes: &[Route],
    site: &ProjectSite,
    naming: &Naming<'_>,
) -> Result<Vec<Host>, String> {
    let prefix = slug(&project.record.name);
    let mut hosts = Vec::from_iter(site.host.clone().map(|name| Host {
        name,
        in_file: naming.in_file.clone(),
        ..Host::default()
    }));
    let (in_file, mut groups) = (main_site(routes)?, Vec::new());

    // The flags, or the only web port, choose the service for the main host name's other paths.
    let mut main_service = None;
    if site.host.is_some() && (site.service.is_some() || naming.in_file.is_none()) {
        let target = targets::choose(project, site)?;
        let name = project.services[target.0].service_name().to_owned();
        let route = routes
            .iter()
            .find(|route| name == format!("{prefix}-{}", slug(&route.service)));

        let group = targets::prepare(project, target)?;
        add(
            &mut hosts[0],
            "",
            &group,
            route.map(|route| route.access.clone()).unwrap_or_default(),
        )?;
        main_service = route.map(|route| (&route.service, group));
    }

    for route in routes {
        let own_group = main_service
            .clone()
            .filter(|(service, _)| **service == route.service);
        let is_main = own_group.is_some();
        let is_routed = is_main || !route.hosts.is_empty() || !route.paths.is_empty();
        if !is_routed && (route.access != Access::default() || !route.redirects.is_empty())
            || is_routed && site.host.is_none()
        {
            return Err(format!(
                "the routing keys of {} need a host name; set `x-roadstead.host`, or pass --host",
                route.service
            ));
        }
        if !is_routed
            && route.health_path.is_none()
            && route.sticky_seconds.is_none()
            && route.canary.is_none()
        {
            continue;
        }

        let group = match own_group {
            Some((_, group)) => group,
            None => {
                let site = ProjectSite {
                    service: Some(route.service.clone()),
                    container_port: route.port,
                    ..Default::default()
                };
                let target = targets::choose(project, &site)?;
                targets::prepare(project, target)?
            }
        };
        if is_routed {
            // `--service` replaces the file's choice.
            let is_replaced = !is_main
                && site.service.is_some()
                && in_file.service.as_ref() == Some(&route.service);
            if is_replaced && route.access.restricts() {
                return Err(format!(
                    "--service would replace the restricted route of {}; change the file instead",
                    route.service
                ));
            }
            add_route(&mut hosts, route, &group, naming, is_replaced)?;
        }
        groups.push((route, group));
    }

    for (route, group) in groups {
        if route.access.restricts() && targets::uses_host_network(project, &group) {
            return Err(format!(
                "{} listens on its host, where clients would bypass the restrictions in x-roadstead; remove `network_mode: host`",
                route.service
            ));
        }
        targets::configure(project, route, &group);
    }
    Ok(hosts)
}

fn add_route(
    hosts: &mut Vec<Host>,
    route: &Route,
    group: &str,
    naming: &Naming<'_>,
    is_replaced: bool,
) -> Result<(), String> {
    let mut indexes = Vec::from_iter(route.hosts.iter().map(|name| index(hosts, naming, name)));
    indexes.extend(route.hosts.is_empty().then_some(0));
    let root = [String::new()];
    let prefixes = if route.paths.is_empty() {
        &root
    } else {
        route.paths.as_slice()
    };

    for (index, prefix) in indexes
        .iter()
        .flat_map(|index| prefixes.iter().map(move |prefix| (*index, prefix)))
    {
        let owner = hosts[index]
            .paths
            .iter()
            .find(|other| other.prefix == *prefix);
        let is_main_root = index == 0 && prefix.is_empty();
        if owner.is_none_or(|owner| owner.group != group) && !(is_replaced && is_main_root) {
            add(&mut hosts[index], prefix, group, route.access.clone())?;
        }
    }

    // Nobody types the other names of an environment or a preview, so they are not worth a certificate.
    let destination = hosts[indexes[0]].name.clone();
    for name in route
        .redirects
        .iter()
        .filter(|_| naming.environment.or(naming.preview).is_none())
    {
        let index = index(hosts, naming, name);
        let host = &mut hosts[index];
        if !host.paths.is_empty()
            || host
                .redirect
                .replace(destination.clone())
                .is_some_and(|other| other != destination)
        {
            return Err(format!(
                "{name} is in `redirect_from`, and has another route too"
            ));
        }
    }
    Ok(())
}

fn index(hosts: &mut Vec<Host>, naming: &Naming<'_>, in_file: &str) -> usize {
    let name = naming.host(in_file);
    hosts
        .iter()
        .position(|host| host.name == name)
        .unwrap_or_else(|| {
            hosts.push(Host {
                name,
                in_file: Some(in_file.to_owned()),
                ..Host::default()
            });
            hosts.len() - 1
        })
}

fn add(host: &mut Host, prefix: &str, group: &str, access: Access) -> Result<(), String> {
    if host.redirect.is_some() || host.paths.iter().any(|other| other.prefix == prefix) {
        return Err(format!(
            "two routes lead from {}{prefix}; give one of the services another `host` or `path`",
            host.name
        ));
    }
    host.paths.push(PathRoute {
        prefix: prefix.to_owned(),
        group: group.to_owned(),
        access,
        conditions: Vec::new(),
    });
    Ok(())
}
