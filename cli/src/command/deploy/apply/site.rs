//! Serves a project over HTTPS under its host names.
//!
//! `hosts` decides which service gets each host name and path, `targets` prepares the services, and `listeners` writes the rules. A
//! preview then gets the `restrictions` of its project's `entrances`.

mod entrances;
mod hosts;
mod listeners;
mod restrictions;
mod targets;

use std::collections::BTreeMap;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::acm::{DescribeAccountRequest, RequestCertificateRequest, acme_rpc};
use roadstead_client::proto::console::ProjectSite;
use roadstead_compose::convert::ports;
use roadstead_compose::project::Project;
use roadstead_compose::project::route::Ports;
use roadstead_project::site::covering_certificate;

pub(super) use restrictions::PASSWORD_VARIABLE;

use super::prepare::Settings;
use super::target::Target;
use crate::command::route::certificate;
use hosts::Naming;

/// The flags of earlier runs.
#[derive(Debug, Default)]
pub(super) struct Remembered {
    pub(super) own: ProjectSite,
    /// For an environment: those of production.
    pub(super) production: ProjectSite,
}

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
    target: Option<&Target>,
    settings: &Settings,
    remembered: &Remembered,
) -> Result<(), Error> {
    let in_file = hosts::main_site(&project.routes).map_err(Error::InvalidInput)?;
    let mut flags = merge([&settings.site, &remembered.own]);
    if settings.forgets_host && in_file.host.is_some() {
        return Err(Error::InvalidInput(
            "--no-host: the file sets `x-roadstead.host`; remove it there".to_owned(),
        ));
    }

    let environment = target.and_then(|target| target.environment.as_deref());
    let [chosen, earlier] = [
        project.environment.host.clone(),
        remembered.own.host.clone(),
    ]
    .map(|host| ProjectSite {
        host,
        ..Default::default()
    });
    let mut site = merge([
        &settings.site,
        &in_file,
        &remembered.own,
        &remembered.production,
    ]);
    let naming = Naming {
        in_file: in_file.host.clone(),
        main: match environment {
            // The file and production's flags have production's name.
            Some(name) => merge([&settings.site, &chosen, &earlier])
                .host
                .or(site.host.as_ref().map(|host| format!("{name}.{host}"))),
            None => merge([&settings.site, &chosen, &site]).host,
        },
        environment,
        preview: settings.preview.as_deref(),
    };
    site.host = naming.main_host();

    if let Some(preview) = &settings.preview {
        let missing = || {
            Error::InvalidInput(format!(
                "a preview needs a host name; pass --host DOMAIN to serve it at {preview}.DOMAIN"
            ))
        };
        flags.host = Some(site.host.clone().ok_or_else(missing)?);
    }
    project.record.project.site = Some(flags).filter(|flags| *flags != ProjectSite::default());
    let unused = ProjectSite {
        container_port: settings
            .site
            .container_port
            .filter(|port| in_file.container_port != Some(*port)),
        ..settings.site.clone()
    };
    if site.host.is_none() && unused != ProjectSite::default() {
        return Err(Error::InvalidInput(
            "--service, --port, --http-port and --https-port need --host".to_owned(),
        ));
    }

    let mut hosts = hosts::assign(project, &site, &naming).map_err(Error::InvalidInput)?;
    if let Some(target) = target.filter(|target| target.preview.is_some()) {
        Box::pin(restrictions::inherit(
            target,
            project,
            &mut hosts,
            settings.has_password,
        ))
        .await?;
    }
    let certificates = certificates(connection, project, &hosts).await?;
    let mut deployed = Vec::new();
    if hosts.len() > 1 || !hosts.is_empty() && project.record.names("load balancer").count() > 1 {
        let main = listeners::main_load_balancer(project.record.project.name());
        deployed = entrances::all(connection, &project.record, &main).await?;
    }
    listeners::add(project, &site, &hosts, &certificates, &deployed)
        .map_err(Error::InvalidInput)?;

    if project.environment.ports != Ports::All {
        ports::remove_unrouted(project);
    }
    if environment.is_some() && project.load_balancers.is_empty() {
        eprintln!(
            "note: an environment has no host name or port of production; give it its own with --host, or in x-roadstead.environments"
        );
    }
    project.site = Some(site).filter(|site| site.host.is_some());
    Ok(())
}

/// Returns each host name's certificate. One that the release must request has its domain in place of an ARN.
async fn certificates(
    connection: &Connection,
    project: &mut Project,
    hosts: &[hosts::Host],
) -> Result<BTreeMap<String, String>, Error> {
    let mut found = Vec::new();
    for host in hosts {
        found.push((
            host.name.clone(),
            find_certificate(connection, &host.name).await?,
        ));
    }

    let missing = Vec::from_iter(
        found
            .iter()
            .filter(|(_, arn)| arn.is_none())
            .map(|(host, _)| host.as_str()),
    );
    if !missing.is_empty() {
        let validation_method = validation_method(connection, &missing.join(", ")).await?;
        project.new_certificates =
            Vec::from_iter(missing.iter().map(|host| RequestCertificateRequest {
                domain_name: Some((*host).to_owned()),
                validation_method: validation_method.clone(),
                ..Default::default()
            }));
    }
    Ok(found
        .into_iter()
        .map(|(host, arn)| (host.clone(), arn.unwrap_or(host)))
        .collect())
}

pub(super) async fn find_certificate(
    connection: &Connection,
    host: &str,
) -> Result<Option<String>, Error> {
    Ok(covering_certificate(
        certificate::list_for(connection, Some(host)).await?,
        host,
    ))
}

async fn validation_method(connection: &Connection, hosts: &str) -> Result<Option<String>, Error> {
    match connection
        .call(acme_rpc::DescribeAccount, &DescribeAccountRequest {})
        .await
    {
        Err(error) if error.is_denial() => Ok(None),
        Err(Error::Rejected { .. }) => {
            eprintln!(
                "warning: browsers will not trust the certificate for {hosts}, because the cluster has no ACME account; `ctl certificate register` replaces it with a public one"
            );
            // The cluster's private authority issues such a request.
            Ok(Some("DNS".to_owned()))
        }
        account => account.map(|_| None),
    }
}

/// Routes a project without a control plane.
#[cfg(test)]
pub(super) fn route(
    project: &mut Project,
    site: &ProjectSite,
    certificate: &str,
    is_preview: bool,
) -> Result<(), String> {
    let in_file = hosts::main_site(&project.routes)?;
    let site = merge([site, &in_file]);
    let naming = Naming {
        in_file: in_file.host,
        main: site.host.clone(),
        environment: None,
        preview: None,
    };

    let hosts = hosts::assign(project, &site, &naming)?;
    let certificates = hosts
        .iter()
        .map(|host| (host.name.clone(), certificate.to_owned()))
        .collect();
    listeners::add(project, &site, &hosts, &certificates, &[])?;
    if is_preview {
        ports::remove_unrouted(project);
    }
    Ok(())
}
