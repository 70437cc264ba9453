//! Serves a project over HTTPS under its host names.
//!
//! A client declares `route`s. `hosts` decides which service gets each host name and path, `targets` prepares the services, and
//! `listeners` writes the rules. A preview or an environment gets the `restrictions` of its project's `entrances`.

mod entrances;
mod hosts;
mod listeners;
mod name;
pub mod ports;
mod restrictions;
pub mod route;
mod targets;

use std::collections::BTreeMap;

use roadstead_core::state::document::project::variables_prefix;
use roadstead_core::state::release::Declarations;
use roadstead_proto::console::ProjectSite;
use roadstead_proto::secretsmanager::CreateSecretRequest;

use crate::Spec;
pub use entrances::Entrance;
use hosts::{Host, Naming};
pub use listeners::main_load_balancer;
pub use name::{
    certificate_request, covering_certificate, empty_listener, host_rule, listener, redirect,
};
use restrictions::Inheritance;
use route::{Declaration, Ports};

/// The secret variable with the password that the control plane generates for a preview or an environment.
pub const PASSWORD_VARIABLE: &str = "ROADSTEAD_PASSWORD";
/// Bounds the work for one request.
const MAX_ROUTES: usize = 2000;

/// A project as it is deployed. It is empty if the project does not exist.
#[derive(Debug, Default, Clone)]
pub struct Deployed {
    pub name: String,
    /// The flags of its earlier runs.
    pub flags: Option<ProjectSite>,
    pub entrances: Vec<Entrance>,
    pub declarations: Declarations,
}

/// Everything that a site depends on besides its declaration, from one snapshot and regardless of the caller's permissions.
#[expect(missing_debug_implementations, reason = "it has a password")]
pub struct Surroundings<'a> {
    pub own: Deployed,
    /// For a preview: the project or environment that it copies.
    pub base: Deployed,
    /// For an environment and its previews.
    pub production: Deployed,
    /// Returns the ARN of a certificate that covers a host name.
    pub certificate: &'a dyn Fn(&str) -> Option<String>,
    pub has_acme_account: bool,
    /// A random password, or `None` if the project has one already.
    pub new_password: Option<String>,
}

/// The flags that earlier runs have stored, for the same three projects as in [`Surroundings`].
#[derive(Debug, Default, Clone)]
pub struct EarlierFlags {
    pub own: Option<ProjectSite>,
    pub base: Option<ProjectSite>,
    pub production: Option<ProjectSite>,
}

#[derive(Debug, Default)]
pub struct Site {
    /// The main host name with its service and ports.
    pub main: ProjectSite,
    /// Notes and warnings for the user.
    pub remarks: Vec<String>,
}

