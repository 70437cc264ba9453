//! Alarms, policies and schedules act on real containers.

mod on_several_hosts;
mod under_load;

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Cluster, eventually, sample};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

const DEADLINE: Duration = Duration::from_secs(40);

/// Splits a `ctl` command line on spaces, honoring single quotes.
fn words(line: &str) -> Vec<&str> {
    let parts = line.split('\'').zip([false, true].into_iter().cycle());
    let words = parts.flat_map(|(part, quoted)| part.split(move |letter| letter == ' ' && !quoted));
    words.filter(|word| !word.is_empty()).collect()
}

fn ctl(cluster: &Cluster, line: &str) -> anyhow::Result<String> {
    let output = cluster.ctl(&words(line))?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

async fn says(cluster: &Cluster, line: &str, text: &str) -> anyhow::Result<()> {
    eventually(
        DEADLINE,
        &format!("`{text}` from `ctl {line}`"),
        async || {
            let output = ctl(cluster, line)?;
            ensure!(output.contains(text), "{output}");
            println!("$ ctl {line}\n{output}");
            Ok(Some(()))
        },
    )
    .await
}

/// Waits until `web` has exactly `count` tasks, all RUNNING, and returns their ARNs.
async fn runs(cluster: &Cluster, count: usize) -> anyhow::Result<Vec<String>> {
    eventually(DEADLINE, &format!("{count} tasks"), async || {
        let tasks = cluster.client.tasks(WEB, "RUNNING").await?;
        let all_run =
            tasks.len() == count && tasks.iter().all(|task| task.last_status() == "RUNNING");
        Ok(all_run.then(|| tasks.into_iter().filter_map(|task| task.task_arn).collect()))
    })
    .await
}

/// Returns an `at(...)` schedule expression for three seconds from now.
fn soon() -> String {
    let time = humantime::format_rfc3339_seconds(SystemTime::now() + Duration::from_secs(3));
    format!("at({})", time.to_string().trim_end_matches('Z'))
}

/// Accepts an HTTP request from an alarm or a hook, without responding.
async fn called(listener: &TcpListener) -> anyhow::Result<(Value, TcpStream)> {
    let (mut stream, _) = tokio::time::timeout(DEADLINE, listener.accept()).await??;
    let mut request = Vec::new();
    loop {
        ensure!(
            stream.read_buf(&mut request).await? > 0,
            "the call ends before its JSON"
        );
        if let Some((_, body)) = str::from_utf8(&request)?.split_once("\r\n\r\n")
            && let Ok(body) = serde_json::from_str(body)
        {
            return Ok((body, stream));
        }
    }
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn alarms_policies_and_schedules_act() -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    cluster.add_agent(&[]).await?;
    cluster.add_load_balancer(&[]).await?;
    cluster.import_archive(&sample::archive("v1")?)?;
    Web::start(&cluster.client, 1).await?;
    mistakes_change_nothing(&cluster)?;
    a_schedule_and_a_call_outlast_the_leader(&mut cluster).await?;
    the_count_follows_bounds_alarms_and_times(&cluster).await?;
    an_alarm_rolls_a_deployment_back(&cluster).await?;
    // A duplicate run would be visible by now.
    let started = ctl(&cluster, "task list --started-by schedule/once -o json")?;
    assert_eq!(started.matches(":task/").count(), 1, "{started}");
    ctl(&cluster, "schedule delete once")?;
    cluster.finish().await
}

fn mistakes_change_nothing(cluster: &Cluster) -> anyhow::Result<()> {
    ctl(
        cluster,
        "service create each --task-definition web --daemon --constraint 'attribute:nowhere exists'",
    )?;
    for (line, expected) in [
        ("scaling set each --min 1 --max 2", "a DAEMON service"),
        ("scaling set web --min 3 --max 2", "cannot be greater"),
        ("scaling set web --min 2 --max 3 --out cpu", "in quotes"),
        (
            "scaling set web --min 2 --max 3 --out disk>1",
            "unknown metric disk",
        ),
        (
            "scaling set web --min 2 --max 3 --in 'cpu<9 for 90s'",
            "whole periods",
        ),
        ("scaling describe web", "has no auto scaling"),
        ("alarm set hot --when cpu>1", "--service"),
        (
            "alarm set hot --when shop/Queue>1 --call nowhere",
            "an ARN or a URL",
        ),
        ("alarm delete hot", "alarm hot not found"),
        (
            "schedule set once web --when 'cron(0 3 * * *)'",
            "must be ?",
        ),
        (
            "schedule set once web --when at(2001-01-01T00:00:00)",
            "no time in the future",
        ),
        (
            "schedule set once nothing --when 'rate(1 day)'",
            "no active revision",
        ),
        ("schedule pause once", "no schedule once"),
    ] {
        let refusal = ctl(cluster, line).err().context(line)?.to_string();
        ensure!(refusal.contains(expected), "{line}: {refusal}");
    }
    Ok(())
}

async fn a_schedule_and_a_call_outlast_the_leader(cluster: &mut Cluster) -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/hook", listener.local_addr()?);
    ctl(
        cluster,
        &format!("schedule set once web --when {} --env JOB=1", soon()),
    )?;
    ctl(
        cluster,
        "schedule set daily web --when 'rate(1 day)' --timezone Asia/Tokyo",
    )?;
    says(cluster, "schedule pause daily", "paused").await?;
    says(cluster, "schedule list", " started").await?;
    ctl(
        cluster,
        &format!("alarm set queue --when shop/Queue>5 --call {url}"),
    )?;
    ctl(cluster, "alarm set-state queue ALARM")?;
    let (first, _unanswered) = called(&listener).await?;
    assert_eq!(first["NewStateValue"], "ALARM");
    cluster.role(Role::Server)?.kill()?;
    cluster.role(Role::Server)?.start_again()?;
    for status in ["503 Service Unavailable", "204 No Content"] {
        let (again, mut stream) = called(&listener).await?;
        assert_eq!(again, first);
        stream
            .write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes())
            .await?;
    }
    says(cluster, "alarm describe queue", "Successfully called").await?;
    ctl(cluster, "alarm delete queue").map(drop)
}

