//! `ctl up`: builds a project's images, deploys it, and prints its URL.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{ProjectSite, Release, ReleasePlan};
use roadstead_compose::project::Project;
use roadstead_core::state::document::project::slug;

use super::build::{self, Builder};
use super::prepare::{self, Settings};
use super::rollback::{self, Rollback};
use super::target::{Selection, preview_label};
use super::{
    Files, Flags, Source, apply_in, check, follow, inspect, outcome, record, site, subset,
};
use crate::command::route::certificate::order;

const MAX_LIFETIME: Duration = Duration::from_hours(366 * 24);
const MAIN_SERVICES: [&str; 6] = ["web", "app", "frontend", "site", "proxy", "nginx"];
/// Long enough for a new replica to pull its image.
const READY_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
pub(crate) struct Up {
    /// Deploy only these services, with their dependencies and release steps.
    #[arg(value_name = "SERVICE", conflicts_with_all = ["prune", "rollback"])]
    only: Vec<String>,
    #[command(flatten)]
    files: Files,
    /// Serve the application over HTTPS under this name. Later runs remember it, and the four flags below.
    #[arg(long, value_name = "DOMAIN")]
    host: Option<String>,
    /// Service that the host name leads to [default: the one that publishes a web port].
    #[arg(long, value_name = "NAME")]
    service: Option<String>,
    /// Container port that serves HTTP [default: the published or exposed port].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Load balancer port that redirects to HTTPS [default: 80].
    #[arg(long, value_name = "PORT")]
    http_port: Option<u16>,
    /// Load balancer port for HTTPS [default: 443].
    #[arg(long, value_name = "PORT")]
    https_port: Option<u16>,
    /// Stop serving the host name of an earlier run.
    #[arg(long, conflicts_with_all = ["host", "preview"])]
    no_host: bool,
    /// Store this variable's value in the cluster as a secret, which later runs use instead of a local value. Repeatable.
    #[arg(long, value_name = "VARIABLE", value_delimiter = ',')]
    secret: Vec<String>,
    /// Deploy an isolated copy at NAME.DOMAIN.
    #[arg(long, value_name = "NAME", value_parser = |name: &str| preview_label(name).map(|_| name.to_owned()))]
    preview: Option<String>,
    /// Delete the preview and its volumes after this time, such as 3d.
    #[arg(long, value_name = "DURATION", requires = "preview", value_parser = expiry_time)]
    expires: Option<i64>,
    /// Serve the preview without a password. Later runs do not remember it.
    #[arg(long, requires = "preview", conflicts_with = "rollback")]
    public: bool,
    /// No effect, because a preview has a password by default.
    #[arg(long, hide = true, requires = "preview", conflicts_with = "public")]
    password: bool,
    /// Reject `ctl down`, and releases with uncommitted changes or from a diverged branch. Later runs remember it.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", conflicts_with_all = ["rollback", "preview"])]
    protect: Option<bool>,
    /// Create `external` volumes that are missing, instead of failing.
    #[arg(long)]
    create_external_volumes: bool,
    /// Let the cluster's operators manage the project's secrets, images, ports and host names. Later runs remember it [default: only if
    /// an operator of this cluster creates the project].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", conflicts_with = "rollback")]
    delegate: Option<bool>,
    /// Program that builds the images [default: the first of these that works].
    #[arg(long, value_enum)]
    builder: Option<Builder>,
    /// Pull each service's `image` instead of building it. With --dry-run, only skip the builds.
    #[arg(long, conflicts_with = "builder")]
    no_build: bool,
    /// Build without the builder's cache.
    #[arg(long, conflicts_with_all = ["no_build", "rollback"])]
    no_cache: bool,
    /// Return to the previous release, or to this one, as `ctl rollback` does.
    #[arg(long, value_name = "RELEASE", conflicts_with_all = [
        "host", "service", "port", "http_port", "https_port", "no_host", "secret", "expires", "create_external_volumes", "builder", "prune",
    ])]
    rollback: Option<Option<u32>>,
    /// No effect, because services always run in the background. Accepted as in `docker compose up -d`.
    #[arg(short, long)]
    detach: bool,
    /// No effect, because images are built by default. Accepted as in `docker compose up --build`.
    #[arg(long, conflicts_with = "no_build")]
    build: bool,
    #[command(flatten)]
    flags: Flags,
}

