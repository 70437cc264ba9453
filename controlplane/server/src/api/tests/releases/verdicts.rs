//! One table of application behaviours, kinds of change and front ends. Every front end must give the same, right verdict.
//!
//! Each cell is a site of two services: `web` is behind a listener, and calls `back`. The test plays the host and the load balancer.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, NodeId, ServiceId, ServiceName};
use roadstead_core::network::names::named_tasks;
use roadstead_core::state::document::stack::Status as StackStatus;
use roadstead_core::state::release::Status;
use roadstead_core::state::service::{RolloutState, Service};
use roadstead_core::state::task::{TargetHealth, Task};
use roadstead_core::target_reports::NodeView;
use roadstead_core::{Command, targets};
use roadstead_proto::console::{WatchServiceRequest, console_rpc};
use roadstead_proto::lb::{DeploymentCounts, NodeReport, Traffic, TrialCounts};
use roadstead_stack::lookup;
use serde_json::{Value, json};
use tokio::time::{Instant, interval, timeout};

use super::fixture::{File, Fixture, registration, tag};

const TICK: Duration = Duration::from_millis(200);
const REQUESTS_PER_TICK: u64 = 10;
const MIN_READY_SECONDS: u32 = 4;
/// For how long the image `slow` starts. That is longer than a bad release takes to fail.
const SLOW_START: Duration = Duration::from_secs(8);
const TIMEOUT: Duration = Duration::from_mins(3);

#[derive(Debug, Clone, Copy, PartialEq)]
enum FrontEnd {
    ServiceUpdate,
    Release,
    Stack,
}

/// The image tags select the behaviour: see [`Site::fails`] and the fixture.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Version {
    web: &'static str,
    back: &'static str,
    port: u16,
    check: &'static str,
}

const V1: Version = Version {
    web: "1",
    back: "1",
    port: 80,
    check: "/",
};

#[derive(Debug, Clone, Copy)]
struct Row {
    name: &'static str,
    from: Version,
    to: Version,
    /// Something that both versions depend on fails when the change begins.
    has_outage: bool,
    succeeds: bool,
}

const fn row(name: &'static str, to: Version, succeeds: bool) -> Row {
    Row {
        name,
        from: V1,
        to,
        has_outage: false,
        succeeds,
    }
}

#[rustfmt::skip]
const ROWS: [Row; 14] = [
    row("a good image", Version { web: "2", ..V1 }, true),
    row("an image that crashes", Version { web: "crash", ..V1 }, false),
    row("an image that fails requests", Version { web: "errors", ..V1 }, false),
    Row { from: Version { web: "flaky", ..V1 }, ..row("the same errors as before", Version { web: "flaky2", ..V1 }, true) },
    Row { has_outage: true, ..row("a good image in an outage", Version { web: "2", ..V1 }, true) },
    row("a backend that breaks the site", Version { back: "errors", ..V1 }, false),
    Row { has_outage: true, ..row("a good backend in an outage", Version { back: "2", ..V1 }, true) },
    Row { from: Version { back: "errors", ..V1 }, ..row("the fix of a backend", V1, true) },
    row("a slow dependency", Version { web: "needs-slow", back: "slow", ..V1 }, true),
    row("a new port", Version { web: "2", port: 81, ..V1 }, true),
    row("a new port that crashes", Version { web: "crash", port: 81, ..V1 }, false),
    row("a new port that fails requests", Version { web: "errors", port: 81, ..V1 }, false),
    row("a health check that passes", Version { check: "/health", ..V1 }, true),
    row("a health check that fails", Version { check: "/missing", ..V1 }, false),
];

/// One cell of the table.
struct Site<'a> {
    fixture: &'a Fixture,
    row: Row,
    front_end: FrontEnd,
    name: String,
    listener_port: u16,
    traffic: RefCell<Visitors>,
}

#[derive(Default)]
struct Visitors {
    have_begun: bool,
    is_changing: bool,
    sent: u64,
    /// The requests that found no healthy target.
    lost: u64,
    owes_control: bool,
    trials: BTreeMap<String, TrialCounts>,
    /// By deployment and status class.
    responses: BTreeMap<String, [u64; 5]>,
}

