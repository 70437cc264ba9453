//! Access to containers through `ctl`: exec, file copy, port forwarding and resource usage.

mod terminal;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::image::{self, Config, Image};
use roadstead_tests::leftovers::processes;
use roadstead_tests::{Cluster, binaries, eventually};

use terminal::Terminal;

const DEADLINE: Duration = Duration::from_secs(20);
const SERVICE: &str = "box";

/// Starts a cluster with a one-task service that serves a page only on the task's localhost.
async fn start() -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::control_plane_alone().await?;
    cluster.add_agent(&[]).await?;
    let busybox = fs::read("/bin/busybox").context("apt install busybox-static")?;
    let programs = ["sh", "cat", "sleep", "stty", "httpd", "mkdir", "id", "wget"]
        .map(|name| format!("/bin/{name}"));
    let mut files: Vec<(&Path, u32, &[u8])> =
        vec![(Path::new("/srv/index.html"), 0o644, b"from inside")];
    files.extend(
        programs
            .iter()
            .map(|path| (Path::new(path), 0o755, busybox.as_slice())),
    );
    let config = Config {
        environment: vec!["PATH=/bin".to_owned()],
        ..Config::default()
    };
    cluster.import(&Image::new("box:v1", &image::root(&files)?, &config)?)?;
    let definition = cluster.directory().join("box.json");
    let container = r#"{"name": "main", "image": "box:v1", "memory": 64,
        "command": ["sh", "-c", "httpd -p 127.0.0.1:8000 -h /srv; exec sleep 86399"]}"#;
    fs::write(
        &definition,
        format!(r#"{{"family": "box", "containerDefinitions": [{container}]}}"#),
    )?;
    let definition = definition.display().to_string();
    succeeds(
        &cluster,
        &["task-definition", "register", "--file", &definition],
    )?;
    succeeds(
        &cluster,
        &[
            "service",
            "create",
            SERVICE,
            "--task-definition",
            "box",
            "--desired-count",
            "1",
        ],
    )?;
    eventually(DEADLINE, "the task", async || {
        let tasks = cluster.client.tasks(SERVICE, "RUNNING").await?;
        let running = |task: &roadstead_tests::proto::ecs::Task| {
            task.last_status.as_deref() == Some("RUNNING")
        };
        Ok(tasks.iter().any(running).then_some(()))
    })
    .await?;
    Ok(cluster)
}

fn succeeds(cluster: &Cluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = cluster.ctl(arguments)?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{arguments:?}: {stderr}");
    Ok(String::from_utf8(output.stdout)?)
}

