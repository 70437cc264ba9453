//! At 300 requests per second, a good revision loses no request with any strategy, and a bad one is rolled back
//! automatically.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::ensure;
use roadstead_tests::load::{Load, Options, Report};
use roadstead_tests::web::{self, WEB, Web};
use roadstead_tests::{Cluster, binaries};
use serde_json::Value;

type Environment = &'static [(&'static str, &'static str)];

const GOOD: Environment = &[("DELAY_MS", "10")];
const FAILING: Environment = &[("DELAY_MS", "10"), ("FAIL_EVERY", "20")];
const SLOW: Environment = &[("DELAY_MS", "33")];
const ROLLED_BACK: i32 = 5;

struct Shop {
    cluster: Cluster,
    web: Web,
}

impl Shop {
    async fn open() -> anyhow::Result<Self> {
        let cluster = Cluster::start().await?;
        let definition = web::definition(&[web::container("sample:v1", GOOD)]);
        let web = Web::start_with(&cluster.client, 2, definition).await?;
        let shop = Self { cluster, web };
        shop.ctl(1, "service update web --strategy canary")?;
        shop.ctl(1, "service update web --alarm mistyped")?;
        shop.ctl(
            0,
            "target-group create web-green --health-check-path /health",
        )?;
        shop.ctl(0, "service update web --alternate-target-group web-green")?;
        Ok(shop)
    }

    /// Runs `ctl`, checks that it exits with `code`, and returns its output.
    fn ctl(&self, code: i32, line: &str) -> anyhow::Result<String> {
        let output = self.cluster.ctl(&line.split(' ').collect::<Vec<_>>())?;
        let transcript = String::from_utf8([output.stdout, output.stderr].concat())?;
        println!("$ ctl {line}\n{transcript}");
        ensure!(
            output.status.code() == Some(code),
            "ctl {line}: {}",
            output.status
        );
        Ok(transcript)
    }

    /// Deploys a revision under load. Returns `ctl`'s output and the load report.
    async fn deploy(
        &mut self,
        environment: Environment,
        flags: &str,
        code: i32,
    ) -> anyhow::Result<(String, Report)> {
        let client = &self.cluster.client;
        let revision = client
            .register(web::definition(&[web::container("sample:v2", environment)]))
            .await?;
        let load = Load::start(Options::new(self.web.url.clone()))?;
        // The old revision must serve some requests first, as a baseline.
        load.wait_for_answers(if code == 0 { 100 } else { 1000 })
            .await?;
        let began = Instant::now();
        let transcript = self.ctl(
            code,
            &format!("service update web --task-definition {revision} {flags}"),
        )?;
        if code == 0 {
            self.web.revision = revision;
        }
        client.wait_for_rollout(WEB, &self.web.revision).await?;
        let took = began.elapsed();
        let failed = load.so_far().failed;
        load.wait_for_answers(100).await?;
        let report = load.stop();
        println!(
            "{environment:?} {flags}: over after {took:.1?}, {} of {} requests failed",
            report.failed, report.requests
        );
        ensure!(
            report.failed == failed,
            "requests fail afterwards: {report}"
        );
        ensure!(
            code == 0 || took < Duration::from_secs(30),
            "the rollback took {took:?}"
        );
        Ok((transcript, report))
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_good_revision_loses_no_request_and_a_failing_canary_goes_back() -> anyhow::Result<()> {
    let mut shop = Shop::open().await?;
    for (flags, shown) in [
        (
            "--strategy blue-green --bake-time 1s",
            "new 100.0 %, old 0.0 %",
        ),
        ("--canary 10%:1s", "new 10.0 %, old 90.0 %"),
        ("--linear 40%:1s", "new 80.0 %, old 20.0 %"),
    ] {
        let (transcript, report) = shop.deploy(GOOD, flags, 0).await?;
        assert_eq!(report.failed, 0, "{report}");
        assert!(transcript.contains(shown) && transcript.contains("verdict  not worse"));
    }
    // Run twice, because the tasks kept by a rollback are the baseline for the next canary.
    for _ in 0..2 {
        let (transcript, report) = shop.deploy(FAILING, "--canary 20%:1m", ROLLED_BACK).await?;
        assert!(transcript.contains("verdict  more errors"));
        assert!(report.failed <= report.requests / 5 / 20, "{report}");
    }

    shop.ctl(0, "service update web --force-new-deployment --no-wait")?;
    shop.ctl(1, "service deployment continue web")?;
    shop.ctl(0, "service deployment pause web")?;
    assert!(
        shop.ctl(0, "why web")?
            .contains("Its deployment is paused.")
    );
    shop.ctl(0, "service deployment continue web --no-wait")?;
    shop.ctl(0, "service rollback web")?;
    shop.ctl(1, "service deployment pause web")?;

    assert!(
        shop.ctl(0, "service deployments web")?
            .contains("a user stopped it")
    );
    // The leader adds the counts within a second of a deployment's end.
    let failed = roadstead_tests::eventually(Duration::from_secs(10), "the receipt", async || {
        let listed: Value = shop.ctl(0, "-o json service deployments web")?.parse()?;
        let failed = &listed["serviceDeployments"][3];
        Ok((failed["report"]["served"].as_u64() > Some(0)).then(|| failed.clone()))
    })
    .await?;
    assert_eq!(failed["status"], "ROLLBACK_SUCCESSFUL");
    assert_eq!(failed["report"]["comparison"]["verdict"], "MORE_ERRORS");
    assert!(!shop.ctl(0, "service rollback web")?.contains("bakes"));
    shop.cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn hooks_a_test_listener_and_alarms_work_by_the_api_of_ecs() -> anyhow::Result<()> {
    let Shop { cluster, web } = Shop::open().await?;
    let revision = cluster
        .client
        .register(web::definition(&[web::container("sample:v2", GOOD)]))
        .await?;
    let variables = cluster.ctl(&["aws", "env", "--output", "json"])?.stdout;
    let variables: BTreeMap<String, String> = serde_json::from_slice(&variables)?;
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/e2e/rollout_strategies/hooks.py"
    );
    let load = Load::start(Options::new(web.url))?;
    let status = Command::new(binaries::python_with_boto3()?)
        .args([script, &web::free_port()?.to_string(), &revision])
        .envs(variables)
        .status()?;
    ensure!(status.success(), "hooks.py: {status}");
    let report = load.stop();
    assert_eq!(report.failed, 0, "{report}");
    cluster.finish().await
}

#[tokio::test]
#[ignore = "takes three minutes: `make test-long`"]
async fn every_strategy_undoes_a_revision_that_fails_or_is_slow() -> anyhow::Result<()> {
    let mut shop = Shop::open().await?;
    for (flags, percent) in [
        ("--strategy canary", 5),
        ("--strategy linear", 10),
        ("--strategy blue-green --when-worse rollback", 100),
        ("--strategy rolling --when-worse rollback", 100),
    ] {
        let (transcript, report) = shop.deploy(FAILING, flags, ROLLED_BACK).await?;
        assert!(transcript.contains("verdict  more errors"));
        assert!(
            report.failed <= report.requests * percent / 100 / 20,
            "{report}"
        );
        let (transcript, report) = shop.deploy(SLOW, flags, ROLLED_BACK).await?;
        assert!(transcript.contains("verdict  slower"));
        assert_eq!(report.failed, 0, "{report}");
    }
    shop.cluster.finish().await
}
