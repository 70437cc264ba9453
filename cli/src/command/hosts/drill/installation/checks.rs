//! The checks of an installation. Each returns what it has shown, or an error that names the host.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use futures_util::{StreamExt as _, stream};
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::RoleReport;

use super::Options;
use super::ctl::Ctl;
use super::project::{self, NAME};
use crate::command::hosts::{instance, role_reports};
use crate::views::arn::last_part;

const CONCURRENT_CALLS: usize = 8;
/// Each host connects to this many others, so that the time grows linearly.
const MAX_PEERS: usize = 9;

#[derive(Debug, Clone, Copy)]
pub(super) enum Check {
    Tasks,
    Network,
    Dns,
    Rollout,
    Snapshot,
    Limits,
    Ecr,
    Role,
    Secret,
}

impl Check {
    pub(super) const ALL: [(Self, &str); 9] = [
        (Self::Tasks, "tasks"),
        (Self::Network, "network"),
        (Self::Dns, "DNS"),
        (Self::Rollout, "rollout"),
        (Self::Snapshot, "snapshot"),
        (Self::Limits, "limits"),
        (Self::Ecr, "ECR"),
        (Self::Role, "task role"),
        (Self::Secret, "AWS secret"),
    ];
}

#[derive(Debug)]
struct Probe {
    task: String,
    host: RoleReport,
}

#[derive(Debug)]
pub(super) struct Checks<'a> {
    connection: &'a Connection,
    ctl: &'a Ctl<'a>,
    options: &'a Options,
    /// The addresses of the load balancers, except those on loopback, which tasks cannot reach.
    balancers: Vec<IpAddr>,
    /// Empty until the first check has passed.
    probes: Vec<Probe>,
}

impl<'a> Checks<'a> {
    pub(super) async fn new(
        connection: &'a Connection,
        ctl: &'a Ctl<'a>,
        options: &'a Options,
    ) -> Result<Self, Error> {
        let roles = role_reports::all(connection).await?;
        if let Some(trouble) = super::super::plan::trouble(&roles, &[]) {
            return Err(Error::InvalidInput(format!(
                "a drill requires a healthy cluster; {trouble}"
            )));
        }
        if instance::arns(connection, Some("ACTIVE".to_owned()))
            .await?
            .is_empty()
        {
            return Err(Error::InvalidInput(
                "this cluster has no active host of its own; select another one with --cluster"
                    .to_owned(),
            ));
        }
        let addresses = roles
            .iter()
            .filter(|role| role.role() == "load-balancer")
            .filter_map(|role| role.address().parse().ok());
        let balancers = addresses
            .filter(|address: &IpAddr| !address.is_loopback())
            .collect();
        Ok(Self {
            connection,
            ctl,
            options,
            balancers,
            probes: Vec::new(),
        })
    }