/// Builds a `ctl` command, leaving stdin, stdout and stderr to the caller.
fn ctl(cluster: &Cluster, arguments: &[&str]) -> Command {
    let mut command = Command::new(binaries::ctl());
    command
        .args(arguments)
        .env(
            "ROADSTEAD_ENDPOINT",
            format!("unix:{}", cluster.socket().display()),
        )
        .env("HOME", cluster.directory())
        .env_remove("ROADSTEAD_CONTEXT");
    command
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn from_outside() -> anyhow::Result<()> {
    let cluster = start().await?;
    commands_end_as_they_do_there(&cluster)?;
    bytes_pass_unchanged(&cluster)?;
    a_command_ends_with_its_client(&cluster).await?;
    a_terminal_is_a_terminal(&cluster).await?;
    trees_are_copied(&cluster)?;
    a_port_that_is_not_published_answers(&cluster)?;
    usage_is_shown(&cluster)?;
    cluster.finish().await
}

fn commands_end_as_they_do_there(cluster: &Cluster) -> anyhow::Result<()> {
    let exec = |command: &[&str]| -> anyhow::Result<(Option<i32>, String, String)> {
        let Output {
            status,
            stdout,
            stderr,
        } = cluster.ctl(&[&["exec", SERVICE, "--"], command].concat())?;
        Ok((
            status.code(),
            String::from_utf8(stdout)?,
            String::from_utf8(stderr)?,
        ))
    };
    let ended = exec(&["sh", "-c", "echo out; echo err >&2; exit 3"])?;
    assert_eq!(ended, (Some(3), "out\n".to_owned(), "err\n".to_owned()));
    let (code, _, stderr) = exec(&["nothing"])?;
    assert_eq!(
        (code, stderr.as_str()),
        (
            Some(127),
            "error: there is no program \"nothing\" in the container\n"
        )
    );
    let (code, _, stderr) = exec(&["bash"])?;
    assert!(
        code == Some(127) && stderr.contains("image has no bash"),
        "{stderr}"
    );
    let (code, _, stderr) = exec(&["/srv"])?;
    assert!(
        code == Some(126) && stderr.contains("is not a regular file"),
        "{stderr}"
    );
    let nowhere = cluster.ctl(&["exec", "--workdir", "/not/there", SERVICE, "id"])?;
    let stderr = String::from_utf8(nowhere.stderr)?;
    assert!(
        nowhere.status.code() == Some(126) && stderr.contains("directory \"/not/there\""),
        "{stderr}"
    );
    let root = cluster.ctl(&["exec", "--user", "7:8", SERVICE, "id"])?;
    assert_eq!(String::from_utf8(root.stdout)?, "uid=7 gid=8\n");
    let unknown = cluster.ctl(&["exec", "nobody", "--", "id"])?;
    let stderr = String::from_utf8(unknown.stderr)?;
    assert!(
        unknown.status.code() == Some(1) && stderr.contains("no task or service named"),
        "{stderr}"
    );
    Ok(())
}

fn bytes_pass_unchanged(cluster: &Cluster) -> anyhow::Result<()> {
    let (sent, received) = (
        cluster.directory().join("sent"),
        cluster.directory().join("received"),
    );
    let mut bytes = vec![0; 8 << 20];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    fs::write(&sent, &bytes)?;
    let status = ctl(cluster, &["exec", "-i", SERVICE, "--", "cat"])
        .stdin(File::open(&sent)?)
        .stdout(File::create(&received)?)
        .status()?;
    assert!(status.success());
    assert!(
        fs::read(&received)? == bytes,
        "what came back is something else"
    );
    Ok(())
}

async fn a_command_ends_with_its_client(cluster: &Cluster) -> anyhow::Result<()> {
    let command = "sleep 86398";
    let mut client = ctl(
        cluster,
        &[
            "exec",
            SERVICE,
            "--",
            "sh",
            "-c",
            "sleep 86398 & sleep 86398",
        ],
    )
    .stdout(Stdio::null())
    .spawn()?;
    // Match exactly, because the client's command line also contains the command.
    let inside = || {
        anyhow::Ok(
            processes(command)?
                .iter()
                .filter(|process| process.command.trim() == command)
                .count(),
        )
    };
    eventually(DEADLINE, "the command", async || {
        Ok((inside()? == 2).then_some(()))
    })
    .await?;
    client.kill()?;
    client.wait()?;
    eventually(DEADLINE, "its end", async || {
        Ok((inside()? == 0).then_some(()))
    })
    .await
}

async fn a_terminal_is_a_terminal(cluster: &Cluster) -> anyhow::Result<()> {
    let mut terminal = Terminal::open(30, 100)?;
    let before = terminal.settings()?;
    let mut client = terminal.run(&ctl(cluster, &["exec", "-it", SERVICE, "--", "sh"]))?;
    terminal.until("# ", DEADLINE)?;
    terminal.types("stty size\n")?;
    terminal.until("30 100", DEADLINE)?;
    terminal.resize(50, 120)?;
    eventually(DEADLINE, "the new size", async || {
        terminal.types("stty size; echo as''ked\n")?;
        let shown = terminal.until("asked", DEADLINE)?;
        Ok(shown.contains("50 120").then_some(()))
    })
    .await?;
    terminal.types("sleep 86397\n")?;
    // A signal that arrives before the shell has started the command does not reach it.
    eventually(DEADLINE, "the command", async || {
        Ok((!processes("sleep 86397")?.is_empty()).then_some(()))
    })
    .await?;
    // Ctrl-C interrupts only the foreground command in the container.
    terminal.types("\u{3}")?;
    terminal.types("echo code=$?\n")?;
    terminal.until("code=130", DEADLINE)?;
    terminal.types("exit 7\n")?;
    assert_eq!(client.wait()?.code(), Some(7));
    assert_eq!(
        terminal.settings()?,
        before,
        "the terminal is not as it was"
    );
    Ok(())
}

fn trees_are_copied(cluster: &Cluster) -> anyhow::Result<()> {
    let (there, back) = (
        cluster.directory().join("tree"),
        cluster.directory().join("back"),
    );
    fs::create_dir_all(there.join("deep/empty"))?;
    fs::write(there.join("run.sh"), "echo hello\n")?;
    fs::set_permissions(there.join("run.sh"), fs::Permissions::from_mode(0o750))?;
    fs::write(there.join("deep/large"), vec![7; 3 << 20])?;
    symlink("../run.sh", there.join("deep/link"))?;
    let (there, back) = (there.display().to_string(), back.display().to_string());
    succeeds(cluster, &["cp", &there, "box:/srv"])?;
    assert_eq!(
        succeeds(
            cluster,
            &["exec", SERVICE, "--", "sh", "/srv/tree/deep/link"]
        )?,
        "hello\n"
    );
    succeeds(cluster, &["cp", "box:/srv/tree", &back])?;
    let same = Command::new("diff")
        .args(["-r", "--no-dereference", &there, &back])
        .output()?;
    assert!(
        same.status.success(),
        "{}",
        String::from_utf8_lossy(&same.stdout)
    );
    let mode = fs::metadata(Path::new(&back).join("run.sh"))?
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o750);

    succeeds(
        cluster,
        &["cp", "box:/srv/tree/run.sh", &format!("{back}/renamed")],
    )?;
    assert_eq!(
        fs::read_to_string(format!("{back}/renamed"))?,
        "echo hello\n"
    );
    // Kernel-generated files are skipped: some are unreadable and some are infinite.
    let whole = cluster.directory().join("whole").display().to_string();
    let copied = cluster.ctl(&["cp", "box:/", &whole])?;
    let stderr = String::from_utf8(copied.stderr)?;
    assert!(
        copied.status.success() && stderr.contains("warning: device files were skipped"),
        "{stderr}"
    );
    let status = format!("{back}/status");
    succeeds(cluster, &["cp", "box:/proc/1/status", &status])?;
    assert!(fs::read_to_string(status)?.starts_with("Name:"));
    assert_eq!(
        fs::read_to_string(format!("{whole}/srv/index.html"))?,
        "from inside"
    );
    assert_eq!(fs::read_dir(format!("{whole}/proc"))?.count(), 0);
    let missing = cluster.ctl(&["cp", "box:/no\u{1b}thing", "."])?;
    let stderr = String::from_utf8(missing.stderr)?;
    assert!(
        !missing.status.success() && stderr.contains("No such file") && !stderr.contains('\u{1b}'),
        "{stderr}"
    );
    let nowhere = cluster.ctl(&["cp", &there, "box:/not/there/yet"])?;
    let stderr = String::from_utf8(nowhere.stderr)?;
    assert!(
        stderr.contains("there is no directory \"/not/there\" in the container"),
        "{stderr}"
    );
    Ok(())
}

