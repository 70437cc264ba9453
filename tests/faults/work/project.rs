//! `ctl up` of random edits to a Compose file, some of them broken or interrupted.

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
    /// Whether the last service cannot start, so that the others must return.
    is_broken: bool,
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
        let mut last = service(None, &[]);
        last["depends_on"] = json!({database: {"condition": "service_healthy"}});
        if self.is_broken {
            last["entrypoint"] = json!(["/missing"]);
        }
        services.insert("last".to_owned(), last);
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
    let mut files = BTreeMap::from([(0, project.compose(witness))]);
    while testbed.time_is_up.pace(seconds(random.random_range(5..20))) {
        let kind = project.edit(&mut random);
        project.is_broken = random.random_bool(0.25);
        files.insert(project.release, project.compose(witness));
        write(testbed, &project, witness)?;
        let interruption = random
            .random_bool(0.3)
            .then(|| Duration::from_millis(random.random_range(200..6000)));
        let (began, subject) = (testbed.now(), format!("{project:?}"));
        let is_acknowledged = match interruption {
            Some(delay) => testbed.attempt("project: interrupt", &subject, || {
                Ok(testbed.ctl.run_with(UP, "", delay).is_ok())
            })?,
            None if project.is_broken => {
                let rolled_back = testbed.attempt(
                    "project: roll back a broken release",
                    &subject,
                    || match repair(testbed) {
                        Err(failure) if failure.message.contains("was rolled back") => Ok(false),
                        outcome => outcome.map(|()| true),
                    },
                );
                rolled_back.unwrap_or(false)
            }
            None => testbed.attempt(kind, &subject, || repair(testbed)).is_ok(),
        };
        if let Ok(services) = retry(seconds(30), || {
            if is_acknowledged {
                releases(testbed)
            } else {
                after_the_end(testbed)
            }
        }) && !testbed.was_restored(&(began..testbed.now()))
        {
            let found = services
                .values()
                .flatten()
                .filter_map(|number| files.get(number)?["services"].as_object());
            let expected = found
                .take(1)
                .flat_map(serde_json::Map::keys)
                .map(|name| format!("shop-{name}"));
            let release = Release {
                missing: expected
                    .filter(|name| !services.contains_key(name))
                    .collect(),
                at: testbed.now(),
                number: project.release,
                is_acknowledged,
                services,
            };
            testbed.history().releases.push(release);
        }
    }
    project.is_broken = false;
    write(testbed, &project, witness)
}

/// Like [`releases`], but fails while a release is running. A submission can arrive after its client has been killed.
fn after_the_end(testbed: &Testbed) -> Attempt<BTreeMap<String, Option<u32>>> {
    let list = || testbed.ctl.json("ps --releases --project shop");
    let (before, services) = (list()?, releases(testbed)?);
    let has = |status| {
        items(&before["releases"])
            .iter()
            .any(|release| release["status"] == status)
    };
    // Until the first release after an upgrade, the project is as the older client has left it.
    if has("RUNNING") || has("ROLLING_BACK") || !has("SUCCEEDED") || list()? != before {
        return Err(Failure::unknown("a release is in progress"));
    }
    Ok(services)
}

/// Returns the release of each active service of the project. It fails while one of them is still rolling out.
fn releases(testbed: &Testbed) -> Attempt<BTreeMap<String, Option<u32>>> {
    let names =
        ["db0", "db1", "db2", "app0", "app1", "sharer", "last"].map(|name| format!("shop-{name}"));
    let described = aws(
        testbed,
        "ecs",
        "DescribeServices",
        &json!({"services": names}),
    )?;
    let release = |service: &Value| {
        let deployments = items(&service["deployments"]);
        if deployments.len() > 1 && deployments[0]["rolloutState"] != "COMPLETED" {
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
