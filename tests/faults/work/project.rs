//! `ctl up` of random edits to a Compose file, some of them interrupted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::{aws, random_for};
use crate::client::{Attempt, Failure, items, text};
use crate::history::{Release, seconds};
use crate::testbed::{Testbed, retry};

const UP: &str = "up --file compose.yaml --prune --yes";

#[derive(Debug, Default)]
struct Project {
    release: u32,
    database: u32,
    apps: BTreeSet<u32>,
    /// Whether a second service writes its own ledger to the database's volume.
    is_shared: bool,
}

impl Project {
    fn edit(&mut self, random: &mut StdRng) -> &'static str {
        self.release += 1;
        match random.random_range(0..5) {
            0 | 1 => {
                self.database = (self.database + 1) % 3;
                "project: rename the database"
            }
            2 => {
                self.is_shared = !self.is_shared;
                "project: share or unshare a volume"
            }
            _ if self.apps.insert(random.random_range(0..2)) => "project: add a service",
            _ => {
                self.apps.pop_first();
                "project: remove a service"
            }
        }
    }

    fn compose(&self, witness: &Path) -> Value {
        let database = format!("db{}", self.database);
        let service = |ledger: Option<&str>, depends_on: &[&str]| {
            let mut service = json!({
                "image": "sample:v1", "mem_limit": "64m", "environment": {"RELEASE": self.release.to_string()}, "depends_on": depends_on,
                "deploy": {"update_config": {"monitor": "0s"}},
            });
            if let Some(ledger) = ledger {
                service["command"] = json!(["ledger", ledger]);
                service["volumes"] =
                    json!(["store:/data", format!("{}:/witness:ro", witness.display())]);
            }
            service
        };
        let mut services = BTreeMap::from([(database.clone(), service(Some("store"), &[]))]);
        services.extend(
            self.apps
                .iter()
                .map(|app| (format!("app{app}"), service(None, &[&database]))),
        );
        services.extend(self.is_shared.then(|| {
            (
                "sharer".to_owned(),
                service(Some("store-shared"), &[&database]),
            )
        }));
        json!({"name": "shop", "services": services, "volumes": {"store": {}}})
    }
}

fn write(testbed: &Testbed, project: &Project, witness: &Path) -> anyhow::Result<()> {
    Ok(fs::write(
        testbed.ctl.home.join("compose.yaml"),
        format!("{:#}", project.compose(witness)),
    )?)
}

pub(crate) fn create(testbed: &Testbed, witness: &Path) -> anyhow::Result<()> {
    write(testbed, &Project::default(), witness)?;
    Ok(repair(testbed)?)
}

/// Deploys the last version of the file.
pub(crate) fn repair(testbed: &Testbed) -> Attempt<()> {
    testbed.ctl.run_with(UP, "", seconds(120)).map(drop)
}

pub(crate) fn change(testbed: &Testbed, witness: &Path) -> anyhow::Result<()> {
    let (mut random, mut project) = (random_for(testbed, "project"), Project::default());
    while testbed.time_is_up.pace(seconds(random.random_range(5..20))) {
        let kind = project.edit(&mut random);
        write(testbed, &project, witness)?;
        let interruption = random
            .random_bool(0.3)
            .then(|| Duration::from_millis(random.random_range(200..6000)));
        let (began, subject) = (testbed.now(), format!("{project:?}"));
        let is_acknowledged = match interruption {
            Some(delay) => testbed.attempt("project: interrupt", &subject, || {
                Ok(testbed.ctl.run_with(UP, "", delay).is_ok())
            })?,
            None => testbed.attempt(kind, &subject, || repair(testbed)).is_ok(),
        };
        if let Ok(services) = retry(seconds(30), || releases(testbed))
            && !testbed.was_restored(&(began..testbed.now()))
        {
            let release = Release {
                at: testbed.now(),
                number: project.release,
                is_acknowledged,
                services,
            };
            testbed.history().releases.push(release);
        }
    }
    Ok(())
}

/// Returns the release of each active service of the project. It fails while one of them is still rolling out.
fn releases(testbed: &Testbed) -> Attempt<BTreeMap<String, Option<u32>>> {
    let names = ["db0", "db1", "db2", "app0", "app1", "sharer"].map(|name| format!("shop-{name}"));
    let described = aws(
        testbed,
        "ecs",
        "DescribeServices",
        &json!({"services": names}),
    )?;
    let release = |service: &Value| {
        if items(&service["deployments"]).len() > 1 {
            return Err(Failure::unknown("a rollout is in progress"));
        }
        let definition = aws(
            testbed,
            "ecs",
            "DescribeTaskDefinition",
            &json!({"taskDefinition": service["taskDefinition"]}),
        )?;
        let environment =
            items(&definition["taskDefinition"]["containerDefinitions"][0]["environment"]);
        let release = environment
            .iter()
            .find(|variable| variable["name"] == "RELEASE");
        Ok((
            text(&service["serviceName"]).to_owned(),
            release.and_then(|variable| text(&variable["value"]).parse().ok()),
        ))
    };
    items(&described["services"])
        .iter()
        .filter(|service| service["status"] == "ACTIVE")
        .map(release)
        .collect()
}
