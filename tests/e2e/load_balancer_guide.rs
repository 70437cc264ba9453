//! Checks every example in docs/guides/load-balancer.md and the pages that it links to.

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, eventually};

use crate::manual::{Example, examples, files, matches_expected_line, run};

/// The pages in the order of the list in docs/guides/load-balancer.md: the examples of each build on those before.
const GUIDE: &str = concat!(
    include_str!("../../docs/guides/load-balancer.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/rules.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/https.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/protocols.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/tcp.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/target-groups.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/limits.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/observe.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/table-file.md"),
    "\n",
    include_str!("../../docs/guides/load-balancer/differences.md"),
);
/// The host ports that the guide uses.
const PORTS: [&str; 8] = [
    "8000", "8443", "8022", "8444", "8445", "8446", "9464", "9465",
];
const DEADLINE: Duration = Duration::from_secs(30);
async fn carry_out(cluster: &Cluster, folder: &Path, example: &Example) -> anyhow::Result<()> {
    let compare = |printed: &str| {
        let lines = printed.lines().filter(|line| !line.is_empty());
        let lines: Vec<&str> = lines.collect();
        let expected = &example.printed;
        let expected: Vec<&String> = expected.iter().filter(|line| !line.is_empty()).collect();
        let same = lines.len() >= expected.len();
        let mut pairs = expected.iter().zip(&lines);
        let same = same && pairs.all(|(expected, line)| matches_expected_line(expected, line));
        ensure!(same, "`{}` printed:\n{printed}", example.command);
        Ok(())
    };
    // Read-only commands are retried until earlier changes take effect. Other commands run once.
    let looks = [
        "curl ",
        "ctl listener list",
        "ctl target-group list",
        "ctl target-group health",
        "ctl load-balancer top",
        "tail ",
    ];
    if !looks.iter().any(|look| example.command.starts_with(look)) {
        return compare(&run(cluster, folder, &example.command)?);
    }
    eventually(DEADLINE, &example.command, async || {
        compare(&run(cluster, folder, &example.command)?)?;
        Ok(Some(()))
    })
    .await
}

/// Replaces the guide's ports, which may be in use on this machine, with free ones.
fn on_free_ports(guide: &str) -> anyhow::Result<String> {
    let mut changed = guide.to_owned();
    for (number, documented_port) in PORTS.iter().enumerate() {
        changed = changed.replace(documented_port, &mark(number));
    }
    for number in 0..PORTS.len() {
        changed = changed.replace(&mark(number), &free_port()?.to_string());
    }
    Ok(changed)
}

/// Returns a placeholder that cannot be mistaken for a port.
fn mark(number: usize) -> String {
    format!("<port {number}>")
}

/// Kills the load balancers started by examples, and their successors, if the test fails before the example that stops
/// them.
struct StandaloneLbGuard<'a>(&'a Path);

impl Drop for StandaloneLbGuard<'_> {
    fn drop(&mut self) {
        for name in ["lb.pid", "small.pid"] {
            let pid = std::fs::read_to_string(self.0.join(name));
            if let Some(pid) = pid.ok().and_then(|text| text.trim().parse().ok()) {
                // After a successful run they have usually exited already.
                let _gone = killpg(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
    }
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn every_example_of_the_guide_prints_its_documented_output() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let guide = on_free_ports(GUIDE)?;
    let examples = examples(&guide);
    ensure!(
        examples.len() > 20,
        "only {} examples were found",
        examples.len()
    );
    for (name, text) in files(&guide) {
        std::fs::write(folder.path().join(name), text)?;
    }
    let _alone = StandaloneLbGuard(folder.path());
    for example in &examples {
        carry_out(&cluster, folder.path(), example).await?;
    }
    cluster.finish().await
}
