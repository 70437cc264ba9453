//! The PostgreSQL recipe as the only work. A client on each host records its acknowledged commits outside the faulty disks.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use rand::RngExt as _;
use roadstead_tests::debian;
use serde_json::json;

use super::random_for;
use crate::client::{Attempt, Failure};
use crate::history::seconds;
use crate::schedule::AGENTS;
use crate::testbed::{Testbed, retry};

const TIMEOUT: Duration = Duration::from_mins(8);
const WRITE: &str = r#"while sleep 0.5; do
    printf '%s\n' 'INSERT INTO receipts DEFAULT VALUES RETURNING token \watch 0.1' | psql "$$DATABASE_URL" -qAt >>/witness/receipts
done 2>/dev/null"#;

pub(crate) fn create(testbed: &Testbed, witness: &Path) -> anyhow::Result<()> {
    for image in ["patroni", "recipes"] {
        let archive = debian::archive(image)?;
        AGENTS
            .into_iter()
            .try_for_each(|host| testbed.host(host).import_archive(&archive))?;
    }
    let client = json!({
        "image": "patroni", "user": "root", "init": true, "command": ["sh", "-c", WRITE], "deploy": {"mode": "global"},
        "volumes": [format!("{}:/witness", witness.display())], "x-roadstead": {"uses": ["postgres"]},
    });
    let (ctl, compose) = (
        &testbed.ctl,
        json!({"name": "shop", "services": {"client": client}}),
    );
    fs::write(ctl.home.join("compose.yaml"), compose.to_string())?;
    ctl.run("compose add postgres bucket --replicas 3")?;
    let prebuilt = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/recipes/prebuilt.sh");
    ensure!(
        Command::new(prebuilt)
            .current_dir(&ctl.home)
            .status()?
            .success()
    );
    ctl.run_with("up", "", TIMEOUT)?;
    wait_for_standbys(testbed)?;
    sql(
        testbed,
        "SET ROLE app; CREATE TABLE receipts (token uuid PRIMARY KEY DEFAULT gen_random_uuid())",
    )?;
    Ok(())
}

pub(crate) fn change(testbed: &Testbed) -> anyhow::Result<()> {
    let mut random = random_for(testbed, "postgres");
    while testbed
        .time_is_up
        .pace(seconds(random.random_range(180..420)))
    {
        let deploy = || {
            testbed
                .ctl
                .run("service update shop-postgres --force-new-deployment --no-wait")
        };
        let _recorded = testbed.attempt("postgres: start a rollout", "", deploy);
    }
    Ok(())
}

/// Checks that the database recovers by itself, has every acknowledged commit, and can be restored from its bucket.
pub(crate) fn check(testbed: &Testbed, witness: &Path, length: Duration) -> anyhow::Result<()> {
    wait_for_standbys(testbed)?;
    let receipts = fs::read_to_string(witness.join("receipts"))?;
    let acknowledged = BTreeSet::from_iter(receipts.lines().filter(|line| line.len() == 36));
    let rows = retry(TIMEOUT, || sql(testbed, "SELECT token FROM receipts"))?;
    let lost = acknowledged.difference(&rows.lines().collect()).count();
    eprintln!(
        "{lost} of {} acknowledged commits are lost",
        acknowledged.len()
    );
    ensure!(lost == 0, "acknowledged commits are lost");
    // The clients offer 30 a second.
    ensure!(
        acknowledged.len() as u64 > 5 * length.as_secs(),
        "too few commits for the run to count"
    );
    retry(TIMEOUT, || {
        testbed
            .ctl
            .run_with("schedule run shop-postgres-restore --wait", "", TIMEOUT)
    })?;
    Ok(())
}

fn sql(testbed: &Testbed, statement: &str) -> Attempt<String> {
    testbed.ctl.run_with(
        "exec -i shop-postgres -- psql app -qAt -v ON_ERROR_STOP=1",
        statement,
        seconds(60),
    )
}

fn wait_for_standbys(testbed: &Testbed) -> Attempt<()> {
    retry(TIMEOUT, || {
        match sql(testbed, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'")?.trim() {
            "2" => Ok(()),
            count => Err(Failure::unknown(format!("the database has {count} standbys"))),
        }
    })
}
