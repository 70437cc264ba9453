//! Turns a source into a project for one cluster. It reads from the control plane, and changes nothing.

use std::collections::BTreeSet;
use std::path::PathBuf;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input::InputError;
use roadstead_client::proto::console::ProjectSite;
use roadstead_compose::convert::{self, Context};
use roadstead_compose::load::Sources;
use roadstead_compose::project::Project;
use roadstead_compose::project::record::Record;
use roadstead_compose::source::Source;
use roadstead_compose::variables;
use roadstead_core::delegation;
use roadstead_core::state::document::project::{slug, variables_prefix};
use roadstead_core::state::task_definition::host_access::HOST_FOLDER;

use super::{colocation, deployed, images, preview, record, site, view};
use crate::command::data::secret;

/// The settings that `ctl up` adds to `ctl apply`.
#[derive(Debug, Default)]
pub(super) struct Settings {
    pub(super) is_up: bool,
    pub(super) builds_images: bool,
    pub(super) preview: Option<String>,
    /// The name from which the label in `preview` was made.
    pub(super) preview_source: Option<String>,
    /// For a folder with only a Dockerfile: the port that its image exposes, once that is built.
    pub(super) image_port: Option<i32>,
    pub(super) expires_at_ms: Option<i64>,
    pub(super) site: ProjectSite,
    pub(super) forgets_host: bool,
    pub(super) creates_external_volumes: bool,
    pub(super) delegates: Option<bool>,
    /// Variables to store as secrets.
    pub(super) secrets: Vec<String>,
}

pub(super) fn preview_name(project: &str, preview: &str) -> String {
    format!("{}-{preview}", slug(project))
}

/// Returns the connection to the project's cluster too.
pub(super) async fn project(
    connection: &Connection,
    source: &Source,
    settings: &Settings,
) -> Result<(Connection, Project), Error> {
    // The file chooses the cluster only if no flag, variable or context does.
    let connection = connection.to_cluster(connection.cluster.clone().or(source.cluster()));
    let needs_name = settings.is_up || !matches!(source, Source::Project(_));
    let name = if needs_name {
        Some(source.require_name()?)
    } else {
        source.name()
    };
    let mut record = record::fetch(&connection, name.clone()).await?;
    record::check_kind(record.stored(), None)?;
    // `record::fetch` hides a denial. Without its record, a project would get local values in place of its secret variables.
    if settings.is_up
        && record.stored().is_none()
        && let Err(error) = record::get(&connection, record.project.name()).await
        && error.is_denial()
    {
        return Err(error);
    }

    let mut remembered = record.project.site.clone().unwrap_or_default();
    // The record of the project that a preview copies.
    let mut original = None;
    if let Some((name, preview)) = name.zip(settings.preview.as_ref()) {
        let own = record::fetch(&connection, Some(preview_name(&name, preview))).await?;
        original = Some(std::mem::replace(&mut record, own));
        record::check_kind(record.stored(), Some(&name))?;
        remembered =
            site::without_preview(record.project.site.clone(), preview).unwrap_or(remembered);
        let earlier = std::mem::replace(
            &mut record.project.preview_source,
            settings.preview_source.clone(),
        );
        if let Some(earlier) =
            earlier.filter(|earlier| Some(earlier) != settings.preview_source.as_ref())
        {
            eprintln!(
                "warning: this replaces the preview of {earlier:?} and uses its volumes, because both names become {preview}"
            );
        }
        record.project.preview_of = Some(name);
        record.project.expires_at_ms = settings.expires_at_ms.or(record.project.expires_at_ms);
    }
    remembered.host.take_if(|_| settings.forgets_host);
    record.project.delegated = settings.delegates.or(record.project.delegated);

    let original = original.as_ref();
    let mut project = match source {
        Source::Compose(sources) => {
            Box::pin(from_compose(
                &connection,
                sources,
                &mut record,
                original,
                settings,
            ))
            .await?
        }
        Source::Dockerfile(dockerfile) => {
            let site = site::merge([&settings.site, &remembered]);
            let secrets = record
                .variables()
                .chain(original.into_iter().flat_map(Record::variables))
                .map(str::to_owned)
                .chain(settings.secrets.iter().cloned());
            let sources = dockerfile.to_compose(
                site.container_port.or(settings.image_port),
                site.host.is_some(),
                Vec::from_iter(BTreeSet::from_iter(secrets)),
            )?;
            Box::pin(from_compose(
                &connection,
                &sources,
                &mut record,
                original,
                settings,
            ))
            .await?
        }
        Source::Project(_) if settings.preview.is_some() || !settings.secrets.is_empty() => {
            return Err(Error::InvalidInput("--preview and --secret need a Compose file or a Dockerfile, because a project file names its resources itself".to_owned()));
        }
        Source::Project(project) if !project.builds.is_empty() && !settings.builds_images => {
            return Err(Error::InvalidInput(
                "the file has `builds`; deploy it with `ctl up`".to_owned(),
            ));
        }
        Source::Project(project) => Project::clone(project),
    };
    project
        .cluster
        .take_if(|cluster| connection.cluster.as_ref() != Some(cluster));
    project.name.clone_from(&record.project.name);
    (project.is_up, project.record) = (settings.is_up, record);
    Box::pin(site::add(&connection, &mut project, settings, &remembered)).await?;
    if project.is_compose {
        Box::pin(images::keep_volumes(&connection, &mut project)).await?;
        Box::pin(colocation::pin(
            &connection,
            &mut project,
            settings.creates_external_volumes,
        ))
        .await?;
    }
    Ok((connection, project))
}

