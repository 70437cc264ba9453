//! Cost follows the change. The same work is done in a cluster of a few sites and in one of ten times as many, and counted in the rows
//! that the server reads and in its allocations. `make bench ONLY=aged` measures the CPU time of real processes.

mod requests;

use std::alloc::System;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, Family};
use roadstead_core::state::document::project::Project;
use roadstead_core::state::keys::ReleaseKey;
use roadstead_core::state::service::Counts;
use roadstead_core::state::table::rows_read;
use serde_json::json;
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

use super::fixture::{File, Fixture};
use super::routing_tables::connect;
use crate::clock;
use crate::store::document;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const TIMEOUT: Duration = Duration::from_mins(2);
const REVISIONS_PER_SITE: usize = 25;
/// Every loop of the leader has a pass in this time.
const IDLE: Duration = Duration::from_millis(1_100);

/// How much more work ten times as many sites may cause.
const CONSTANT: f64 = 1.5;
const IDLING: f64 = 2.0;
const LINEAR: f64 = 12.0;

/// These read everything, or answer in one page what AWS would split.
const WHOLE_LISTS: &[&str] = &[
    "cloudwatch:ListMetrics",
    "elasticloadbalancing:DescribeLoadBalancers",
    "elasticloadbalancing:DescribeTargetGroups",
    "roadstead:DescribeNetwork",
    "roadstead:Diagnose",
    // It searches the action log.
    "roadstead:Explain",
    "roadstead:ListLogGroups",
    "roadstead:ListMetricNames",
    "roadstead:ListProblems",
    "roadstead:ListProjects",
    // It simulates the whole cluster.
    "roadstead:Plan",
    // Like `ctl doctor`, it looks for settings without effect in all resources.
    "roadstead:CheckPlan",
];

#[derive(Debug, Clone, Copy)]
struct Work {
    rows: u64,
    allocations: u64,
}

impl Work {
    fn so_far() -> Self {
        Self {
            rows: rows_read(),
            allocations: ALLOCATOR.stats().allocations as u64,
        }
    }

    /// The least of several attempts, because the leader's loops run meanwhile.
    async fn least_of(attempts: usize, operation: impl AsyncFn(usize)) -> Self {
        let mut least = Self {
            rows: u64::MAX,
            allocations: u64::MAX,
        };
        for attempt in 0..attempts {
            let before = Self::so_far();
            operation(attempt).await;
            let after = Self::so_far();
            least = least.min(Self {
                rows: after.rows - before.rows,
                allocations: after.allocations - before.allocations,
            });
        }
        least
    }

    fn min(self, other: Self) -> Self {
        Self {
            rows: self.rows.min(other.rows),
            allocations: self.allocations.min(other.allocations),
        }
    }

    /// The margins keep a few more rows from counting as growth.
    fn ratio_to(self, small: Self) -> f64 {
        let ratio =
            |large: u64, small: u64, margin: u64| (large + margin) as f64 / (small + margin) as f64;
        ratio(self.rows, small.rows, 20).max(ratio(self.allocations, small.allocations, 200))
    }
}

/// A project with its own load balancer on a shared port, and with a secret.
pub(super) fn site(number: usize, image: &str, tasks: u32) -> File {
    let name = format!("site-{number}");
    let rule = json!({"Priority": 1, "Conditions": [{"Field": "host-header", "Values": [format!("{name}.test")]}],
        "Actions": [{"Type": "forward", "TargetGroupArn": name}]});
    File::new(&format!("{name}={image}"))
        .port(80, "HTTP")
        .add(
            "newSecrets",
            json!({"Name": format!("{name}/{image}").replace(':', "-"), "SecretString": "x"}),
        )
        .set("/spec/project/name", json!(name))
        .set("/spec/services/0/desiredCount", json!(tasks))
        .set("/spec/loadBalancers/0/loadBalancer/Name", json!(name))
        .set(
            "/spec/loadBalancers/0/listeners/0/listener/SharePort",
            json!(true),
        )
        .set("/spec/loadBalancers/0/listeners/0/rules", json!([rule]))
}

async fn add_sites(fixture: &Fixture, numbers: Range<usize>) {
    let (api, last) = (&fixture.server.api, format!("site-{}", numbers.end - 1));
    for number in numbers.clone() {
        fixture.submit(site(number, "app:1", 0)).await.unwrap();

        // Half of the sites become previews, so that the projects almost reach their limit. A release of a preview would request
        // certificates.
        if number % 2 == 1 {
            let mark = |record: &mut Project| record.preview_of = Some("site-0".to_owned());
            document::update(api, &format!("default:site-{number}"), mark)
                .await
                .unwrap();
        }
    }
    fixture
        .until(|state| !state.releases.has(ReleaseKey::Active))
        .await;

    // Otherwise the leader would watch each new service for a minute.
    let receipts =
        Vec::from_iter(
            api.newest()
                .services
                .values()
                .map(|service| Command::RecordReceipt {
                    service: service.id.clone(),
                    deployment: service.primary().id,
                    counts: Counts::default(),
                    comparison: None,
                }),
        );
    api.write_each(receipts).await.unwrap();

    // All sites at once would queue writes for longer than their timeout.
    for number in numbers {
        let mut definition = api
            .newest()
            .revisions(&Family::new(format!("site-{number}")))
            .next()
            .unwrap()
            .content
            .clone();
        definition.family = Family::new(format!("earlier-{number}"));
        let command = Command::RegisterTaskDefinition {
            definition,
            at: clock::now(),
        };
        api.write_each(vec![command; REVISIONS_PER_SITE - 1])
            .await
            .unwrap();
    }

    // The lists of metrics are complete only after the next sample.
    let filter = json!({"Dimensions": [{"Name": "ServiceName", "Value": last}]});
    let sampled = async {
        let mut polls = tokio::time::interval(Duration::from_millis(200));
        while fixture
            .server
            .ok("cloudwatch:ListMetrics", filter.clone())
            .await["Metrics"][0]
            .is_null()
        {
            polls.tick().await;
        }
    };
    tokio::time::timeout(TIMEOUT, sampled).await.unwrap();
}