impl Site<'_> {
    fn id(&self, role: &str) -> ServiceId {
        ServiceId {
            cluster: ClusterName::new("default"),
            service: ServiceName::new(format!("{}-{role}", self.name)),
        }
    }

    fn service<'s>(&self, state: &'s ClusterState, role: &str) -> &'s Service {
        &state.services[&self.id(role)]
    }

    /// Compose names a target group after its port.
    fn group(&self, version: Version) -> String {
        let port = if self.front_end == FrontEnd::Release {
            version.port
        } else {
            V1.port
        };
        format!("{}-{port}", self.name)
    }

    fn definition(&self, role: &str, version: Version) -> Value {
        let (image, port) = if role == "web" {
            (version.web, version.port)
        } else {
            (version.back, V1.port)
        };
        let container = json!({"name": "app", "image": format!("app:{image}"), "memory": 8, "portMappings": [{"containerPort": port}], "healthCheck": {"command": ["CMD", "true"]}});
        json!({"family": self.id(role).service, "containerDefinitions": [container]})
    }

    fn registrations(&self, version: Version) -> Value {
        json!([{"targetGroupArn": self.group(version), "containerName": "app", "containerPort": version.port}])
    }

    fn file(&self, version: Version) -> File {
        let service = |role: &str| {
            let name = self.id(role).service;
            json!({"serviceName": name, "taskDefinition": name, "desiredCount": 1, "deploymentConfiguration": {"minReadySeconds": MIN_READY_SECONDS}})
        };
        let mut web = service("web");
        web["loadBalancers"] = self.registrations(version);
        let listener = json!({"Port": self.listener_port, "Protocol": "HTTP", "DefaultActions": [{"Type": "forward", "TargetGroupArn": self.group(version)}]});

        let definitions = ["back", "web"].map(|role| {
            let mut definition = self.definition(role, version);
            definition["roadstead"] = json!({"optionalPorts": [1]});
            definition
        });
        File(json!({"spec": {
            "project": {"name": self.name}, "fromCompose": true, "up": true,
            "taskDefinitions": definitions,
            "services": [service("back"), web],
            "targetGroups": [{"Name": self.group(version), "Protocol": "HTTP", "HealthCheckPath": version.check}],
            "loadBalancers": [{"loadBalancer": {"Name": self.name}, "listeners": [{"listener": listener}]}],
        }}))
    }

    fn template(&self, version: Version) -> Value {
        let mut resources = json!({
            "Balancer": {"Type": "AWS::ElasticLoadBalancingV2::LoadBalancer", "Properties": {"Name": self.name}},
            "Group": {"Type": "AWS::ElasticLoadBalancingV2::TargetGroup", "Properties": {"Name": self.group(version), "Port": 80, "Protocol": "HTTP", "HealthCheckPath": version.check}},
            "Listener": {"Type": "AWS::ElasticLoadBalancingV2::Listener", "Properties": {"LoadBalancerArn": {"Ref": "Balancer"}, "Port": self.listener_port,
                "Protocol": "HTTP", "DefaultActions": [{"Type": "forward", "TargetGroupArn": {"Ref": "Group"}}]}},
        });
        for (role, image, port) in [
            ("back", version.back, V1.port),
            ("web", version.web, version.port),
        ] {
            let container = json!({"Name": "app", "Image": format!("app:{image}"), "Memory": 8, "PortMappings": [{"ContainerPort": port}], "HealthCheck": {"Command": ["CMD", "true"]}});
            resources[format!("{role}Task")] = json!({"Type": "AWS::ECS::TaskDefinition", "Properties": {"ContainerDefinitions": [container]}});
            resources[role] = json!({"Type": "AWS::ECS::Service", "DependsOn": "Listener", "Properties": {"ServiceName": self.id(role).service,
                "TaskDefinition": {"Ref": format!("{role}Task")}, "DeploymentConfiguration": {"MinReadySeconds": MIN_READY_SECONDS}}});
        }
        resources["web"]["Properties"]["LoadBalancers"] = json!([{"TargetGroupArn": {"Ref": "Group"}, "ContainerName": "app", "ContainerPort": version.port}]);
        json!({"StackName": self.name, "TemplateBody": json!({"Resources": resources}).to_string()})
    }

    async fn until<T>(&self, find: impl Fn(&ClusterState) -> Option<T>) -> T {
        let mut states = self.fixture.server.api.node.watch();
        let state = states
            .wait_for(|state| find(state).is_some())
            .await
            .unwrap();
        find(&state).unwrap()
    }

    async fn release(&self, version: Version) -> bool {
        let request_id = crate::id::request();
        crate::trace::resume(
            Some(&request_id),
            Box::pin(self.fixture.submit(self.file(version))),
        )
        .await
        .unwrap();
        let status = |state: &ClusterState| {
            Some(
                state
                    .releases_of(&ClusterName::new("default"), &self.name)
                    .pop()?
                    .status,
            )
        };
        self.until(|state| status(state).filter(|status| !status.is_active()))
            .await
            == Status::Succeeded
    }

    async fn stack(&self, action: &str, version: Version) -> bool {
        self.fixture.server.ok(action, self.template(version)).await;
        let status = |state: &ClusterState| Some(lookup::stack(state, &self.name).unwrap()?.status);
        let end = self
            .until(|state| status(state).filter(|status| !status.is_active()))
            .await;
        matches!(
            end,
            StackStatus::CreateComplete | StackStatus::UpdateComplete
        )
    }

    /// Sends the changes with one request ID, as a transaction does, and reads the verdict that `ctl` reads.
    async fn update_services(&self) -> bool {
        let (server, Row { from, to, .. }) = (&self.fixture.server, self.row);
        let updates = async {
            if from.check != to.check {
                let request =
                    json!({"TargetGroupArn": self.group(to), "HealthCheckPath": to.check});
                server
                    .ok("elasticloadbalancing:ModifyTargetGroup", request)
                    .await;
            }
            for role in ["back", "web"]
                .into_iter()
                .filter(|role| self.definition(role, from) != self.definition(role, to))
            {
                server
                    .ok("ecs:RegisterTaskDefinition", self.definition(role, to))
                    .await;
                let mut request = json!({"service": self.id(role).service, "taskDefinition": self.id(role).service});
                if role == "web" {
                    request["loadBalancers"] = self.registrations(to);
                }
                server.ok("ecs:UpdateService", request).await;
            }
        };
        crate::trace::resume(Some(&self.name), Box::pin(updates)).await;

        let (state, mut ticks) = (server.api.newest(), interval(TICK));
        for role in ["back", "web"] {
            let request = WatchServiceRequest {
                service: Some(self.id(role).service.to_string()),
                deployment: Some(self.service(&state, role).primary().id.to_string()),
                ..WatchServiceRequest::default()
            };
            loop {
                ticks.tick().await;
                match server
                    .grpc(&console_rpc::WatchService.0, &request)
                    .await
                    .unwrap()
                    .verdict()
                {
                    "SUCCEEDED" => break,
                    "FAILED" => return false,
                    _ => {}
                }
            }
        }
        true
    }

    async fn create(&self) {
        let is_up = match self.front_end {
            FrontEnd::Stack => {
                self.stack("cloudformation:CreateStack", self.row.from)
                    .await
            }
            FrontEnd::ServiceUpdate | FrontEnd::Release => self.release(self.row.from).await,
        };
        assert!(is_up, "{} did not start", self.name);
        self.traffic.borrow_mut().have_begun = true;

        let mut ticks = interval(TICK);
        while self.traffic.borrow().sent < 5 * REQUESTS_PER_TICK {
            ticks.tick().await;
        }
    }

    /// Returns what is wrong with the cell's result.
    async fn change(&self) -> Option<String> {
        self.traffic.borrow_mut().is_changing = true;
        let has_succeeded = match self.front_end {
            FrontEnd::ServiceUpdate => self.update_services().await,
            FrontEnd::Release => self.release(self.row.to).await,
            FrontEnd::Stack => self.stack("cloudformation:UpdateStack", self.row.to).await,
        };
        let is_at_rest = |state: &ClusterState| {
            ["back", "web"].iter().all(|role| {
                self.service(state, role).primary().rollout_state == RolloutState::Completed
            })
        };
        let running = self
            .until(|state| is_at_rest(state).then(|| self.running(state)))
            .await;

        let Version {
            web,
            back,
            port,
            check,
        } = if self.row.succeeds {
            self.row.to
        } else {
            self.row.from
        };
        let expected = (self.row.succeeds, format!("{web} {back} {port} {check}"), 0);
        let actual = (has_succeeded, running, self.traffic.borrow().lost);
        (actual != expected).then(|| {
            format!(
                "{}, {:?} ({}): {actual:?} instead of {expected:?}",
                self.row.name, self.front_end, self.name
            )
        })
    }

    fn running(&self, state: &ClusterState) -> String {
        let [web, back] = ["web", "back"].map(|role| {
            tag(
                state,
                named_tasks(state, self.service(state, role))
                    .next()
                    .unwrap(),
            )
        });
        let balancer = &self.service(state, "web").spec.load_balancers[0];
        let check = &state.target_groups[&balancer.target_group]
            .spec
            .health_check
            .path;
        format!("{web} {back} {} {check}", balancer.container_port)
    }

    fn fails(&self, state: &ClusterState, web: &Task, visitors: &Visitors) -> bool {
        let backends = Vec::from_iter(
            named_tasks(state, self.service(state, "back")).map(|task| tag(state, task)),
        );
        let backend = backends.get(usize::try_from(visitors.sent).unwrap() % backends.len().max(1));

        let has_own_error = match tag(state, web) {
            "errors" => true,
            "flaky" | "flaky2" => visitors.sent.is_multiple_of(5),
            "needs-slow" => !backends.contains(&"slow"),
            _ => false,
        };
        has_own_error
            || backend.is_none_or(|tag| *tag == "errors")
            || self.row.has_outage && visitors.is_changing
    }

    /// Routes and counts one request as a load balancer does.
    fn send_request(&self, state: &ClusterState, visitors: &mut Visitors) {
        let listener = state
            .listeners
            .values()
            .find(|listener| listener.port == self.listener_port)
            .unwrap();
        let group = &state.target_groups[&listener.default.forwards()[0].target_group];
        let serving = targets::of_group(state, group)
            .targets
            .into_iter()
            .filter(|target| {
                let health = &state.tasks[&target.task].target_health;
                target.draining_until.is_none()
                    && health
                        .values()
                        .any(|health| *health == TargetHealth::Healthy)
            });

        let primary = self.service(state, "web").primary();
        let (new, old): (Vec<_>, Vec<_>) =
            serving.partition(|target| target.deployment == Some(primary.id));
        let is_control = std::mem::take(&mut visitors.owes_control) && !old.is_empty();
        let order = if is_control || primary.withheld.is_some() {
            [&old, &new]
        } else {
            [&new, &old]
        };
        visitors.sent += 1;
        let Some(target) = order.into_iter().flatten().next() else {
            visitors.lost += 1;
            return;
        };

        let has_failed = self.fails(state, &state.tasks[&target.task], visitors);
        let deployment = target.deployment.unwrap();
        visitors
            .responses
            .entry(deployment.to_string())
            .or_default()[if has_failed { 4 } else { 1 }] += 1;
        let trial = visitors.trials.entry(primary.id.to_string()).or_default();
        if is_control {
            trial.control_requests += 1;
            trial.control_errors += u64::from(has_failed);
        } else if deployment == primary.id && primary.withheld.is_none() {
            trial.requests += 1;
            trial.errors += u64::from(has_failed);
            visitors.owes_control = has_failed && trial.errors >= 3;
        }
    }

    fn add_traffic(&self, state: &ClusterState, report: &mut NodeReport) {
        let visitors = &mut *self.traffic.borrow_mut();
        for _ in 0..REQUESTS_PER_TICK * u64::from(visitors.have_begun) {
            self.send_request(state, visitors);
        }

        report
            .counts
            .extend(visitors.trials.iter().map(|(id, trial)| DeploymentCounts {
                deployment: id.clone(),
                trial: Some(*trial),
                ..DeploymentCounts::default()
            }));
        report
            .deployments
            .extend(visitors.responses.iter().map(|(id, classes)| Traffic {
                name: id.clone(),
                by_target: classes.to_vec(),
                ..Traffic::default()
            }));
    }
}

