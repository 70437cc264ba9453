//! Serves one of a project's ports over HTTPS under a host name.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::acm::{DescribeAccountRequest, RequestCertificateRequest, acme_rpc};
use roadstead_client::proto::console::ProjectSite;
use roadstead_client::proto::elb::{Action, RedirectActionConfig};
use roadstead_compose::convert::ports;
use roadstead_compose::project::{Listener, Project};
use roadstead_core::state::document::project::{WEB_PORTS, slug};
use roadstead_project::site::{covering_certificate, listener};

use super::prepare::Settings;
use crate::command::route::certificate;

/// Takes each field from the first site that has it.
pub(super) fn merge<const N: usize>(sites: [&ProjectSite; N]) -> ProjectSite {
    let service = sites.iter().find_map(|site| site.service.clone());
    ProjectSite {
        host: sites
            .iter()
            .find_map(|site| site.host.as_ref())
            .map(|host| host.trim_end_matches('.').to_ascii_lowercase()),
        container_port: sites
            .iter()
            .filter(|site| site.service.is_none() || site.service == service)
            .find_map(|site| site.container_port),
        http_port: sites.iter().find_map(|site| site.http_port),
        https_port: sites.iter().find_map(|site| site.https_port),
        service,
    }
}

pub(super) fn without_preview(site: Option<ProjectSite>, preview: &str) -> Option<ProjectSite> {
    let site = site?;
    Some(ProjectSite {
        host: Some(
            site.host()
                .strip_prefix(preview)?
                .strip_prefix('.')?
                .to_owned(),
        ),
        ..site
    })
}

pub(super) fn url(site: &ProjectSite) -> Option<String> {
    let port = site
        .https_port
        .filter(|port| *port != 443)
        .map(|port| format!(":{port}"))
        .unwrap_or_default();
    Some(format!("https://{}{port}/", site.host.as_ref()?))
}

/// Flags win over the file, and the file over earlier flags. Only flags are remembered.
pub(super) async fn add(
    connection: &Connection,
    project: &mut Project,
    settings: &Settings,
    remembered: &ProjectSite,
) -> Result<(), Error> {
    let in_file = project.site.take().unwrap_or_default();
    let mut site = merge([&settings.site, &in_file, remembered]);
    let mut flags = merge([&settings.site, remembered]);
    if settings.forgets_host && in_file.host.is_some() {
        return Err(Error::InvalidInput(
            "--no-host: the file sets `x-roadstead.host`; remove it there".to_owned(),
        ));
    }
    if let Some(preview) = &settings.preview {
        let missing = || {
            Error::InvalidInput(format!(
                "a preview needs a host name; pass --host DOMAIN to serve it at {preview}.DOMAIN"
            ))
        };
        site.host = Some(format!("{preview}.{}", site.host.ok_or_else(missing)?));
        flags.host.clone_from(&site.host);
    }
    project.record.project.site = Some(flags).filter(|flags| *flags != ProjectSite::default());
    let Some(host) = &site.host else {
        let unused = ProjectSite {
            container_port: settings
                .site
                .container_port
                .filter(|port| in_file.container_port != Some(*port)),
            ..settings.site.clone()
        };
        if unused != ProjectSite::default() {
            return Err(Error::InvalidInput(
                "--service, --port, --http-port and --https-port need --host".to_owned(),
            ));
        }
        return Ok(());
    };
    let certificate = find_certificate(connection, host).await?;
    if certificate.is_none() {
        project.new_certificate = Some(certificate_request(connection, host).await?);
    }
    route(
        project,
        &site,
        certificate.as_ref().unwrap_or(host),
        settings.preview.is_some(),
    )
    .map_err(Error::InvalidInput)?;
    project.site = Some(site);
    Ok(())
}

pub(super) async fn find_certificate(
    connection: &Connection,
    host: &str,
) -> Result<Option<String>, Error> {
    Ok(covering_certificate(
        certificate::list(connection).await?,
        host,
    ))
}

async fn certificate_request(
    connection: &Connection,
    host: &str,
) -> Result<RequestCertificateRequest, Error> {
    let mut request = RequestCertificateRequest {
        domain_name: Some(host.to_owned()),
        ..Default::default()
    };
    match connection
        .call(acme_rpc::DescribeAccount, &DescribeAccountRequest {})
        .await
    {
        Err(error) if error.is_denial() => {}
        Err(Error::Rejected { .. }) => {
            eprintln!(
                "warning: browsers will not trust the certificate for {host}, because the cluster has no ACME account; `ctl certificate register` replaces it with a public one"
            );
            // The cluster's private authority issues such a request.
            request.validation_method = Some("DNS".to_owned());
        }
        account => drop(account?),
    }
    Ok(request)
}

