//! Runs this binary again, so that the drill uses the same commands as a user.

use std::io::{Seek as _, Write as _};
use std::time::Duration;

use anyhow::{anyhow, bail};
use roadstead_base::context::Globals;
use serde_json::Value;
use tokio::process::Command;

#[derive(Debug)]
pub(super) struct Ctl<'a> {
    pub(super) globals: &'a Globals,
    pub(super) limit: Duration,
}

impl Ctl<'_> {
    /// Splits `line` at spaces, and returns the standard output.
    pub(super) async fn run(&self, line: &str, input: &str) -> anyhow::Result<String> {
        let Globals {
            endpoints,
            cluster,
            region,
            ..
        } = self.globals;
        let mut stdin = tempfile::tempfile()?;
        stdin.write_all(input.as_bytes())?;
        stdin.rewind()?;
        let mut command = Command::new(std::env::current_exe()?);
        for (flag, values) in [
            ("endpoint", &endpoints[..]),
            ("cluster", cluster.as_slice()),
            ("region", region.as_slice()),
        ] {
            command.args(values.iter().map(|value| format!("--{flag}={value}")));
        }
        command
            .args(line.split(' '))
            .stdin(stdin)
            .process_group(0)
            .kill_on_drop(true);
        // A rollout's own timeout comes first, and names a cause.
        let output = tokio::time::timeout(self.limit.saturating_mul(3), command.output()).await;
        let output = output.map_err(|_| anyhow!("`ctl {line}` timed out; raise --limit"))??;
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        if output.status.success() {
            return Ok(stdout.trim().to_owned());
        }
        // The scripts report failures in the same form as `ctl`.
        let error = stdout
            .lines()
            .chain(stderr.lines())
            .find_map(|line| line.strip_prefix("error: "));
        match error.or(stderr.lines().last()) {
            Some(message) => bail!("{message:.500}"),
            None => bail!("`ctl {line}` ended with {}", output.status),
        }
    }

    pub(super) async fn query(&self, line: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(
            &self.run(&format!("{line} --output json"), "").await?,
        )?)
    }

    /// Calls a function of `checks.sh` in a task.
    pub(super) async fn call(&self, task: &str, call: &str) -> anyhow::Result<String> {
        self.run(&format!("exec -i {task} -- sh"), &script(call))
            .await
    }
}

pub(super) fn script(call: &str) -> String {
    format!("{}\n{call} </dev/null; exit\n", include_str!("checks.sh"))
}
