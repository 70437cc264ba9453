//! The end of a run. The cluster must converge, and must leave nothing on its hosts when its services are deleted.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use roadstead_tests::leftovers;
use serde_json::{Value, json};

use crate::client::{self, Attempt, Failure, items, text};
use crate::history::seconds;
use crate::schedule::{AGENTS, BALANCERS, SERVERS};
use crate::testbed::{Testbed, retry};
use crate::work::{aws, operators, project, stack, volumes, web};

const TIMEOUT: Duration = Duration::from_mins(4);

fn require(condition: bool, problem: impl FnOnce() -> String) -> Attempt<()> {
    if condition {
        Ok(())
    } else {
        Err(Failure::unknown(problem()))
    }
}

/// Repeats the clients' last wishes, and waits until the cluster has fulfilled them.
pub(crate) fn converge(testbed: &Testbed, port: u16) -> Attempt<()> {
    retry(TIMEOUT, || web::repair(testbed))?;
    retry(TIMEOUT, || {
        volumes::DATABASES
            .into_iter()
            .try_for_each(|name| volumes::repair(testbed, name))
    })?;
    retry(TIMEOUT, || project::repair(testbed))?;
    retry(TIMEOUT, || operators::deploy(testbed, "last"))?;
    stack::remove(testbed, TIMEOUT)?;
    retry(TIMEOUT, || is_converged(testbed, port))?;
    plant_a_stuck_service(testbed, port)
}

/// Proves that the check can fail.
fn plant_a_stuck_service(testbed: &Testbed, port: u16) -> Attempt<()> {
    let nowhere = json!({"type": "memberOf", "expression": "attribute:planted exists"});
    let service = json!({"serviceName": "planted", "taskDefinition": "planted", "desiredCount": 1, "placementConstraints": [nowhere]});
    let container = json!({"name": "planted", "image": "sample:v1", "memory": 16});
    let definition = json!({"family": "planted", "containerDefinitions": [container]});
    retry(TIMEOUT, || {
        aws(testbed, "ecs", "RegisterTaskDefinition", &definition)
    })?;
    retry(seconds(30), || {
        // This fails if an earlier attempt has created it.
        let created =
            aws(testbed, "ecs", "CreateService", &service).map_err(|failure| failure.message);
        let found = is_converged(testbed, port).map_err(|failure| failure.message);
        require(
            found
                .as_ref()
                .is_err_and(|found| found.contains("planted is not steady")),
            || format!("the check missed a planted violation: {found:?}, after {created:?}"),
        )
    })
}

fn services(testbed: &Testbed) -> Attempt<Vec<Value>> {
    let listed = aws(testbed, "ecs", "ListServices", &json!({"maxResults": 100}))?;
    let mut services = Vec::new();
    for arns in items(&listed["serviceArns"]).chunks(10) {
        let described = aws(
            testbed,
            "ecs",
            "DescribeServices",
            &json!({"services": arns}),
        )?;
        services.extend_from_slice(items(&described["services"]));
    }
    Ok(services)
}

fn is_converged(testbed: &Testbed, port: u16) -> Attempt<()> {
    let members = testbed.members()?;
    require(
        members.len() == SERVERS.len() && members.iter().all(|member| member.is_healthy_voter),
        || format!("the servers are {members:?}"),
    )?;
    for service in services(testbed)? {
        let is_steady = service["runningCount"] == service["desiredCount"]
            && items(&service["deployments"]).len() == 1;
        require(is_steady, || {
            let name = text(&service["serviceName"]);
            format!(
                "service {name} is not steady: {}",
                testbed
                    .ctl
                    .run(&format!("why {name}"))
                    .unwrap_or_else(|failure| failure.message)
            )
        })?;
    }
    for ledger in volumes::DATABASES.into_iter().chain(["store"]) {
        let (since, history) = (testbed.now() - seconds(3), testbed.history());
        let mut writes = history
            .writers
            .values()
            .filter(|writer| writer.ledger == ledger)
            .filter_map(|writer| writer.writes.last());
        require(writes.any(|write| write.start > since), || {
            format!("nothing writes to ledger {ledger}, although its service is steady")
        })?;
    }
    for balancer in BALANCERS {
        let address = SocketAddr::from((testbed.addresses[balancer], port));
        (0..10)
            .try_for_each(|_| client::get(address, web::REQUEST_TIMEOUT))
            .map_err(|error| Failure::unknown(format!("load balancer {balancer}: {error}")))?;
    }
    let status = testbed.ctl.json("status")?;
    // A service stays degraded for ten minutes after a crash, and lost logs are reported for a while.
    let is_afterglow = |problem: &&Value| {
        problem["health"] == "degraded"
            && (problem["kind"] == "service" || text(&problem["name"]).contains("log"))
    };
    let problems = Vec::from_iter(
        items(&status["problems"])
            .iter()
            .filter(|problem| !is_afterglow(problem)),
    );
    require(problems.is_empty(), || {
        format!("`ctl status` reports {}", json!(problems))
    })
}