/// Returns the work of each operation, and how much it may grow.
async fn measure(fixture: &Fixture, size: usize) -> BTreeMap<String, (Work, f64)> {
    let (server, mut all) = (&fixture.server, BTreeMap::new());
    for (operation, request) in requests::reads(fixture) {
        let work = Work::least_of(3, async |_| {
            requests::call(server, operation, &request).await;
        })
        .await;
        let action = operation.action();
        let limit = if WHOLE_LISTS.contains(&action.as_str()) {
            LINEAR
        } else {
            CONSTANT
        };
        all.insert(action, (work, limit));
    }

    for write in 0..requests::writes(fixture, "").len() {
        let requests =
            Vec::from_iter((0..3).map(|attempt| {
                requests::writes(fixture, &format!("{size}-{attempt}")).remove(write)
            }));
        let work = Work::least_of(3, async |attempt| {
            server
                .ok(requests[attempt].0, requests[attempt].1.clone())
                .await;
        })
        .await;
        all.insert(requests[0].0.to_owned(), (work, CONSTANT));
    }

    let term = server.api.services.leader_terms.current().unwrap();
    let _views = term.network.join(&ContainerInstanceId::new("0".repeat(32)));
    let load_balancer = connect(fixture, "lb", true, drop).await;
    let release = async |file: File| {
        let plan = fixture.submit(file).await.unwrap();

        // The fixture's host takes no part, because its own reads would count.
        let mut states = server.api.node.watch();
        let finished = states.wait_for(|state| !state.releases.has(ReleaseKey::Active));
        drop(
            tokio::time::timeout(TIMEOUT, finished)
                .await
                .unwrap()
                .unwrap(),
        );
        assert_eq!(fixture.get(&plan).await.status(), "SUCCEEDED");
    };
    // Each size has its own project, so that both have the same history.
    let work = Work::least_of(3, async |attempt| {
        release(site(size - 2, &format!("app:{size}-{attempt}"), 0)).await;
    })
    .await;
    all.insert("a release".to_owned(), (work, CONSTANT));

    let work = Work::least_of(3, async |attempt| {
        release(site(size * 1000 + attempt, "app:1", 0)).await;
    })
    .await;
    // Its name is compared with that of each project, which reads their rows.
    all.insert(
        "a new site".to_owned(),
        (Work { rows: 0, ..work }, CONSTANT),
    );
    all.insert(
        "idle".to_owned(),
        (
            Work::least_of(3, async |_| tokio::time::sleep(IDLE).await).await,
            IDLING,
        ),
    );
    drop(load_balancer);
    all
}

async fn compare(test: &str, sites: usize) {
    // `cargo test` runs other tests in the same process, and their work would count.
    if std::env::var_os("NEXTEST").is_none() {
        let mut alone = std::process::Command::new(std::env::current_exe().unwrap());
        let name = format!("{}::{test}", module_path!().split_once("::").unwrap().1);
        let status = alone
            .args([&name, "--exact", "--include-ignored", "--nocapture"])
            .env("NEXTEST", "1")
            .status();
        return assert!(status.unwrap().success());
    }

    let fixture = Fixture::start().await;
    add_sites(&fixture, 0..sites).await;
    let small = measure(&fixture, sites).await;
    add_sites(&fixture, sites..sites * 10).await;
    let mut large = measure(&fixture, sites * 10).await;

    // The counters cover the whole process, and one pass of a loop can overlap all attempts of a quick operation. That only adds work, so
    // the least of later measurements still shows real growth. Each measurement releases a different project.
    for later in 1..=2 {
        let mut all = large.iter();
        if all.all(|(name, (work, limit))| work.ratio_to(small[name].0) <= *limit) {
            break;
        }
        let again = measure(&fixture, sites * 10 - 2 * later).await;
        for (name, (work, _)) in &mut large {
            *work = work.min(again[name].0);
        }
    }

    let mut too_much = Vec::new();
    for (name, (work, limit)) in large {
        let line = format!(
            "{name}: {:.1} times the work, from {:?} to {work:?}",
            work.ratio_to(small[&name].0),
            small[&name].0
        );
        println!("{line}");
        too_much.extend((work.ratio_to(small[&name].0) > limit).then_some(line));
    }
    assert!(too_much.is_empty(), "{}", too_much.join("\n"));
}

#[tokio::test]
async fn ten_times_as_many_sites_cause_no_more_work() {
    compare("ten_times_as_many_sites_cause_no_more_work", 12).await;
}

#[tokio::test]
#[ignore = "creates almost 2,000 sites: `make test-long`"]
async fn two_thousand_sites_cause_no_more_work_than_two_hundred() {
    compare(
        "two_thousand_sites_cause_no_more_work_than_two_hundred",
        198,
    )
    .await;
}