    pub(super) fn reason_to_skip(&self, check: Check) -> Option<&'static str> {
        Some(match check {
            Check::Tasks => return None,
            _ if self.probes.is_empty() => "the tasks did not start",
            Check::Network if self.probes.len() == 1 => "there is only one host",
            Check::Ecr if !self.options.image().contains(".dkr.ecr.") => "pass an --image in ECR",
            Check::Role if self.options.aws_role.is_none() => "pass --aws-role",
            Check::Secret if self.options.aws_secret.is_none() => "pass --aws-secret",
            _ => return None,
        })
    }

    pub(super) async fn run(&mut self, check: Check) -> anyhow::Result<String> {
        let job = async |name| {
            self.ctl
                .run(&format!("task run {NAME}-{name} --wait"), "")
                .await
        };
        let detail = match check {
            Check::Tasks => return self.tasks().await,
            Check::Network => return self.network().await,
            Check::Rollout => return self.rollout().await,
            Check::Snapshot => self
                .snapshot()
                .await
                .map(|()| "a volume was restored from its snapshot"),
            Check::Dns => self
                .on_each("resolve")
                .await
                .map(|_| "every host reached a service by name"),
            Check::Limits => self
                .on_each("limits")
                .await
                .map(|_| "every host enforced a CPU limit and a memory limit"),
            Check::Ecr => self.pulls().await.map(|()| "every host pulled the image"),
            Check::Role => job("role")
                .await
                .map(|_| "a task got the role's credentials"),
            Check::Secret => job("secret").await.map(|_| "a task got the secret"),
        };
        detail.map(str::to_owned)
    }

    async fn deploy(&self, version: &str) -> anyhow::Result<()> {
        project::deploy(self.ctl, self.options, !self.balancers.is_empty(), version).await
    }

    async fn tasks(&mut self) -> anyhow::Result<String> {
        self.deploy("1").await?;
        let active = instance::arns(self.connection, Some("ACTIVE".to_owned())).await?;
        let roles = role_reports::all(self.connection).await?;
        let hosts = roles
            .into_iter()
            .filter(|role| active.iter().any(|arn| last_part(arn) == role.id()));
        let probes = hosts.map(|host| {
            let mut tasks = host
                .facts
                .iter()
                .flat_map(|facts| &facts.agent)
                .flat_map(|agent| &agent.tasks);
            let task = tasks.find(|task| {
                task.task_definition()
                    .starts_with(&format!("{NAME}-probe:"))
            });
            let task = task
                .with_context(|| {
                    format!(
                        "{} runs no task of the drill; check its free memory",
                        host.title()
                    )
                })?
                .id()
                .to_owned();
            Ok(Probe { task, host })
        });
        self.probes = probes.collect::<anyhow::Result<_>>()?;
        Ok(format!(
            "a task runs on every active host ({})",
            self.probes.len()
        ))
    }

    /// Each call is a probe, a line for its shell, and the place to name if it fails. Returns the outputs in order.
    async fn call_all(&self, calls: Vec<(&Probe, String, String)>) -> anyhow::Result<Vec<String>> {
        let results = stream::iter(calls).map(async |(probe, call, place)| {
            self.ctl.call(&probe.task, &call).await.context(place)
        });
        let (mut results, mut outputs) = (results.buffered(CONCURRENT_CALLS), Vec::new());
        while let Some(result) = results.next().await {
            outputs.push(result?);
        }
        Ok(outputs)
    }

    async fn on_each(&self, function: &str) -> anyhow::Result<Vec<String>> {
        self.call_all(
            self.probes
                .iter()
                .map(|probe| (probe, function.to_owned(), probe.host.title()))
                .collect(),
        )
        .await
    }

    async fn network(&self) -> anyhow::Result<String> {
        let (addresses, count, mut calls) = (
            self.on_each("address").await?,
            self.probes.len(),
            Vec::new(),
        );
        for (index, from) in self.probes.iter().enumerate() {
            for to in (1..count)
                .take(MAX_PEERS)
                .map(|offset| (index + offset) % count)
            {
                let address: IpAddr = addresses[to].parse()?;
                calls.push((
                    from,
                    format!("reach {address}"),
                    format!(
                        "from {} to {}",
                        from.host.title(),
                        self.probes[to].host.title()
                    ),
                ));
            }
        }
        Ok(format!(
            "{} paths between hosts carried large packets",
            self.call_all(calls).await?.len()
        ))
    }

    async fn rollout(&self) -> anyhow::Result<String> {
        // A task on a load balancer's host passes the fewest firewalls.
        let host_address = |probe: &Probe| {
            probe
                .host
                .address()
                .parse()
                .ok()
                .filter(|address| self.balancers.contains(address))
        };
        let client = self
            .probes
            .iter()
            .max_by_key(|probe| host_address(probe))
            .context("no task runs")?;
        let addresses = host_address(client)
            .into_iter()
            .chain(self.balancers.iter().copied());
        let addresses = String::from_iter(
            addresses
                .take(3)
                .map(|address| format!(" {}", SocketAddr::new(address, self.options.port()))),
        );
        let (target, route) = if addresses.is_empty() {
            (
                "web:8080".to_owned(),
                "by name, because tasks can reach no load balancer",
            )
        } else {
            (
                self.ctl
                    .call(&client.task, &format!("choose{addresses}"))
                    .await?,
                "through a load balancer",
            )
        };
        let load = format!("load {target}");
        let deploy = async {
            self.deploy("2").await?;
            self.ctl.call(&client.task, "touch /tmp/stop").await
        };
        let (requests, _) = tokio::try_join!(self.ctl.call(&client.task, &load), deploy)?;
        Ok(format!("0 of {requests} requests failed, sent {route}"))
    }

    async fn snapshot(&self) -> anyhow::Result<()> {
        let service = format!("{NAME}-data");
        self.ctl.call(&service, "echo before >/data/file").await?;
        let job = self.ctl.query(&format!("volume snapshot {NAME}")).await?;
        let snapshot = job["snapshots"][0]["id"]
            .as_str()
            .context("no snapshot was taken")?;
        self.ctl.call(&service, "echo after >/data/file").await?;
        self.ctl
            .run(
                &format!("volume restore {NAME} --snapshot {snapshot} --yes"),
                "",
            )
            .await?;
        let trouble = async || {
            let text = self.ctl.call(&service, "cat /data/file").await?;
            Ok((text != "before").then(|| "the restored file differs".to_owned()))
        };
        role_reports::until_healthy(self.ctl.limit, Duration::ZERO, trouble)
            .await
            .map(drop)
            .map_err(|cause| anyhow!(cause))
    }

    /// A host that cannot pull an image starts its cached copy, with a warning.
    async fn pulls(&self) -> anyhow::Result<()> {
        for probe in &self.probes {
            let described = self
                .ctl
                .query(&format!("task describe {}", probe.task))
                .await?;
            let reason = described["tasks"][0]["containers"][0]["reason"]
                .as_str()
                .unwrap_or_default();
            ensure!(
                !reason.starts_with("CachedImageWarning"),
                "{}: {reason}",
                probe.host.title()
            );
        }
        Ok(())
    }
}