/// Takes each field from the first site that has it.
#[must_use]
pub fn merge<const N: usize>(sites: [&ProjectSite; N]) -> ProjectSite {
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

/// Adds the listeners, target groups, certificates and password of the declared routes to `project`, and records the flags.
pub fn plan(
    project: &mut Spec,
    declared: &Declaration,
    around: &Surroundings<'_>,
) -> Result<Site, String> {
    let sizes = declared
        .routes
        .iter()
        .map(|route| (route.hosts.len() + route.redirects.len()).max(1) * route.paths.len().max(1));
    if sizes.sum::<usize>() > MAX_ROUTES {
        return Err(format!("a project can have at most {MAX_ROUTES} routes"));
    }
    let is_preview = project.record.preview_of.is_some();
    if is_preview != declared.preview.is_some() {
        return Err("the site and the project's record disagree about the preview".to_owned());
    }

    let earlier = EarlierFlags {
        own: around.own.flags.clone(),
        base: around.base.flags.clone(),
        production: around.production.flags.clone(),
    };
    let (main, naming) = choose_names(declared, &earlier)?;
    record_flags(project, declared, &earlier, &main)?;
    let mut hosts = hosts::assign(project, &declared.routes, &main, &naming)?;
    let published = if is_preview {
        Ports::Only([].into())
    } else {
        declared.environment.ports.clone()
    };

    let mut remarks = Vec::new();
    if let Some(inheritance) = inheritance(project, around) {
        inheritance.restrict_hosts(&mut hosts);
        remarks.extend(inheritance.restrict_ports(project, &published));
        remarks.extend(add_password(project, declared, around, &mut hosts)?);
    }

    let certificates = certificates(project, &hosts, around, &mut remarks);
    let http_port = main.http_port.unwrap_or(80);
    remarks.extend(listeners::select_published_ports(
        project, &published, &hosts, http_port,
    ));
    listeners::add(project, &main, &hosts, &certificates, &around.own.entrances)?;
    if published != Ports::All {
        ports::remove_unrouted(project);
    }
    project
        .check_size()
        .map_err(|rejection| rejection.to_string())?;

    if naming.environment.is_some() && project.load_balancers.is_empty() {
        remarks.push(
            "note: an environment has no host name or port of production; give it its own with --host, or in x-roadstead.environments".to_owned(),
        );
    }
    Ok(Site { main, remarks })
}

/// Returns the URL of a site's main host name, without a trailing slash.
#[must_use]
pub fn url(site: &ProjectSite) -> Option<String> {
    let host = site.host.as_ref()?;
    Some(match site.https_port {
        None | Some(443) => format!("https://{host}"),
        Some(port) => format!("https://{host}:{port}"),
    })
}

/// Returns the [`url`] that [`plan`] will give the project.
#[must_use]
pub fn planned_url(declared: &Declaration, earlier: &EarlierFlags) -> Option<String> {
    url(&choose_names(declared, earlier).ok()?.0)
}

/// Returns the flags of earlier runs: the project's own, and production's.
fn remembered(declared: &Declaration, earlier: &EarlierFlags) -> [ProjectSite; 2] {
    let mut own = earlier.own.clone();
    if let Some(label) = &declared.preview {
        let without_label = |site: ProjectSite| {
            let host = site
                .host()
                .strip_prefix(label)?
                .strip_prefix('.')?
                .to_owned();
            Some(ProjectSite {
                host: Some(host),
                ..site
            })
        };
        own = own.and_then(without_label).or(earlier.base.clone());
    }

    [own, earlier.production.clone()].map(|site| {
        let mut site = site.unwrap_or_default();
        site.host.take_if(|_| declared.forgets_host);
        site
    })
}

/// Flags win over the file, and the file over earlier flags.
fn choose_names<'a>(
    declared: &'a Declaration,
    earlier: &EarlierFlags,
) -> Result<(ProjectSite, Naming<'a>), String> {
    let (given, in_file) = (&declared.flags, hosts::main_site(&declared.routes)?);
    if declared.forgets_host && in_file.host.is_some() {
        return Err("--no-host: the file sets `x-roadstead.host`; remove it there".to_owned());
    }

    let [own, production] = remembered(declared, earlier);
    let [chosen, previous] = [&declared.environment.host, &own.host].map(|host| ProjectSite {
        host: host.clone(),
        ..Default::default()
    });
    let mut site = merge([given, &in_file, &own, &production]);
    let environment = declared.environment_name.as_deref();
    let naming = Naming {
        in_file: in_file.host.clone(),
        main: match environment {
            // The file and production's flags have production's name.
            Some(name) => merge([given, &chosen, &previous])
                .host
                .or(site.host.as_ref().map(|host| format!("{name}.{host}"))),
            None => merge([given, &chosen, &site]).host,
        },
        environment,
        preview: declared.preview.as_deref(),
    };
    site.host = naming.main_host();

    if let Some(label) = naming.preview.filter(|_| site.host.is_none()) {
        return Err(format!(
            "a preview needs a host name; pass --host DOMAIN to serve it at {label}.DOMAIN"
        ));
    }

    let unused = ProjectSite {
        container_port: given
            .container_port
            .filter(|port| in_file.container_port != Some(*port)),
        ..given.clone()
    };
    if site.host.is_none() && unused != ProjectSite::default() {
        return Err("--service, --port, --http-port and --https-port need --host".to_owned());
    }
    Ok((site, naming))
}

