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
use roadstead_compose::source::{Files, Source};
use roadstead_compose::variables::{self, Loaded};
use roadstead_core::arn::short_name;
use roadstead_core::delegation;
use roadstead_core::state::document::project::slug;
use roadstead_core::state::release::configuration::Configuration;
use roadstead_core::state::task_definition::host_access::HOST_FOLDER;
use roadstead_project::site::{EarlierFlags, PASSWORD_VARIABLE, merge};

use super::configuration::{self, Stored};
use super::promote::{self, Promotion};
use super::target::{Selection, Target};
use super::{colocation, images, preview, record, site, values, view};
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
    /// The flag `--project`.
    pub(super) project: Option<String>,
    pub(super) environment: Option<String>,
    pub(super) protects: Option<bool>,
    /// Whether a preview has no password.
    pub(super) is_public: bool,
    pub(super) promotion: Option<Promotion>,
    /// Whether an earlier pass has printed the target.
    pub(super) is_announced: bool,
}

/// A named project, and what the control plane has for it.
struct Deployed {
    target: Target,
    record: Record,
    stored: Stored,
    /// The flags of this run and of earlier ones. The service of a Dockerfile depends on them.
    flags: ProjectSite,
    earlier_flags: EarlierFlags,
    /// The secret variables of the project that a preview copies, and of all environments.
    inherited: Vec<String>,
}

/// Returns the connection to the project's cluster too.
pub(super) async fn project(
    connection: &Connection,
    source: &Source,
    settings: &Settings,
) -> Result<(Connection, Project), Error> {
    let needs_name =
        settings.is_up || settings.environment.is_some() || !matches!(source, Source::Project(_));
    let name = if needs_name {
        Some(source.require_name()?)
    } else {
        source.name()
    };
    let mut deployed = match name {
        Some(name) => Some(Box::pin(Deployed::fetch(connection, name, source, settings)).await?),
        None => None,
    };
    let connection = match &deployed {
        Some(deployed) => connection.to_cluster(deployed.target.connection.cluster.clone()),
        // The file chooses the cluster only if no flag, variable or context does.
        None => connection.to_cluster(connection.cluster.clone().or(source.cluster())),
    };

    let mut project = match (source, &mut deployed) {
        (Source::Compose(sources), Some(deployed)) => {
            Box::pin(deployed.convert(Sources::clone(sources), settings)).await?
        }
        (Source::Dockerfile(dockerfile), Some(deployed)) => {
            let site = &deployed.flags;
            let secrets = deployed.record.variables().map(str::to_owned);
            let secrets =
                secrets.chain(deployed.inherited.iter().chain(&settings.secrets).cloned());
            let sources = dockerfile.to_compose(
                site.container_port.or(settings.image_port),
                site.host.is_some(),
                Vec::from_iter(BTreeSet::from_iter(
                    secrets.filter(|name| name != PASSWORD_VARIABLE),
                )),
            )?;
            Box::pin(deployed.convert(sources, settings)).await?
        }
        (Source::Project(project), deployed) => {
            from_project_file(project, deployed.as_ref(), settings)?
        }
        (_, None) => unreachable!("these sources require a name"),
    };

    let (target, record, flags) = match deployed {
        Some(deployed) => (Some(deployed.target), deployed.record, deployed.flags),
        None => Default::default(),
    };
    project
        .cluster
        .take_if(|cluster| connection.cluster.as_ref() != Some(cluster));
    project.name.clone_from(&record.project.name);
    (project.is_up, project.record) = (settings.is_up, record);
    project.has_site_port = flags.container_port.is_some();
    project.site = site::declaration(&project, target.as_ref(), settings);

    if let Some(promotion) = &settings.promotion {
        let source = project
            .configuration
            .get_or_insert_default()
            .source
            .get_or_insert_default();
        promotion.adopt_commit(source)?;
        promotion.replace_images(&mut project)?;
    }
    if project.is_compose || project.is_up {
        Box::pin(images::inspect_all(&connection, &mut project)).await?;
    }
    if project.is_compose {
        Box::pin(colocation::pin(
            &connection,
            &mut project,
            settings.creates_external_volumes,
        ))
        .await?;
    }
    promote::use_copies(&mut project);
    Ok((connection, project))
}

