//! A web application on one host and its database on another, both in network mode `awsvpc`.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_client::proto::console::{DescribeNetworkResponse, NetworkMember};
use roadstead_client::proto::ecs::Task;
use roadstead_tests::{Client, Hosts, binaries, eventually};
use serde_json::{Value, json};

pub(crate) const DEADLINE: Duration = Duration::from_secs(40);
/// The host with a server and a load balancer, but no agent.
pub(crate) const FRONT: usize = 0;
/// The hosts of the two services.
pub(crate) const WEB: usize = 3;
pub(crate) const DB: usize = 4;

pub(crate) struct Shop {
    pub(crate) hosts: Hosts,
    pub(crate) client: Client,
    pub(crate) agents: Vec<usize>,
}

impl Shop {
    /// Creates five hosts. Each agent's availability zone is named after its host's index.
    pub(crate) async fn new(servers: &[usize], agents: &[usize]) -> anyhow::Result<Self> {
        let mut hosts = Hosts::new(5)?;
        hosts.start_control_plane(servers).await?;
        for host in agents {
            let zone = format!("--attribute=ecs.availability-zone={host}");
            let published = format!("--publish-address={}", hosts[*host].address());
            let flags = [zone.as_str(), &published];
            hosts
                .start_agent_with(*host, if *host == DB { &flags } else { &flags[..1] })
                .await?;
        }
        Ok(Self {
            client: hosts.client()?,
            hosts,
            agents: agents.to_vec(),
        })
    }

    pub(crate) fn ctl(&self, line: &str) -> anyhow::Result<String> {
        self.hosts[FRONT].ctl(&line.split(' ').collect::<Vec<_>>(), "")
    }

    /// Runs a step of `aws.py`.
    pub(crate) fn aws(&self, step: &str) -> anyhow::Result<Value> {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/task_network/aws.py");
        let (variables, python) = (self.ctl("aws env")?, binaries::python_with_boto3()?);
        Ok(serde_json::from_str(&self.hosts[FRONT].shell(
            &format!("{variables}\n{python} '{script}' {step}"),
        )?)?)
    }

    /// Creates a service of one task on a host, unless `more` says otherwise, and waits until it is healthy.
    pub(crate) async fn create(
        &self,
        name: &str,
        mode: &str,
        host: usize,
        more: Value,
    ) -> anyhow::Result<()> {
        let definition = json!({"family": name, "networkMode": mode, "containerDefinitions": [{
            "name": name, "image": "sample:v1", "memory": 64, "stopTimeout": 5,
            "portMappings": [{"name": "http", "containerPort": 8080}],
            "healthCheck": {"command": ["HTTP", ":8080/health"], "interval": 5},
        }]});
        let revision = self
            .client
            .register(serde_json::from_value(definition)?)
            .await?;
        let mut request = json!({"serviceName": name, "taskDefinition": name, "desiredCount": 1,
            "placementConstraints": [{"type": "memberOf", "expression": format!("attribute:ecs.availability-zone == {host}")}]});
        for (member, value) in more.as_object().context("members")? {
            request[member] = value.clone();
        }
        let request: roadstead_client::proto::ecs::CreateServiceRequest =
            serde_json::from_value(request)?;
        self.client.ecs().await?.create_service(request).await?;
        self.client
            .wait_for_rollout(name, &revision)
            .await
            .map(drop)
    }

    pub(crate) async fn task(&self, service: &str) -> anyhow::Result<Task> {
        self.client
            .tasks(service, "RUNNING")
            .await?
            .pop()
            .context("the service has no task")
    }

    pub(crate) async fn address(&self, service: &str) -> anyhow::Result<Ipv4Addr> {
        address(&self.task(service).await?).context("the task has no address")
    }

    /// Returns `HOST:PORT` of a service's task by its host port.
    pub(crate) async fn published(&self, service: &str, host: usize) -> anyhow::Result<String> {
        let port = self.task(service).await?.containers[0].network_bindings[0].host_port();
        Ok(format!("{}:{port}", self.hosts[host].address()))
    }

    /// Requests `HOST:PORT/PATH` from host `from`.
    pub(crate) fn get(&self, from: usize, target: &str) -> anyhow::Result<String> {
        self.hosts[from].shell(&format!(
            "curl -sS --noproxy '*' --fail-with-body --connect-timeout 1 -m 5 '{target}'"
        ))
    }

    /// Waits until `get` returns `expected`.
    pub(crate) async fn expect(
        &self,
        from: usize,
        target: &str,
        expected: impl ToString,
    ) -> anyhow::Result<()> {
        eventually(DEADLINE, target, async || {
            let (answer, expected) = (self.get(from, target)?, expected.to_string());
            ensure!(answer == expected, "{answer:?} instead of {expected:?}");
            Ok(Some(()))
        })
        .await
    }

    pub(crate) fn network(&self) -> anyhow::Result<DescribeNetworkResponse> {
        Ok(serde_json::from_str(
            &self.ctl("network describe -o json")?,
        )?)
    }

    pub(crate) fn member(&self, host: usize) -> anyhow::Result<NetworkMember> {
        let id = self.hosts[host].container_instance_id()?;
        self.network()?
            .hosts
            .into_iter()
            .find(|member| member.container_instance_id() == id)
            .context("the host has no subnet")
    }

    /// Returns the nth address in a host's subnet.
    pub(crate) fn nth(&self, host: usize, number: u32) -> anyhow::Result<Ipv4Addr> {
        nth(&self.member(host)?, number)
    }

    /// Queries a host's resolver, as in `dig NAME TYPE`.
    pub(crate) fn dig(&self, host: usize, question: &str) -> anyhow::Result<String> {
        self.dig_at(host, self.member(host)?.resolver(), question)
    }

    /// Like `dig`, but takes the resolver's address instead of asking the control plane for it.
    pub(crate) fn dig_at(
        &self,
        host: usize,
        resolver: &str,
        question: &str,
    ) -> anyhow::Result<String> {
        self.hosts[host].shell(&format!("dig +short +tries=1 @{resolver} {question}"))
    }

    /// Waits until every link has this state and MTU.
    pub(crate) async fn links_become(&self, state: &str, mtu: u32) -> anyhow::Result<()> {
        eventually(
            DEADLINE,
            &format!("links by {state} with MTU {mtu}"),
            async || {
                let network = self.network()?;
                let mut links = network.hosts.iter().flat_map(|host| &host.links);
                ensure!(
                    network.hosts.len() == self.agents.len()
                        && links.all(|link| (link.state(), link.mtu()) == (state, mtu)),
                    "{network:?}"
                );
                Ok(Some(()))
            },
        )
        .await
    }
}

pub(crate) fn address(task: &Task) -> Option<Ipv4Addr> {
    task.containers
        .first()?
        .network_interfaces
        .first()?
        .private_ipv4_address()
        .parse()
        .ok()
}

pub(crate) fn nth(host: &NetworkMember, number: u32) -> anyhow::Result<Ipv4Addr> {
    let first: Ipv4Addr = host.subnet().trim_end_matches("/22").parse()?;
    Ok(Ipv4Addr::from_bits(first.to_bits() + number))
}