/// Returns milliseconds since the epoch.
fn expiry_time(text: &str) -> Result<i64, &'static str> {
    let lifetime = humantime::parse_duration(text)
        .ok()
        .filter(|lifetime| !lifetime.is_zero() && *lifetime <= MAX_LIFETIME);
    let time = lifetime.and_then(|lifetime| {
        (SystemTime::now() + lifetime)
            .duration_since(UNIX_EPOCH)
            .ok()?
            .as_millis()
            .try_into()
            .ok()
    });
    time.ok_or("expected a duration of up to a year, such as 12h or 3d")
}

pub(in crate::command) async fn run(connection: &Connection, mut up: Up) -> Result<(), Error> {
    if let Some(release) = up.rollback {
        let selection = Selection {
            files: up.files,
            preview: up.preview.as_deref().map(slug),
        };
        let rollback = Rollback {
            release,
            restore_secrets: false,
            skips_secrets: true,
            selection,
            flags: up.flags,
        };
        return Box::pin(rollback::run(connection, rollback)).await;
    }
    let [container_port, http_port, https_port] =
        [up.port, up.http_port, up.https_port].map(|port| port.map(i32::from));
    let mut settings = Settings {
        is_up: true,
        builds_images: !up.no_build || up.flags.dry_run,
        preview: up.preview.as_deref().map(slug),
        preview_source: up.preview,
        expires_at_ms: up.expires,
        site: ProjectSite {
            host: up.host,
            service: up.service,
            container_port,
            http_port,
            https_port,
        },
        forgets_host: up.no_host,
        creates_external_volumes: up.create_external_volumes,
        delegates: up.delegate,
        secrets: up.secret,
        project: up.files.project.clone(),
        environment: up.files.environment.clone(),
        protects: up.protect,
        is_public: up.public,
        ..Settings::default()
    };
    up.files.is_preview = settings.preview.is_some();
    let source = up.files.require()?;
    let prepare = async |settings: &Settings| {
        let (connection, mut project) =
            Box::pin(prepare::project(connection, &source, settings)).await?;
        subset::select(&mut project, &up.only)?;
        Ok::<_, Error>((connection, project))
    };
    let (connection, mut project) = prepare(&settings).await?;
    if !project.builds.is_empty() && !up.no_build {
        let needs_port = matches!(source, Source::Dockerfile(_)) && !project.has_site_port;
        if !needs_port {
            // A mistake in the file should not cost a build.
            Box::pin(check(&connection, &mut project, &mut up.flags)).await?;
        }
        for build in project.builds.iter_mut().filter(|_| up.no_cache) {
            build.flags.push("--no-cache".to_owned());
        }
        let built = Box::pin(build::all(
            &connection,
            &mut project,
            up.builder,
            up.flags.follow.verbose,
            up.flags.dry_run,
        ))
        .await?;
        if needs_port {
            let assumed = project.routes.iter().find_map(|route| route.port);
            settings.image_port = Some(built.port(assumed)?);
            if settings.image_port != assumed {
                settings.is_announced = true;
                (_, project) = prepare(&settings).await?;
            }
            Box::pin(check(&connection, &mut project, &mut up.flags)).await?;
        }
        Box::pin(build::push(
            &connection,
            &mut project,
            &built,
            up.flags.dry_run,
        ))
        .await?;
    }
    Box::pin(apply_in(&connection, None, &up.flags, project))
        .await
        .map(drop)
}