/// Returns the build arguments that the files have in an environment, as flags of a build.
pub(super) async fn build_arguments(
    connection: &Connection,
    files: &Files,
) -> Result<BTreeSet<String>, Error> {
    let source = files.require()?;
    let Source::Compose(sources) = &source else {
        return Ok(BTreeSet::new());
    };
    let settings = Settings {
        environment: files.environment.clone(),
        is_announced: true,
        ..Settings::default()
    };
    let deployed = Deployed::fetch(connection, source.require_name()?, &source, &settings).await?;
    let mut sources = Sources::clone(sources);
    deployed.stored.add_to(&mut sources, &deployed.record)?;
    let context = deployed.context(&sources, &settings).await?;
    let model = sources.load(&variables::overrides(&context), &context.boundary)?;

    let services = model.document["services"].as_object().into_iter().flatten();
    let arguments = services
        .filter_map(|(_, service)| service["build"]["args"].as_object())
        .flatten();
    Ok(arguments
        .filter_map(|(name, value)| Some(format!("--build-arg={name}={}", value.as_str()?)))
        .collect())
}

fn from_project_file(
    project: &Project,
    deployed: Option<&Deployed>,
    settings: &Settings,
) -> Result<Project, Error> {
    let is_copy =
        deployed.is_some_and(|deployed| deployed.target.name != deployed.target.production);
    if is_copy || !settings.secrets.is_empty() {
        return Err(Error::InvalidInput(
            "--environment, --preview and --secret need a Compose file or a Dockerfile, because a project file names its resources itself".to_owned(),
        ));
    }
    if !project.builds.is_empty() && !settings.builds_images {
        return Err(Error::InvalidInput(
            "the file has `builds`; deploy it with `ctl up`".to_owned(),
        ));
    }

    let source = deployed.map(|deployed| deployed.stored.source(project.folder.as_deref()));
    Ok(Project {
        configuration: source.map(|source| Configuration {
            source: Some(source),
            ..Configuration::default()
        }),
        ..project.clone()
    })
}

impl Deployed {
    async fn fetch(
        connection: &Connection,
        name: String,
        source: &Source,
        settings: &Settings,
    ) -> Result<Self, Error> {
        let selection = Selection::new(
            settings.project.clone(),
            settings.environment.clone(),
            settings.preview.clone(),
        );
        let target = selection.locate(connection, name, Some(source)).await?;
        if !settings.is_announced {
            let promotion = settings.promotion.as_ref();
            target.announce(&promotion.map_or_else(
                || "deploying".to_owned(),
                |promotion| format!("promoting {} to", promotion.title),
            ));
        }

        let connection = &target.connection;
        let mut record = record::fetch(connection, Some(target.name.clone())).await?;
        target.check_kind(record.stored.as_ref())?;

        let stored = configuration::fetch(&target).await?;
        let mut inherited = stored.secret_variables.clone();
        let mut earlier = EarlierFlags {
            own: record.project.site.clone(),
            ..EarlierFlags::default()
        };
        if target.environment.is_some() {
            earlier.production = other_record(&target, &target.production)
                .await?
                .project
                .site;
            record.project.environment_of =
                target.preview.is_none().then(|| target.production.clone());
        }
        if target.preview.is_some() {
            let base = other_record(&target, &target.base).await?;
            if let Some(project) = base.stored.as_ref().and_then(|own| own.preview_of.as_ref()) {
                return Err(Error::InvalidInput(format!(
                    "{} is a preview of {project}; choose another name",
                    target.base
                )));
            }
            inherited.extend(base.variables().map(str::to_owned));
            earlier.base = base.project.site;
            mark_as_preview(&mut record, &target, settings)?;
        }

        let mut flags = merge([
            &settings.site,
            &earlier
                .own
                .clone()
                .or(earlier.base.clone())
                .unwrap_or_default(),
            &earlier.production.clone().unwrap_or_default(),
        ]);
        flags.host.take_if(|_| settings.forgets_host);
        record.project.delegated = settings.delegates.or(record.project.delegated);
        record.project.protected = settings.protects.or(record.project.protected);
        Ok(Self {
            target,
            record,
            stored,
            flags,
            earlier_flags: earlier,
            inherited,
        })
    }