/// Kills the child on drop, so that a failing test does not leak it.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // Fails only if the child has already exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn a_port_that_is_not_published_answers(cluster: &Cluster) -> anyhow::Result<()> {
    let mut forward = ctl(cluster, &["port-forward", SERVICE, "0:8000", "0:1"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    let (output, errors) = (forward.stdout.take(), forward.stderr.take());
    let _running = Running(forward);
    let mut lines = BufReader::new(output.context("no output")?).lines();
    let mut address = || -> anyhow::Result<String> {
        let line = lines.next().context("it ended")??;
        Ok(line.split(' ').next().unwrap_or_default().to_owned())
    };
    let (page, nothing) = (address()?, address()?);
    let get = |address: &str| {
        Command::new("curl")
            .args(["-sS", "--max-time", "10", &format!("http://{address}/")])
            .output()
    };
    assert_eq!(String::from_utf8(get(&page)?.stdout)?, "from inside");
    assert!(!get(&nothing)?.status.success());
    let stderr = BufReader::new(errors.context("no errors")?)
        .lines()
        .next()
        .context("it says nothing")??;
    assert!(stderr.contains("nothing answers on port 1"), "{stderr}");
    Ok(())
}

fn usage_is_shown(cluster: &Cluster) -> anyhow::Result<()> {
    let top = |of: &[&str]| -> anyhow::Result<serde_json::Value> {
        let shown = succeeds(
            cluster,
            &[&["top"], of, &["--interval", "1s", "-o", "json"]].concat(),
        )?;
        Ok(serde_json::from_str(&shown)?)
    };
    let tasks = top(&["tasks", SERVICE])?;
    assert_eq!(tasks[0]["container"], "main");
    assert!(
        tasks[0]["memoryBytes"]
            .as_i64()
            .is_some_and(|bytes| bytes > 0),
        "{tasks}"
    );
    assert_eq!(tasks[0]["memoryLimitBytes"], 64 << 20);
    assert!(tasks[0]["cpuUnits"].is_number(), "{tasks}");
    let instances = top(&["instances"])?;
    assert_eq!(instances[0]["containers"], 1);
    assert!(instances[0]["cpuUnits"].is_number(), "{instances}");
    Ok(())
}

/// `aws ecs execute-command` opens a terminal, and tasks can read their metadata at 169.254.170.2.
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn aws_s_tools_reach_containers_and_these_know_their_task() -> anyhow::Result<()> {
    let cluster = start().await?;
    let variables = succeeds(&cluster, &["aws", "env", "--output", "json"])?;
    let variables: BTreeMap<String, String> = serde_json::from_str(&variables)?;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/aws_clients/tasks.py");
    let mut python = Command::new(binaries::python_with_boto3()?);
    let status = python.arg(script).envs(&variables).status()?;
    ensure!(status.success(), "an SDK and the session plugin: {status}");
    cluster.finish().await
}

/// AWS's other clients can manage a service's lifecycle as `ctl` does. `tests/setup.sh long` installs them. Two
/// versions of the AWS CLI may be present.
#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn aws_s_clients_run_services() -> anyhow::Result<()> {
    let cluster = start().await?;
    let variables = succeeds(&cluster, &["aws", "env", "--output", "json"])?;
    let variables: BTreeMap<String, String> = serde_json::from_str(&variables)?;
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    let scripts = own.join("e2e/aws_clients");
    for (at, aws) in ["aws", "/usr/bin/aws"].iter().enumerate() {
        let mut life = Command::new(scripts.join("life.sh"));
        let status = life
            .args([aws, &format!("life-{at}").as_str()])
            .envs(&variables);
        let status = status.status()?;
        ensure!(status.success(), "{aws}: {status}");
    }
    let modules = own.join("../target/javascript/node_modules");
    let mut node = Command::new("node");
    let node = node.arg(scripts.join("life.js")).env("NODE_PATH", modules);
    let status = node.envs(&variables).status()?;
    ensure!(status.success(), "the SDK for JavaScript: {status}");
    cluster.finish().await
}
