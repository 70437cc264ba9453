//! `ctl dev`: runs all of Roadstead in one process.
//!
//! A server, an agent and a load balancer each get their own thread and data subdirectory. Stopping the process leaves
//! containers running. `ctl dev down` removes everything.

mod down;
mod ready;
mod roles;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use roadstead_base::config::{self, AccountFlag, ConfigError};
use roadstead_base::connection::Connection;
use roadstead_base::context::dev::{DEFAULT_DATA_DIR, socket};
use roadstead_base::context::{Context, ContextFile};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_base::{logging, stop};
use roadstead_client::{ControlPlane, Endpoint};
use tokio_util::sync::CancellationToken;

use self::roles::Roles;
use super::maintenance::{Maintenance, Role};
use super::{absolute, agent, data_dir, open_files};

const CLUSTER: &str = "default";
const AWS_PORT: u16 = 7480;
/// The startup timeout for each role, long enough for slow virtual machines.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Stop `ctl dev` and remove its containers, networks and data.
    Down {
        /// Data directory that `ctl dev` was started with.
        #[arg(long, default_value = DEFAULT_DATA_DIR)]
        data_dir: PathBuf,
    },
}

/// The settings, as written.
#[derive(Debug, clap::Args)]
struct Settings {
    /// Data directory, which `ctl dev down` deletes.
    #[arg(long, default_value = DEFAULT_DATA_DIR)]
    data_dir: PathBuf,
    /// Socket of an existing containerd to use.
    ///
    /// By default, the agent starts its own containerd.
    #[arg(long, env = "ROADSTEAD_CONTAINERD", value_name = "SOCKET")]
    containerd: Option<PathBuf>,
    /// Name for the agent's bridge, containerd namespace and cgroups.
    ///
    /// Each agent on a host needs a different name.
    #[arg(long, default_value = "dev")]
    name: String,
    /// Subnet for containers in bridge network mode, such as 10.213.0.0/16.
    ///
    /// Defaults to a subnet to which this host has no route.
    #[arg(long, env = "ROADSTEAD_SUBNET")]
    subnet: Option<String>,
    /// Docker config.json with registry credentials or credential helpers.
    #[arg(long, env = "ROADSTEAD_REGISTRY_AUTH", value_name = "FILE")]
    registry_auth: Option<PathBuf>,
    /// Allow plain HTTP or an unverified certificate for this registry.
    ///
    /// Can be repeated. Registries on loopback are always allowed.
    #[arg(
        long = "insecure-registry",
        env = "ROADSTEAD_INSECURE_REGISTRIES",
        value_delimiter = ',',
        value_name = "HOST[:PORT]"
    )]
    insecure_registries: Vec<String>,
    #[command(flatten)]
    account: AccountFlag,
}

/// The resolved configuration of all roles.
struct Plan {
    data_dir: PathBuf,
    endpoint: Endpoint,
    /// The account, if the user has chosen one.
    account: Option<String>,
    server: roadstead_server::Config,
    agent_settings: agent::Settings,
    agent: roadstead_agent::Config,
    lb: roadstead_lb::Config,
}

/// Runs `ctl dev` until it is told to stop, or runs `ctl dev down`.
///
/// # Errors
/// Fails if a setting is invalid, the data directory is in use, or a role fails.
pub fn run(args: Args) -> Result<(), Error> {
    if let Some(Command::Down { data_dir }) = args.command {
        return down::run(&absolute("data_dir", &data_dir)?);
    }
    logging::start(logging::Level::INFO)?;
    let plan = resolve(args.settings)?;
    open_files::raise_for(plan.lb.max_connections);
    let claims = [
        &plan.data_dir,
        &plan.server.data_dir,
        &plan.agent.data_dir,
        &plan.lb.data_dir,
    ];
    let _claims = claims
        .into_iter()
        .map(|directory| data_dir::claim(directory))
        .collect::<Result<Vec<_>, _>>()
        .map_err(anyhow::Error::from)?;
    // Save the settings first, so that `down` can clean up after a failed start.
    agent::record(&plan.agent.data_dir, &plan.agent_settings)?;
    config::write_file(&context_path(&plan.data_dir), &context_file(&plan.endpoint))?;
    crate::binary_pages::run_role(supervise(plan))
}