async fn from_compose(
    connection: &Connection,
    sources: &Sources,
    record: &mut Record,
    original: Option<&Record>,
    settings: &Settings,
) -> Result<Project, Error> {
    let hosts = record::unless_unavailable(colocation::hosts(connection, None).await)?;
    let own_name = nix::unistd::gethostname().unwrap_or_default();
    let (prefix, delegate) = (
        slug(record.project.name()),
        record::delegate(record, connection),
    );
    let host_folder = match (&record.project.host_folder, &delegate) {
        (Some(stored), _) => PathBuf::from(stored),
        (None, Some(cluster)) => delegation::host_folder(cluster, &prefix).into(),
        (None, None) => sources.folder.clone(),
    };
    if host_folder != sources.folder && !host_folder.starts_with(HOST_FOLDER) {
        eprintln!(
            "note: writable bind mounts stay below {host_folder:?} on the hosts, where the first deployment put them"
        );
    }
    let is_local = matches!(hosts.as_slice(), [only] if own_name == only.ec2_instance_id())
        && connection.host.is_none()
        && host_folder == sources.folder;
    let mut context = Context {
        prefix,
        project: slug(original.unwrap_or(record).project.name()),
        folder: sources.folder.clone(),
        host_folder,
        is_local,
        is_delegated: delegate.is_some(),
        boundary: sources
            .boundary(settings.preview.is_some())
            .map_err(Error::InvalidInput)?,
        is_up: settings.is_up,
        is_preview: settings.preview.is_some(),
        builds_images: settings.builds_images,
        secrets: record.secrets.clone(),
        salt: record.project.salt().to_owned(),
        environment: sources.environment.clone(),
    };
    let live = match original {
        Some(project) => {
            let name = project.project.name();
            Box::pin(preview::live_files(connection, name, &sources.folder)).await?
        }
        None => preview::LiveFiles::default(),
    };
    context.boundary.add_live(&live.paths);
    let inherited = Vec::from_iter(original.into_iter().flat_map(Record::variables));
    let (model, new_secrets) =
        variables::load(sources, &mut context, &settings.secrets, &inherited)?;
    if live.includes_own_mounts {
        preview::protect_data_folders(&model.document, &mut context);
    }
    if original.is_none() && !new_secrets.is_empty() && !settings.secrets.is_empty() {
        preview::warn_about_plain_copies(connection, record.project.name()).await?;
    }
    for name in convert::secret_names(&model.document, &context) {
        let exists = match secret::exists(connection, &name).await {
            // The record lists the stored secrets that concern a delegated project.
            Err(error) if error.is_denial() && context.is_delegated => false,
            exists => exists?,
        };
        if exists {
            context.secrets.insert(name);
        }
    }
    for warning in &model.warnings {
        eprintln!(
            "warning: {}",
            roadstead_base::output::terminal::line(warning)
        );
    }
    let converted = convert::convert(&model.document, &context);
    let (mut project, notes) = converted.map_err(|problems| InputError::Request {
        file: sources.files.join(", "),
        problems,
    })?;
    view::print_notes(&notes);
    project.new_secrets.extend(new_secrets);
    Box::pin(keep_values_in_use(
        connection,
        sources,
        record,
        settings,
        &mut project,
    ))
    .await?;
    if project.uses_host_folder {
        record.project.host_folder = Some(context.host_folder.to_string_lossy().into_owned());
    }
    Ok(project)
}

/// Keeps the deployed values of the variables that this run would generate.
async fn keep_values_in_use(
    connection: &Connection,
    sources: &Sources,
    record: &Record,
    settings: &Settings,
    project: &mut Project,
) -> Result<(), Error> {
    let secret = |variable: &str| format!("{}{variable}", variables_prefix(record.project.name()));
    // A recipe's passwords are for a new server, even if its variables replace plain ones.
    let generated = Vec::from_iter(sources.generated.iter().filter(|variable| {
        project.new_secrets.contains_key(&secret(variable))
            && !settings.secrets.contains(variable)
            && !sources.is_read_by_recipe(variable)
    }));
    if generated.is_empty() {
        return Ok(());
    }

    let deployed = Box::pin(deployed::definitions(connection, record)).await?;
    let has_data = record.names("volume").next().is_some() || record.project.host_folder.is_some();
    for variable in generated {
        let secret = secret(variable);
        if variables::in_use::adopt(project, &secret, &deployed)? {
            eprintln!(
                "note: {variable} keeps its deployed value as the secret {secret}; change it with `ctl secret set {secret} --redeploy`"
            );
        } else if has_data && sources.environment.contains_key(variable) {
            eprintln!(
                "warning: {variable} is generated, and your local value is ignored; if the project's data needs that value, run `ctl secret set {secret} --redeploy`"
            );
        }
    }
    Ok(())
}
