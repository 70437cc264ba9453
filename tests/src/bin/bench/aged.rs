//! The CPU time of a server and a load balancer with many sites and revisions, and with ten times as many.
//!
//! Each site is a project or a preview from `ctl up`, with its own load balancer, and without tasks. A project and its previews
//! share a certificate.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roadstead_tests::certificate::Authority;
use roadstead_tests::cluster::Role;
use roadstead_tests::proto::acm::ImportCertificateRequest;
use roadstead_tests::proto::ecs::{ListServicesRequest, ListTaskDefinitionsRequest};
use roadstead_tests::{Cluster, binaries, browser, eventually, web};

use crate::process;

const REVISIONS_PER_SITE: usize = 25;
/// Every project has this many previews, which keeps 2,000 sites below the limit on projects.
const PREVIEWS: usize = 3;
/// One round of metrics.
const IDLE: Duration = Duration::from_secs(10);
/// Two rounds of metrics, after which the new sites are quiet.
const SETTLE: Duration = Duration::from_secs(22);

const SITE: &str = r#"services:
  web:
    image: sample:${VERSION}
    deploy: {replicas: ${REPLICAS}, resources: {limits: {memory: 32M}}, update_config: {monitor: 0s}}
    x-roadstead: {port: 8080}
"#;

/// The highest acceptable ratios for work on one site, and for a list of all.
const CONSTANT: f64 = 1.5;
const LINEAR: f64 = 10.0;

/// The project `small` has two tasks, and `quiet` has none. `N` is the round.
const COMMANDS: &[(&str, f64)] = &[
    ("ps -p small", CONSTANT),
    ("logs small-web", CONSTANT),
    ("service describe small-web", CONSTANT),
    ("releases -p small", CONSTANT),
    ("service update quiet-web --force-new-deployment", CONSTANT),
    ("env set ROUND=N -p quiet", CONSTANT),
    ("rollback -p quiet --yes", CONSTANT),
    ("restart -p quiet", CONSTANT),
    // These are the new sites.
    ("down -p new-N --yes", LINEAR),
    // It searches the action log.
    ("why small-web", LINEAR),
    ("status", LINEAR),
    ("doctor", LINEAR),
    ("ps --all", LINEAR),
    ("service list", LINEAR),
    ("task-definition list", LINEAR),
];

/// The paths of the console's pages. Each is opened from the overview, whose cost it includes.
const PAGES: &[&str] = &["", "project/default/small", "service/default/small-web"];

/// A client of boto3, and a call of it.
const AWS_CALLS: &[(&str, &str, f64)] = &[
    ("ecs", "list_services()", CONSTANT),
    ("ecs", "describe_services(services=['small-web'])", CONSTANT),
    ("ecs", "list_tasks(serviceName='small-web')", CONSTANT),
    (
        "ecs",
        "update_service(service='quiet-web', forceNewDeployment=True)",
        CONSTANT,
    ),
    (
        "elbv2",
        "describe_load_balancers(Names=['small'])",
        CONSTANT,
    ),
    ("elbv2", "describe_load_balancers()", LINEAR),
    ("elbv2", "describe_target_groups()", LINEAR),
];
/// One process repeats a call, so that the server's idle time during Python's start counts for little.
const AWS_ROUNDS: u32 = 10;

/// The milliseconds of CPU time that one operation took.
struct Figure {
    name: String,
    /// The highest ratio between the two sizes that is acceptable.
    goal: f64,
    server: f64,
    load_balancer: f64,
}

struct Bench {
    cluster: Cluster,
    pids: [i32; 2],
    file: PathBuf,
    authority: Authority,
}