/// Returns the agent's folder below a data directory.
pub(crate) fn agent_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("agent")
}

fn context_path(data_dir: &Path) -> PathBuf {
    data_dir.join("context.toml")
}

fn context_file(endpoint: &Endpoint) -> ContextFile {
    ContextFile {
        endpoints: vec![endpoint.to_string()],
        // A cluster here would override the one in a project file.
        cluster: None,
    }
}

fn resolve(settings: Settings) -> Result<Plan, ConfigError> {
    let data_dir = absolute("data_dir", &settings.data_dir)?;
    // Round-trip through the parser, which rejects socket paths that are too long.
    let endpoint: Endpoint =
        config::parse("data_dir", &Endpoint::Unix(socket(&data_dir)).to_string())?;
    let agent_settings = agent::Settings {
        endpoints: vec![endpoint.to_string()],
        cluster: Some(CLUSTER.to_owned()),
        name: Some(settings.name),
        data_dir: Some(agent_dir(&data_dir)),
        containerd: settings.containerd,
        subnet: settings.subnet,
        registry_auth: settings.registry_auth,
        insecure_registries: settings.insecure_registries,
        ..agent::Settings::default()
    };
    let mut server = roadstead_server::Config::new(1, data_dir.join("server"), socket(&data_dir));
    let account = settings.account.twelve_digits()?;
    server.account.clone_from(&account);
    server.aws = Some(aws_address());
    // curl and browsers resolve `*.localhost` to this machine.
    server.load_balancer_domain = Some("localhost".to_owned());
    let mut agent = agent_settings.resolve()?;
    agent.aws = real_aws(roadstead_aws::Settings::from_environment(None));
    server.aws_client = roadstead_aws::Client::new(agent.aws.clone());
    Ok(Plan {
        account,
        server,
        agent,
        lb: roadstead_lb::Config {
            data_dir: data_dir.join("lb"),
            ..Default::default()
        },
        agent_settings,
        endpoint,
        data_dir,
    })
}

/// Discards settings from `ctl aws env`. The default profile does not replace them, because the user has not chosen that identity.
fn real_aws(settings: roadstead_aws::Settings) -> roadstead_aws::Settings {
    let endpoint = settings.url(roadstead_aws::api::STS, "us-east-1");
    if endpoint.is_ok_and(|url| url.port() == Some(AWS_PORT)) {
        tracing::warn!(
            "ignoring the AWS_* variables, which point to Roadstead; to use AWS, start `ctl dev` in a shell without `ctl aws env`"
        );
        return roadstead_aws::Settings::default();
    }
    settings
}

/// Returns the AWS API address: the default port if it is free, otherwise an ephemeral port.
fn aws_address() -> SocketAddr {
    let usual = SocketAddr::from((Ipv4Addr::LOCALHOST, AWS_PORT));
    match TcpListener::bind(usual) {
        Ok(_) => usual,
        Err(_) => SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
    }
}

async fn supervise(plan: Plan) -> Result<(), Error> {
    let stop = stop::on_signal()?;
    let (roles, mut ends) = Roles::new(stop.clone());
    let outcome = tokio::select! {
        () = stop.cancelled() => Ok(()),
        end = ends.next() => Err(end),
        outcome = Box::pin(live(roles, plan, stop.clone())) => outcome,
    };
    stop.cancel();
    let ended = ends.all().await;
    outcome.and(ended)
}