/// Gives a task the result of the check that its load balancer would use: its revision's, or else its group's.
fn checked(state: &ClusterState, mut command: Command) -> Option<Command> {
    if let Command::SetTargetHealth {
        task,
        target_group,
        health,
        ..
    } = &mut command
    {
        let group = targets::of_group(state, &state.target_groups[target_group]);
        let own = group
            .targets
            .iter()
            .find(|target| target.task == *task)?
            .check
            .as_ref();
        if own
            .map_or(&group.group.spec.health_check, |own| &own.check)
            .path
            == "/missing"
        {
            *health = TargetHealth::Unhealthy {
                reason: "Target.ResponseCodeMismatch".to_owned(),
                description: String::new(),
            };
        }
        if state.tasks[task].target_health.get(target_group) == Some(health) {
            return None;
        }
    }
    Some(command)
}

async fn play(fixture: &Fixture, sites: &[Site<'_>]) {
    let (api, mut ticks, mut slow_since) = (&fixture.server.api, interval(TICK), None);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let state = api.newest();
        if state.tasks.values().any(|task| tag(&state, task) == "slow") {
            let since = slow_since.get_or_insert_with(Instant::now);
            fixture.holds_slow_tasks.set(since.elapsed() < SLOW_START);
        }

        let mut report = NodeReport::default();
        for site in sites {
            site.add_traffic(&state, &mut report);
        }
        let presence = &api.services.leader_terms.current().unwrap().presence;
        presence.node_reported(NodeId::new("node"), report, NodeView::new());
        for host in state.container_instances.keys() {
            presence.agent_joined(host, tokio::sync::mpsc::channel(1).0);
        }

        let reports = state
            .tasks
            .values()
            .filter_map(|task| checked(&state, fixture.report(&state, task)?));
        let commands = Vec::from_iter(registration(&state).into_iter().chain(reports));
        if !commands.is_empty() {
            api.write_each(commands).await.unwrap();
        }
    }
}