pub(crate) async fn measure(ctl: &Path, sites: usize) -> anyhow::Result<()> {
    let mut cluster = Cluster::start_binary(ctl, &[]).await?;
    let server = i32::try_from(cluster.role(Role::Server)?.pid()?)?;
    let load_balancer = i32::try_from(cluster.role(Role::LoadBalancer)?.pid()?)?;
    let file = cluster.directory().join("compose.yaml");
    let bench = Bench {
        cluster,
        pids: [server, load_balancer],
        file,
        authority: Authority::new("bench")?,
    };

    bench.import_certificate("small.test").await?;
    bench.add_sites(0..sites).await?;
    let small = bench.figures().await?;
    bench.add_sites(sites..sites * 10).await?;
    let large = bench.figures().await?;

    println!(
        "\n| CPU time of server + load balancer, ms | {sites} sites | {} sites | ratio | goal |\n|---|---|---|---|---|",
        sites * 10
    );
    for (small, large) in small.iter().zip(&large) {
        let ratio = (large.server + large.load_balancer) / (small.server + small.load_balancer);
        let verdict = if ratio > small.goal { ", missed" } else { "" };
        println!(
            "| {} | {:.1} + {:.1} | {:.1} + {:.1} | {ratio:.2} | {}{verdict} |",
            small.name,
            small.server,
            small.load_balancer,
            large.server,
            large.load_balancer,
            small.goal
        );
    }
    bench.cluster.finish().await
}