/// Adds an HTTPS listener for the host, and an HTTP listener that redirects to it.
pub(super) fn route(
    project: &mut Project,
    site: &ProjectSite,
    certificate: &str,
    is_preview: bool,
) -> Result<(), String> {
    let (service, port) = choose_target(project, site)?;
    let group = register(project, service, port)?;
    if project.is_compose {
        ports::set_drain_times(project);
    }
    if is_preview {
        ports::keep_only(project, &group);
    }
    let (http_port, https_port) = (site.http_port.unwrap_or(80), site.https_port.unwrap_or(443));
    let name = ports::short_name(&slug(project.record.project.name()));
    let forward = [ports::forward(&group)];
    let listeners = &mut project.load_balancer(&name).listeners;
    // A preview cannot have the published ports of its project.
    listeners.retain(|listener| {
        !(is_preview
            || listener.request.port() == http_port
                && listener.request.default_actions == forward
                && listener.request.attributes.is_empty()
                && listener.rules.is_empty())
    });
    for Listener { request, .. } in &mut *listeners {
        if [http_port, https_port].contains(&request.port()) {
            return Err(format!(
                "--host needs port {}, which the file publishes; remove it from the file, or pass --http-port and --https-port",
                request.port()
            ));
        }
        if request.default_actions == forward && request.protocol() == "TCP" {
            request.protocol = Some("HTTP".to_owned());
        }
    }
    let to_https = RedirectActionConfig {
        protocol: Some("HTTPS".to_owned()),
        port: Some(https_port.to_string()),
        status_code: Some("HTTP_301".to_owned()),
        ..Default::default()
    };
    listeners.push(listener(
        site.host(),
        http_port,
        None,
        Action {
            r#type: Some("redirect".to_owned()),
            redirect_config: Some(to_https),
            ..Action::default()
        },
    ));
    listeners.push(listener(
        site.host(),
        https_port,
        Some(certificate),
        ports::forward(&group),
    ));
    Ok(())
}

/// Returns the index of the service, and its container port.
fn choose_target(project: &Project, site: &ProjectSite) -> Result<(usize, i32), String> {
    let prefix = slug(project.record.project.name());
    let is_meant = |name: &str| {
        site.service
            .as_ref()
            .is_none_or(|meant| name == meant || name == format!("{prefix}-{}", slug(meant)))
    };
    let services = Vec::from_iter(
        project
            .services
            .iter()
            .enumerate()
            .filter(|(_, service)| is_meant(service.service_name())),
    );
    match (services.as_slice(), site.container_port) {
        ([], _) => {
            return Err(format!(
                "the project has no service {}; choose one with --service",
                site.service()
            ));
        }
        ([(index, _)], Some(port)) => return Ok((*index, port)),
        _ => {}
    }
    // A port that the file keeps private is exposed only if the user names its service.
    let is_restricted = |group: &str| {
        let mut listeners = project
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners)
            .map(|listener| &listener.request);
        site.service.is_none()
            && listeners.any(|request| {
                request.default_actions == [ports::forward(group)] && !request.attributes.is_empty()
            })
    };
    let published = services.iter().flat_map(|(index, service)| {
        service
            .load_balancers
            .iter()
            .map(move |target| (*index, target))
    });
    let mut candidates = Vec::from_iter(
        published
            .filter(|(_, target)| !is_restricted(target.target_group_arn()))
            .map(|(index, target)| (index, target.container_port())),
    );
    let describe = |(index, port): &(usize, i32)| {
        format!(" {}:{port}", project.services[*index].service_name())
    };
    let listed = if candidates.is_empty() {
        " none".to_owned()
    } else {
        candidates.iter().map(describe).collect()
    };
    match site.container_port {
        Some(meant) => candidates.retain(|(_, port)| *port == meant),
        None if candidates.len() > 1 => {
            candidates.retain(|(_, port)| WEB_PORTS.map(i32::from).contains(port));
        }
        None => {}
    }
    match candidates[..] {
        [only] => Ok(only),
        _ => Err(format!(
            "choose what {} serves with --service and --port; public ports:{listed}",
            site.host()
        )),
    }
}

/// Returns the HTTP target group of a port, and adds or converts it if necessary.
fn register(project: &mut Project, service: usize, port: i32) -> Result<String, String> {
    let service = &mut project.services[service];
    let mut definition = project
        .task_definitions
        .iter_mut()
        .find(|definition| definition.family == service.task_definition);
    if let Some(extensions) = definition
        .as_mut()
        .and_then(|definition| definition.roadstead.as_mut())
    {
        extensions
            .optional_ports
            .retain(|optional| *optional != port.unsigned_abs());
        extensions
            .exit_policy
            .take_if(|policy| policy.completion_window_seconds.is_some());
    }
    if let Some(target) = service
        .load_balancers
        .iter()
        .find(|target| target.container_port() == port)
    {
        let name = target.target_group_arn();
        for group in project
            .target_groups
            .iter_mut()
            .filter(|group| project.is_compose && group.name() == name && group.protocol() == "TCP")
        {
            *group = ports::target_group(name, Some("http"), port);
        }
        return Ok(name.to_owned());
    }
    let containers = definition
        .into_iter()
        .flat_map(|definition| &mut definition.container_definitions);
    let has_port = |mappings: &[roadstead_client::proto::ecs::PortMapping]| {
        mappings
            .iter()
            .any(|mapping| mapping.container_port() == port)
    };
    let container = containers.min_by_key(|container| !has_port(&container.port_mappings));
    let container = container.ok_or_else(|| {
        format!(
            "service {} needs a target group for port {port}",
            service.service_name()
        )
    })?;
    if !has_port(&container.port_mappings) {
        container.port_mappings.push(ports::mapping(port));
    }
    let name = ports::short_name(&format!("{}-{port}", slug(service.service_name())));
    project
        .target_groups
        .push(ports::target_group(&name, Some("http"), port));
    service
        .load_balancers
        .push(ports::registration(&name, container.name(), port));
    service.health_check_grace_period_seconds.get_or_insert(300);
    Ok(name)
}