async fn live(roles: Roles, plan: Plan, stop: CancellationToken) -> Result<(), Error> {
    let Plan {
        data_dir,
        endpoint,
        account,
        server,
        agent,
        lb,
        ..
    } = plan;
    let control_plane = ControlPlane::new(vec![endpoint.clone()]);
    let context = Context {
        endpoints: vec![endpoint.clone()],
        credentials: None,
        cluster: Some(CLUSTER.to_owned()),
    };
    let connection = Connection::new(context, Format::Table);

    let agent_id =
        roadstead_agent::container_instance_id(&agent.data_dir).map_err(anyhow::Error::from)?;
    let maintained = [
        (Role::Server, server.id.to_string(), server.data_dir.clone()),
        (
            Role::Agent(Box::new(agent.clone())),
            agent_id.clone(),
            agent.data_dir.clone(),
        ),
        (
            Role::LoadBalancer,
            roadstead_lb::node_id(&lb.data_dir).map_err(anyhow::Error::from)?,
            lb.data_dir.clone(),
        ),
    ];
    roles.start("server", async move |stop| {
        let ended = Box::pin(roadstead_server::run(server, stop)).await;
        ended.map_err(anyhow::Error::from)
    })?;
    ready::leader(&connection).await?;
    let cluster_arn = ready::cluster(&connection, CLUSTER).await?;
    check_account(account.as_deref(), &cluster_arn, &data_dir)?;

    for (role, id, directory) in maintained {
        Maintenance::new(role, id, directory, control_plane.clone(), None).begin(&stop);
    }

    let name = agent.name.clone();
    let address = agent.address;
    let way = control_plane.clone();
    roles.start("agent", async move |stop| {
        let ended = Box::pin(roadstead_agent::run(agent, way, stop)).await;
        ended.map_err(anyhow::Error::from)
    })?;
    let source = roadstead_lb::Source::ControlPlane(control_plane);
    roles.start("lb", async move |stop| {
        let ended = Box::pin(roadstead_lb::run(lb, source, stop)).await;
        ended.map_err(anyhow::Error::from)
    })?;
    ready::instance(&connection, &agent_id).await?;
    ready::load_balancer(&connection).await?;

    drop(roles);
    output::write_line(&welcome(
        &data_dir,
        &endpoint,
        &name,
        &address.to_string(),
        &agent_id,
    ))?;
    stop.cancelled().await;
    Ok(())
}

/// An existing data directory keeps the account of its first start.
fn check_account(requested: Option<&str>, cluster_arn: &str, data_dir: &Path) -> Result<(), Error> {
    match requested.zip(cluster_arn.split(':').nth(4)) {
        Some((requested, stored)) if requested != stored => Err(Error::InvalidInput(format!(
            "--account: this control plane has the account {stored}, which cannot be changed; to delete its data and start again, run `ctl dev down --data-dir {}`",
            data_dir.display()
        ))),
        _ => Ok(()),
    }
}