/// Deletes all services, and waits until no trace of their tasks is left.
pub(crate) fn clean_up(testbed: &Testbed) -> Attempt<()> {
    let mut addresses = Vec::new();
    for status in ["RUNNING", "STOPPED"] {
        let tasks = retry(TIMEOUT, || {
            let listed = aws(
                testbed,
                "ecs",
                "ListTasks",
                &json!({"desiredStatus": status}),
            )?;
            if items(&listed["taskArns"]).is_empty() {
                return Ok(Value::Null);
            }
            aws(
                testbed,
                "ecs",
                "DescribeTasks",
                &json!({"tasks": listed["taskArns"]}),
            )
        })?;
        addresses.extend(task_addresses(&tasks));
    }
    let all_traces = || {
        let hosts = AGENTS.map(|host| traces(testbed, host, &addresses));
        let found = hosts.collect::<anyhow::Result<Vec<_>>>();
        Ok(found.map_err(Failure::unknown)?.concat())
    };
    // The running tasks prove that the check can fail.
    let planted = all_traces()?.join("\n");
    for kind in ["containerd-shim", "/rootfs", "link/ether", "route"] {
        require(planted.contains(kind), || {
            format!("the check finds no {kind} of the running tasks:\n{planted}")
        })?;
    }
    for service in retry(TIMEOUT, || services(testbed))? {
        retry(TIMEOUT, || {
            aws(
                testbed,
                "ecs",
                "DeleteService",
                &json!({"service": service["serviceArn"], "force": true}),
            )
        })?;
    }
    retry(seconds(90), || {
        let found = all_traces()?;
        require(found.is_empty(), || found.join("\n"))
    })
}

fn task_addresses(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(task_addresses).collect(),
        Value::Object(fields) => match fields.get("privateIpv4Address") {
            Some(address) => vec![text(address).to_owned()],
            None => fields.values().flat_map(task_addresses).collect(),
        },
        _ => Vec::new(),
    }
}

fn traces(testbed: &Testbed, number: usize, addresses: &[String]) -> anyhow::Result<Vec<String>> {
    let host = testbed.host(number);
    let name = host.namespace();
    let processes = leftovers::processes(name)?
        .into_iter()
        .filter(|process| process.command.contains("containerd-shim"));
    let mounts = fs::read_to_string("/proc/self/mounts")?;
    let mounts = mounts
        .lines()
        .filter_map(|line| line.split(' ').nth(1))
        .filter(|point| point.contains(&format!("{name}/")));
    let network = host.shell(
        "ip -oneline link show type veth | grep -v ' eth0@\\|agent@' || true; ip route | sed 's|^|route |'; nft list ruleset",
    )?;
    let mentions_task = |line: &&str| {
        line.split(|letter: char| letter != '.' && !letter.is_ascii_digit())
            .any(|word| addresses.iter().any(|address| address == word))
    };
    let network = network
        .lines()
        .filter(|line| line.contains("link/ether") || mentions_task(line));
    let found = processes
        .map(|process| process.command)
        .chain(mounts.chain(network).map(str::to_owned));
    Ok(found
        .map(|trace| format!("host {number}: {}", trace.trim()))
        .collect())
}