/// Waits for the certificate, prints the project's state, and returns its URLs with the most useful one first.
pub(super) async fn conclude(
    connection: &Connection,
    project: &Project,
    plan: &ReleasePlan,
    release: Option<&Release>,
    flags: &Flags,
) -> Result<Vec<String>, Error> {
    let waits = flags.follow.watch()?.is_some();
    let certificates = plan
        .changes
        .iter()
        .filter(|change| change.kind() == "certificate");
    let requested = Vec::from_iter(certificates.filter_map(|change| change.name.as_deref()));
    let main_host = plan
        .site
        .as_ref()
        .and_then(|site| site.host.as_deref())
        .filter(|host| !requested.contains(host));
    for host in main_host
        .into_iter()
        .chain(requested.iter().copied())
        .filter(|_| waits)
    {
        if let Some(certificate) = site::find_certificate(connection, host).await? {
            if requested.contains(&host) {
                eprintln!("waiting for the certificate of {host}");
            }
            order::until_issued(connection, &certificate, None).await?;
        }
    }
    if waits {
        wait_for_tasks(connection, project.record.project.name()).await?;
    }
    if let Some(release) = release.filter(|_| project.record.project.preview_of.is_none()) {
        // The release has not failed if this note is unavailable.
        let current = follow::fetch(connection, release).await.unwrap_or_default();
        for service in current.displaced {
            eprintln!(
                "note: {service} was stopped to make room; it starts again when a host has room"
            );
        }
    }
    let status = record::get(connection, project.record.project.name()).await?;
    let main = plan.site.as_ref().and_then(site::url);
    let mut urls = Vec::from_iter(
        status
            .workloads
            .iter()
            .flat_map(|workload| &workload.urls)
            .filter(|url| Some(*url) != main.as_ref())
            .cloned(),
    );
    // Of several web services, the one that is named like the main one is the likeliest, and then the one on port 80 or 443.
    let is_main = |url: &String| {
        let mut owners = status
            .workloads
            .iter()
            .filter(|workload| workload.urls.contains(url));
        owners.any(|workload| {
            MAIN_SERVICES
                .iter()
                .any(|name| workload.name().rsplit('-').next() == Some(name))
        })
    };
    let has_port = |url: &str| {
        let address = url.trim_end_matches('/');
        address
            .rsplit_once(':')
            .is_some_and(|(_, port)| port.parse::<u16>().is_ok())
    };
    urls.sort_by_key(|url| (!is_main(url), !url.starts_with("http"), has_port(url)));
    urls.splice(..0, main);
    if connection.format == Format::Table {
        // After a routine change, the table would only say that everything runs.
        let is_routine = release
            .is_some_and(|release| release.steps.iter().all(|step| step.action() != "create"));
        let is_settled = status.workloads.iter().all(|workload| {
            workload.problem.is_none()
                && (workload.kind() != "service"
                    || ["running", "running, rolled back"].contains(&workload.status()))
        });
        if flags.follow.verbose || !is_routine || !is_settled {
            output::write_line(&format!("\n{}\n", inspect::table(&status)))?;
        }
        let result = release.map(|release| match release.status() {
            "SUCCEEDED" => format!("{} succeeded", outcome::title(release)),
            _ => outcome::continues(release),
        });
        result
            .iter()
            .chain(urls.first())
            .try_for_each(|line| output::write_line(line))?;
    }
    Ok(urls)
}

/// Waits for the services that lack tasks but have no deployment to follow, such as after a higher count.
pub(super) async fn wait_for_tasks(connection: &Connection, project: &str) -> Result<(), Error> {
    let (started, mut announced) = (Instant::now(), false);
    loop {
        let workloads = record::get(connection, project).await?.workloads;
        let unready = workloads
            .into_iter()
            .filter(|workload| workload.status() == "not ready");
        let names = Vec::from_iter(unready.filter_map(|workload| workload.name)).join(", ");
        if names.is_empty() {
            return Ok(());
        }
        if started.elapsed() > READY_TIMEOUT {
            return Err(Error::InvalidInput(format!(
                "{names} did not get all of its tasks within {} s\nhint: `ctl status` shows the reason, and the control plane keeps trying",
                READY_TIMEOUT.as_secs()
            )));
        }
        if !std::mem::replace(&mut announced, true) {
            eprintln!("waiting for the tasks of {names}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