impl Bench {
    fn ctl(&self, words: &str) -> anyhow::Result<String> {
        let output = self.cluster.ctl(&Vec::from_iter(words.split(' ')))?;
        // `ctl status` and `ctl doctor` also fail if they find a problem, such as the lack of backups.
        let is_report = ["status", "doctor"].contains(&words) && !output.stdout.is_empty();
        ensure!(
            output.status.success() || is_report,
            "ctl {words}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    fn up(&self, version: &str, replicas: u32, flags: &str) -> anyhow::Result<()> {
        fs::write(
            &self.file,
            SITE.replace("${VERSION}", version)
                .replace("${REPLICAS}", &replicas.to_string()),
        )?;
        self.ctl(&format!("up -f {} {flags}", self.file.display()))
            .map(drop)
    }

    async fn import_certificate(&self, host: &str) -> anyhow::Result<()> {
        let issued = self.authority.issue(&[host, &format!("*.{host}")])?;
        let request = ImportCertificateRequest {
            certificate: Some(issued.certificate.into()),
            private_key: Some(issued.private_key.into()),
            ..ImportCertificateRequest::default()
        };
        self.cluster
            .client
            .acm()
            .await?
            .import_certificate(request)
            .await?;
        Ok(())
    }

    async fn add_sites(&self, numbers: Range<usize>) -> anyhow::Result<()> {
        for site in numbers.clone() {
            if site % 50 == 0 {
                eprintln!("adding site {site} of {}", numbers.end);
            }
            let project = site / (PREVIEWS + 1);
            let preview = match site % (PREVIEWS + 1) {
                0 => self
                    .import_certificate(&format!("site-{project}.test"))
                    .await
                    .map(|()| String::new())?,
                number => format!(" --preview pr-{number}"),
            };
            self.up(
                "v1",
                0,
                &format!("--no-wait -p site-{project} --host site-{project}.test{preview}"),
            )?;
        }

        eprintln!("registering their revisions");
        let revisions = numbers.flat_map(|site| std::iter::repeat_n(site, REVISIONS_PER_SITE - 1));
        let registrations = stream::iter(revisions).map(|site| {
            let mut definition = web::definition(&[web::container("sample:v1", &[])]);
            definition.family = Some(format!("earlier-{site}"));
            self.cluster.client.register(definition)
        });
        registrations
            .buffer_unordered(16)
            .try_for_each(async |_| Ok(()))
            .await?;

        eventually(Duration::from_mins(10), "the releases", async || {
            Ok((!self.ctl("ps --all")?.contains("deploying")).then_some(()))
        })
        .await
    }

    async fn figures(&self) -> anyhow::Result<Vec<Figure>> {
        let small = "-p small --host small.test";
        self.up("v1", 2, small)?;
        self.up("v1", 0, "-p quiet --host quiet.small.test")?;
        tokio::time::sleep(SETTLE).await;
        let mut figures = vec![self.idle("idle, for each second").await?];

        self.ctl("notify silence *")?;
        self.ctl("notify add webhook http://127.0.0.1:9")?;
        tokio::time::sleep(SETTLE / 2).await;
        figures.push(self.idle("idle with a notification channel").await?);
        self.ctl("notify delete webhook")?;

        let client = &self.cluster.client;
        let register = async |_| {
            client
                .register(web::definition(&[web::container("sample:v1", &[])]))
                .await
                .map(drop)
        };
        figures.push(
            self.time("register a task definition", CONSTANT, 200, &register)
                .await?,
        );
        let page = async |_| {
            client
                .ecs()
                .await?
                .list_task_definitions(ListTaskDefinitionsRequest::default())
                .await?;
            client
                .ecs()
                .await?
                .list_services(ListServicesRequest::default())
                .await?;
            Ok(())
        };
        figures.push(
            self.time(
                "a page of revisions and one of services",
                CONSTANT,
                200,
                &page,
            )
            .await?,
        );

        let up = async |round| self.up(["v2", "v1"][round % 2], 2, small);
        figures.push(self.time("`ctl up` of two tasks", CONSTANT, 6, &up).await?);
        let site = async |round| {
            self.up(
                "v1",
                0,
                &format!("-p new-{round} --host new-{round}.small.test"),
            )
        };
        figures.push(
            self.time("`ctl up` of a new site", CONSTANT, 3, &site)
                .await?,
        );

        for (words, goal) in COMMANDS {
            let command = async |round: usize| {
                // The write keeps the server from reusing a report.
                if ["status", "doctor"].contains(words) {
                    register(round).await?;
                }
                let numbered = words.replace("=N", &format!("={round}"));
                self.ctl(&numbered.replace("-N", &format!("-{round}")))
                    .map(drop)
            };
            figures.push(
                self.time(&format!("`ctl {words}`"), *goal, 3, &command)
                    .await?,
            );
        }

        for path in PAGES {
            let open = async |_| browser::run("overview", &self.cluster.socket(), &[*path]).await;
            figures.push(
                self.time(&format!("console: `#/{path}`"), LINEAR, 1, &open)
                    .await?,
            );
        }

        figures.extend(self.aws_figures().await?);
        Ok(figures)
    }

    async fn aws_figures(&self) -> anyhow::Result<Vec<Figure>> {
        let variables: BTreeMap<String, String> =
            serde_json::from_str(&self.ctl("aws env --output json")?)?;
        let python = binaries::python_with_boto3()?;

        let mut figures = Vec::new();
        for (client, call, goal) in AWS_CALLS {
            let script = format!(
                "import boto3\nclient = boto3.client('{client}')\nfor _ in range({AWS_ROUNDS}): client.{call}"
            );
            let run = async |_| {
                let status = Command::new(python)
                    .arg("-c")
                    .arg(&script)
                    .envs(&variables)
                    .status()?;
                ensure!(status.success(), "boto3: {status}");
                Ok(())
            };
            let name = format!("AWS, {AWS_ROUNDS} times: `{call}`");
            figures.push(self.time(&name, *goal, 1, &run).await?);
        }
        Ok(figures)
    }

    async fn idle(&self, name: &str) -> anyhow::Result<Figure> {
        // The server writes its metrics to a file every ten minutes. A short measurement would count that sixty times over.
        let since_flush = || {
            SystemTime::UNIX_EPOCH
                .elapsed()
                .map_or(0, |time| time.as_secs() % 600)
        };
        while !(25..600 - IDLE.as_secs()).contains(&since_flush()) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }

        let second = async |_| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(())
        };
        self.time(name, 2.0, IDLE.as_secs().try_into()?, &second)
            .await
    }

    async fn time(
        &self,
        name: &str,
        goal: f64,
        rounds: usize,
        operation: &impl AsyncFn(usize) -> anyhow::Result<()>,
    ) -> anyhow::Result<Figure> {
        eprintln!("measuring: {name}");
        let [server, load_balancer] = self.pids.map(process::cpu);
        for round in 0..rounds {
            operation(round).await.with_context(|| name.to_owned())?;
        }

        let since = |pid, before: anyhow::Result<Duration>| {
            anyhow::Ok(
                process::cpu(pid)?.saturating_sub(before?).as_secs_f64() * 1000.0 / rounds as f64,
            )
        };
        Ok(Figure {
            name: name.to_owned(),
            goal,
            server: since(self.pids[0], server)?,
            load_balancer: since(self.pids[1], load_balancer)?,
        })
    }
}