#[tokio::test]
async fn every_front_end_gives_the_right_verdict() {
    let fixture = Fixture::start().await;
    let mut states = fixture.server.api.node.watch();
    drop(
        states
            .wait_for(|state| state.settings.has_safe_defaults)
            .await,
    );

    let cells = ROWS.iter().flat_map(|row| {
        [FrontEnd::ServiceUpdate, FrontEnd::Release, FrontEnd::Stack]
            .map(|front_end| (*row, front_end))
    });
    let sites = Vec::from_iter(
        cells
            .zip(8000..)
            .map(|((row, front_end), listener_port)| Site {
                fixture: &fixture,
                row,
                front_end,
                name: format!("site{listener_port}"),
                listener_port,
                traffic: RefCell::default(),
            }),
    );

    let table = async {
        join_all(sites.iter().map(|site| Box::pin(site.create()))).await;
        join_all(sites.iter().map(|site| async move {
            let result = timeout(TIMEOUT, Box::pin(site.change())).await;
            result.unwrap_or_else(|_| {
                Some(format!(
                    "{}, {:?} ({}): no end",
                    site.row.name, site.front_end, site.name
                ))
            })
        }))
        .await
    };
    let results = tokio::select! {
        results = table => results,
        () = play(&fixture, &sites) => unreachable!(),
    };
    let wrong = Vec::from_iter(results.into_iter().flatten());
    assert!(wrong.is_empty(), "{wrong:#?}");
}