/// Only flags are remembered, and a preview's host name.
fn record_flags(
    project: &mut Spec,
    declared: &Declaration,
    earlier: &EarlierFlags,
    main: &ProjectSite,
) -> Result<(), String> {
    let [own, _] = remembered(declared, earlier);
    let mut flags = merge([&declared.flags, &own]);
    if declared.preview.is_some() {
        flags.host.clone_from(&main.host);
    }
    project.record.site = (flags != ProjectSite::default())
        .then(|| serde_json::from_value(serde_json::json!(flags)))
        .transpose()
        .map_err(|_| "a port must be between 0 and 65535")?;
    Ok(())
}

/// A preview inherits every restriction, because its file is untrusted. An environment's file declares its own, so it inherits only
/// those that an operator has added to production.
fn inheritance(project: &Spec, around: &Surroundings<'_>) -> Option<Inheritance> {
    let is_preview = project.record.preview_of.is_some();
    let all = |deployed: &Deployed| entrances::in_order(deployed.entrances.clone());
    let undeclared = |deployed: &Deployed| {
        Vec::from_iter(
            all(deployed)
                .iter()
                .map(|entrance| entrance.undeclared(&deployed.declarations)),
        )
    };
    let (original, originals) = if is_preview {
        // An environment that has no routes yet says nothing about them.
        let has_routes = !around.base.entrances.is_empty();
        let original = if has_routes {
            &around.base
        } else {
            &around.production
        };
        (original, all(original))
    } else {
        project.record.environment_of.as_ref()?;
        (&around.production, undeclared(&around.production))
    };

    Some(Inheritance {
        originals,
        main: main_load_balancer(&original.name),
        own: undeclared(&around.own),
        is_preview,
    })
}

/// Protects a preview with its password, and so the routes of an environment that cannot inherit a restriction. Returns a note.
fn add_password(
    project: &mut Spec,
    declared: &Declaration,
    around: &Surroundings<'_>,
    hosts: &mut [Host],
) -> Result<Option<String>, String> {
    let is_preview = declared.preview.is_some();
    let mut routes = Vec::from_iter(
        hosts
            .iter_mut()
            .flat_map(|host| &mut host.paths)
            .map(|route| &mut route.access),
    );
    if declared.is_public && routes.iter().any(|access| access.needs_own_password) {
        return Err("--public: the project has a restriction that a preview cannot copy, such as a login, a password or a web ACL; omit --public to use a password in its place".to_owned());
    }
    routes.retain(|access| {
        if is_preview {
            !declared.is_public
        } else {
            access.needs_own_password && !access.has_credential()
        }
    });
    if routes.is_empty() {
        return Ok(None);
    }

    let secret = format!(
        "{}{PASSWORD_VARIABLE}",
        variables_prefix(&project.record.name)
    );
    for access in routes {
        access.password = Some(secret.clone());
    }
    if around.new_password.is_some()
        && project
            .new_secrets
            .iter()
            .all(|request| request.name() != secret)
    {
        project.new_secrets.push(CreateSecretRequest {
            name: Some(secret.clone()),
            secret_string: around.new_password.clone(),
            ..Default::default()
        });
    }

    let subject = if is_preview {
        "the preview"
    } else {
        "production has a restriction that cannot be copied, so the environment"
    };
    Ok(Some(format!(
        "note: {subject} has a password, and accepts any user name; `ctl secret get {secret}` prints it"
    )))
}

/// Returns each host name's certificate. One that the release must request has its domain in place of an ARN.
fn certificates(
    project: &mut Spec,
    hosts: &[Host],
    around: &Surroundings<'_>,
    remarks: &mut Vec<String>,
) -> BTreeMap<String, String> {
    let (mut found, mut missing) = (BTreeMap::new(), Vec::new());
    for Host { name, .. } in hosts {
        let certificate = (around.certificate)(name).unwrap_or_else(|| {
            missing.push(name.as_str());
            name.clone()
        });
        found.insert(name.clone(), certificate);
    }

    let requests = missing
        .iter()
        .map(|host| certificate_request(host, around.has_acme_account));
    project.new_certificates.extend(requests);
    if !missing.is_empty() && !around.has_acme_account {
        remarks.push(format!(
            "warning: browsers will not trust the certificate for {}, because the cluster has no ACME account; `ctl certificate register` replaces it with a public one",
            missing.join(", ")
        ));
    }
    found
}