/// Returns the startup banner, with suggested next commands.
fn welcome(
    data_dir: &Path,
    endpoint: &Endpoint,
    name: &str,
    address: &str,
    instance: &str,
) -> String {
    let context = context_path(data_dir);
    let (export, down) = if data_dir == Path::new(DEFAULT_DATA_DIR) {
        (String::new(), String::new())
    } else {
        let (context, data_dir) = (context.display(), data_dir.display());
        (
            format!("  export ROADSTEAD_CONTEXT={context}\n"),
            format!(" --data-dir {data_dir}"),
        )
    };
    format!(
        "Roadstead is up.

  control plane  {endpoint}
  agent          {name}: container instance {instance} in cluster {CLUSTER}
  load balancer  serves each listener's port of this host ({address})
  data           {}

Try next, in another terminal:

{export}  ctl console
  ctl status
  ctl instance list
  ctl task-definition register --file FILE
  ctl service create NAME --task-definition FAMILY --desired-count 2
  ctl apply compose.yaml
  eval \"$(ctl aws env)\"; aws ecs list-clusters

Ctrl-C stops this process; the containers run on, and the next `ctl dev` finds them again.
`ctl dev down{down}` removes everything.",
        data_dir.display(),
    )
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn settings(data_dir: &str) -> Settings {
        Settings {
            data_dir: data_dir.into(),
            containerd: None,
            name: "dev".into(),
            subnet: None,
            registry_auth: None,
            insecure_registries: Vec::new(),
            account: AccountFlag::default(),
        }
    }

    #[test]
    fn an_account_reaches_the_server_and_cannot_change_later() {
        let mut settings = settings("/data");
        settings.account.account = Some("123456789012".into());
        assert_eq!(
            resolve(settings).unwrap().server.account.unwrap(),
            "123456789012"
        );

        let arn = "arn:aws:ecs:us-east-1:123456789012:cluster/default";
        let data_dir = Path::new("/data");
        assert!(check_account(None, arn, data_dir).is_ok());
        assert!(check_account(Some("123456789012"), arn, data_dir).is_ok());
        let error = check_account(Some("000000000000"), arn, data_dir).unwrap_err();
        assert!(
            error
                .to_string()
                .ends_with("`ctl dev down --data-dir /data`")
        );
        assert!(error.to_string().contains("ctl dev down"), "{error}");
    }

    #[test]
    fn each_role_has_a_folder_of_its_own() {
        let plan = resolve(settings("/data")).unwrap();
        assert_eq!(plan.endpoint.to_string(), "unix:/data/server.sock");
        assert_eq!(plan.server.data_dir, Path::new("/data/server"));
        assert_eq!(plan.agent.data_dir, Path::new("/data/agent"));
        assert_eq!(plan.lb.data_dir, Path::new("/data/lb"));
        assert_eq!(plan.agent.name, "dev");
    }

    #[test]
    fn a_data_directory_too_deep_for_a_socket_is_refused_by_its_key() {
        let error = resolve(settings(&format!("/{}", "x".repeat(120))))
            .err()
            .unwrap();
        assert!(error.to_string().starts_with("data_dir: "), "{error}");
    }

    #[test]
    fn a_name_that_no_agent_could_have_is_refused_before_anything_is_made() {
        let bad = Settings {
            name: "No Name".into(),
            ..settings("/data")
        };
        let error = Error::from(resolve(bad).err().unwrap());
        assert_eq!(error.exit_code(), 64);
        assert!(error.to_string().starts_with("name `No Name`"), "{error}");
    }

    #[test]
    fn the_welcome_lists_the_running_roles_and_next_steps() {
        let endpoint = "unix:/data/server.sock".parse().unwrap();
        let welcome = welcome(Path::new("/data"), &endpoint, "dev", "127.0.0.1", "0af1");
        expect![[r#"
            Roadstead is up.

              control plane  unix:/data/server.sock
              agent          dev: container instance 0af1 in cluster default
              load balancer  serves each listener's port of this host (127.0.0.1)
              data           /data

            Try next, in another terminal:

              export ROADSTEAD_CONTEXT=/data/context.toml
              ctl console
              ctl status
              ctl instance list
              ctl task-definition register --file FILE
              ctl service create NAME --task-definition FAMILY --desired-count 2
              ctl apply compose.yaml
              eval "$(ctl aws env)"; aws ecs list-clusters

            Ctrl-C stops this process; the containers run on, and the next `ctl dev` finds them again.
            `ctl dev down --data-dir /data` removes everything."#]]
        .assert_eq(&welcome);
    }

    #[test]
    fn aws_variables_are_used_unless_they_point_to_roadstead() {
        let none = roadstead_aws::Settings::default();
        let keys = none.clone().with("AWS_ACCESS_KEY_ID", "id");
        let mock = keys.clone().with_endpoint("http://127.0.0.1:5000");
        assert_eq!(real_aws(keys.clone()), keys);
        assert_eq!(real_aws(mock.clone()), mock);
        assert_eq!(real_aws(keys.with_endpoint("http://127.0.0.1:7480")), none);

        let plan = resolve(settings("/data")).unwrap();
        assert_eq!(*plan.server.aws_client.settings(), plan.agent.aws);
        assert!(plan.agent.aws.metadata.is_none());
    }
}