    async fn context(&self, sources: &Sources, settings: &Settings) -> Result<Context, Error> {
        let Self { target, record, .. } = self;
        let connection = &target.connection;
        let hosts = record::unless_denied(colocation::hosts(connection, None).await)?;
        let own_name = nix::unistd::gethostname().unwrap_or_default();
        let (prefix, delegate) = (slug(&target.name), record::delegate(record, connection));

        // The folder itself has production's data.
        let has_own_folder = delegate.is_some() || record.project.environment_of.is_some();
        let host_folder = match &record.project.host_folder {
            Some(stored) => PathBuf::from(stored),
            None if has_own_folder => delegation::host_folder(
                connection.cluster.as_deref().map_or("default", short_name),
                &prefix,
            )
            .into(),
            None => sources.folder.clone(),
        };
        if host_folder != sources.folder && !host_folder.starts_with(HOST_FOLDER) {
            eprintln!(
                "note: writable bind mounts stay below {host_folder:?} on the hosts, where the first deployment put them"
            );
        }

        Ok(Context {
            prefix,
            project: slug(&target.production),
            folder: sources.folder.clone(),
            is_local: matches!(hosts.as_slice(), [only] if own_name == only.ec2_instance_id())
                && connection.host().is_none()
                && host_folder == sources.folder,
            host_folder,
            is_delegated: delegate.is_some(),
            boundary: sources
                .boundary(target.preview.is_some())
                .map_err(Error::InvalidInput)?,
            is_preview: target.preview.is_some(),
            environment_name: target.environment.clone(),
            builds_images: settings.builds_images,
            secrets: record.secrets.clone(),
            used_secrets: self
                .stored
                .used_secrets()
                .chain([PASSWORD_VARIABLE.to_owned()])
                .collect(),
            salt: record.project.salt().to_owned(),
            environment: sources.environment.clone(),
            site: site::from_flags(Some(target), settings),
            earlier_flags: self.earlier_flags.clone(),
        })
    }

    async fn convert(
        &mut self,
        mut sources: Sources,
        settings: &Settings,
    ) -> Result<Project, Error> {
        if self.target.preview.is_some() {
            let (secrets, named) = (&self.inherited, &settings.secrets);
            Box::pin(configuration::withhold_production(
                &self.target,
                &mut sources,
                secrets,
                named,
            ))
            .await?;
        }
        self.stored.add_to(&mut sources, &self.record)?;
        let mut context = self.context(&sources, settings).await?;
        let (target, sources) = (&self.target, &sources);
        let connection = &target.connection;

        let live = match target.name == target.production {
            true => preview::LiveFiles::default(),
            false => {
                Box::pin(preview::live_files(
                    connection,
                    &target.production,
                    &sources.folder,
                ))
                .await?
            }
        };
        context.boundary.add_live(&live.paths);
        let inherited = Vec::from_iter(self.inherited.iter().map(String::as_str));
        let Loaded {
            mut model,
            configuration,
            secrets,
            repeated,
        } = variables::load(sources, &mut context, &settings.secrets, &inherited)?;
        Box::pin(values::check_unchanged(connection, &target.name, &repeated)).await?;
        configuration::use_own_files(sources, &configuration, &mut model.document)?;
        context
            .used_secrets
            .extend(configuration.file_variables.iter().cloned());
        if live.includes_own_mounts {
            preview::protect_data_folders(&model.document, &mut context);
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
        project.new_secrets.extend(secrets);
        project.configuration =
            Some(
                self.stored
                    .complete(configuration, sources, target, &project),
            );
        Box::pin(values::keep_in_use(
            connection,
            sources,
            &self.record,
            &settings.secrets,
            &mut project,
        ))
        .await?;

        if project.uses_host_folder {
            self.record.project.host_folder =
                Some(context.host_folder.to_string_lossy().into_owned());
        }
        Ok(project)
    }
}

/// Returns the record of production or of another environment, which may be in another cluster.
async fn other_record(target: &Target, name: &str) -> Result<Record, Error> {
    let cluster = target
        .require_configuration(name)
        .await?
        .cluster
        .or(target.connection.cluster.clone());
    record::fetch(
        &target.connection.to_cluster(cluster),
        Some(name.to_owned()),
    )
    .await
}

fn mark_as_preview(record: &mut Record, target: &Target, settings: &Settings) -> Result<(), Error> {
    let record = &mut record.project;
    let earlier = std::mem::replace(&mut record.preview_source, settings.preview_source.clone());
    if let Some((earlier, label)) = earlier
        .filter(|earlier| Some(earlier) != settings.preview_source.as_ref())
        .zip(target.preview.as_ref())
    {
        return Err(Error::InvalidInput(format!(
            "this would replace the preview of {earlier:?}, because both names become {label}; choose another name, or run `ctl down --preview {label}`"
        )));
    }
    record.preview_of = Some(target.base.clone());
    record.expires_at_ms = settings.expires_at_ms.or(record.expires_at_ms);
    Ok(())
}