async fn the_count_follows_bounds_alarms_and_times(cluster: &Cluster) -> anyhow::Result<()> {
    let example = "scaling set web --min 2 --max 10 --out 'cpu>70 for 2m' --in 'cpu<30 for 5m'";
    says(cluster, example, "CPUUtilization < 30 for 5 x 60s").await?;
    runs(cluster, 2).await?;
    // Every task uses some memory, so the agent's measurements trigger a scale-out.
    ctl(
        cluster,
        "scaling set web --out memory>0 --period 10s --track requests=1000",
    )?;
    says(
        cluster,
        "scaling activities web",
        "triggered policy memory-out",
    )
    .await?;
    let tasks = runs(cluster, 3).await?;
    ctl(
        cluster,
        &format!("scaling protect {} {}", tasks[0], tasks[1]),
    )?;
    says(
        cluster,
        &format!("scaling schedule web night --when {} --max 1", soon()),
        "night",
    )
    .await?;
    says(
        cluster,
        "scaling activities web",
        "set to 1 by scheduled action night",
    )
    .await?;
    assert_eq!(runs(cluster, 2).await?, tasks[..2]);
    ctl(cluster, &format!("scaling unprotect {}", tasks[1]))?;
    assert_eq!(runs(cluster, 1).await?, tasks[..1]);
    says(cluster, "scaling suspend web", "out, in, scheduled").await?;
    assert!(!ctl(cluster, "scaling resume web")?.contains("scheduled"));
    ctl(cluster, "scaling delete web")?;
    assert_eq!(ctl(cluster, "alarm list")?.lines().count(), 1);
    Ok(())
}

async fn an_alarm_rolls_a_deployment_back(cluster: &Cluster) -> anyhow::Result<()> {
    ctl(
        cluster,
        "alarm set bad --service web --when errors>0 --roll-back",
    )?;
    ctl(
        cluster,
        "service update web --force-new-deployment --hook POST_SCALE_UP --no-wait",
    )?;
    ctl(cluster, "alarm set-state bad ALARM")?;
    says(cluster, "service deployments web", "ROLLBACK_SUCCESSFUL").await
}
