//! The two public interfaces that the test uses: `ctl` and the AWS API.

use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};

use http::request::Builder;
use nix::sched::{CloneFlags, setns};
use rand::seq::SliceRandom as _;
use roadstead_wire::signature::{Credentials, sign};
use serde_json::Value;

use crate::history::Outcome;

const AWS_TIMEOUT: Duration = Duration::from_secs(12);
const CTL_TIMEOUT: Duration = Duration::from_secs(60);
const AWS_ADDRESS: &str = "127.0.0.1:7480";

#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub outcome: Outcome,
    pub message: String,
}

impl Failure {
    pub(crate) fn unknown(error: impl std::fmt::Display) -> Self {
        Self {
            outcome: Outcome::Unknown,
            message: format!("{error:#}"),
        }
    }

    pub(crate) fn rejected(error: impl std::fmt::Display) -> Self {
        Self {
            outcome: Outcome::Rejected,
            ..Self::unknown(error)
        }
    }
}

pub(crate) type Attempt<T> = Result<T, Failure>;

pub(crate) fn outcome<T>(attempt: &Attempt<T>) -> Outcome {
    attempt
        .as_ref()
        .map_or_else(|failure| failure.outcome, |_| Outcome::Succeeded)
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// `ctl` on an operator's machine.
#[derive(Debug)]
pub(crate) struct Ctl {
    pub binary: PathBuf,
    pub home: PathBuf,
    pub endpoints: Vec<String>,
}

impl Ctl {
    /// Creates a user with the role `operator`, and returns their `ctl`.
    pub(crate) fn add_user(&self, name: &str) -> anyhow::Result<Self> {
        let mut user = Self {
            binary: self.binary.clone(),
            home: self.home.join(name),
            endpoints: Vec::new(),
        };
        std::fs::create_dir(&user.home)?;
        let token = self.run(&format!("operator create {name} --role operator"))?;
        user.run_with(
            &format!("join --server {}", self.endpoints[0]),
            &token,
            CTL_TIMEOUT,
        )?;
        user.endpoints.clone_from(&self.endpoints);
        Ok(user)
    }

    /// Runs a command whose arguments contain no spaces, and returns its output.
    pub(crate) fn run(&self, line: &str) -> Attempt<String> {
        self.run_with(line, "", CTL_TIMEOUT)
    }

    pub(crate) fn json(&self, line: &str) -> Attempt<Value> {
        serde_json::from_str(&self.run(&format!("{line} -o json"))?).map_err(Failure::unknown)
    }

    /// Like [`Self::run`], with a standard input. The command is killed after `timeout`.
    pub(crate) fn run_with(&self, line: &str, input: &str, timeout: Duration) -> Attempt<String> {
        self.execute(line, input, timeout).map(|(output, _)| output)
    }

    /// Like [`Self::run`], and also returns the standard error.
    pub(crate) fn run_with_notes(&self, line: &str) -> Attempt<(String, String)> {
        self.execute(line, "", CTL_TIMEOUT)
    }

    fn execute(&self, line: &str, input: &str, timeout: Duration) -> Attempt<(String, String)> {
        let mut endpoints = self.endpoints.clone();
        endpoints.shuffle(&mut rand::rng());
        let output = (|| {
            let mut stdin = tempfile::tempfile()?;
            stdin.write_all(input.as_bytes())?;
            stdin.rewind()?;
            Command::new("timeout")
                .args(["--signal=KILL", &timeout.as_secs_f64().to_string()])
                .arg(&self.binary)
                .args(
                    endpoints
                        .iter()
                        .flat_map(|endpoint| ["--endpoint", endpoint]),
                )
                .args(line.split_whitespace())
                .env_clear()
                .env("PATH", "/usr/bin:/bin")
                .env("HOME", &self.home)
                .current_dir(&self.home)
                .stdin(Stdio::from(stdin))
                .output()
        })();
        let output = output.map_err(Failure::unknown)?;
        let errors = String::from_utf8_lossy(&output.stderr);
        if output.status.success() {
            return Ok((
                String::from_utf8_lossy(&output.stdout).into_owned(),
                errors.into_owned(),
            ));
        }
        match errors.rfind("error: ").map(|start| errors[start..].trim()) {
            Some(error)
                if error.contains("(ClientException)")
                    || error.contains("(InvalidParameterException)") =>
            {
                Err(Failure::rejected(error))
            }
            Some(error) => Err(Failure::unknown(error)),
            None => Err(Failure::unknown(format!(
                "{}: {}",
                output.status,
                errors.lines().last().unwrap_or_default()
            ))),
        }
    }
}

/// An AWS client on each server's host, so that it still reaches a server that is cut off. It never retries.
#[derive(Debug, Default)]
pub(crate) struct Aws {
    pub namespaces: Vec<String>,
    pub access_key: String,
    pub secret: String,
}

impl Aws {
    pub(crate) fn call(
        &self,
        server: usize,
        service: &str,
        operation: &str,
        input: &Value,
    ) -> Attempt<Value> {
        let prefix = match service {
            "ecs" => "AmazonEC2ContainerServiceV20141113",
            "ssm" => "AmazonSSM",
            other => other,
        };
        let request = http::Request::post("/")
            .header("content-type", "application/x-amz-json-1.1")
            .header("x-amz-target", format!("{prefix}.{operation}"));
        let body = self.send(server, service, request, &input.to_string())?;
        serde_json::from_str(&body).map_err(Failure::unknown)
    }

    /// Calls a service that takes a form, and returns its XML.
    pub(crate) fn query(
        &self,
        server: usize,
        service: &str,
        fields: &[(&str, &str)],
    ) -> Attempt<String> {
        let fields = fields
            .iter()
            .map(|(name, value)| format!("{name}={}", roadstead_wire::encoded(value)));
        self.send(
            server,
            service,
            http::Request::post("/"),
            &Vec::from_iter(fields).join("&"),
        )
    }

    fn send(&self, server: usize, service: &str, request: Builder, body: &str) -> Attempt<String> {
        let request = self
            .signed(service, request, body)
            .map_err(Failure::rejected)?;
        let stream = self.connect(server).map_err(Failure::rejected)?;
        let (status, body) = exchange(stream, &request, AWS_TIMEOUT).map_err(Failure::unknown)?;
        match status {
            200 => Ok(body),
            400..500 => Err(Failure::rejected(body)),
            _ => Err(Failure::unknown(body)),
        }
    }

    fn signed(&self, service: &str, request: Builder, body: &str) -> anyhow::Result<String> {
        let request = request
            .header("host", AWS_ADDRESS)
            .header("connection", "close")
            .header("content-length", body.len());
        let (mut head, ()) = request.body(())?.into_parts();
        let credentials = Credentials {
            access_key: &self.access_key,
            secret: &self.secret,
            service,
        };
        sign(&mut head, body.as_bytes(), credentials, SystemTime::now())
            .map_err(|error| anyhow::anyhow!("{error:?}"))?;
        let headers = head
            .headers
            .iter()
            .map(|(name, value)| Ok(format!("{name}: {}\r\n", value.to_str()?)));
        Ok(format!(
            "POST / HTTP/1.1\r\n{}\r\n{body}",
            headers.collect::<anyhow::Result<String>>()?
        ))
    }

    fn connect(&self, server: usize) -> anyhow::Result<TcpStream> {
        let namespace = File::open(format!("/run/netns/{}", self.namespaces[server]))?;
        let connect = move || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            Ok(TcpStream::connect_timeout(
                &AWS_ADDRESS.parse()?,
                AWS_TIMEOUT,
            )?)
        };
        std::thread::spawn(connect)
            .join()
            .expect("connecting does not panic")
    }
}

/// Requests `/` on a new connection, and fails unless the status is 200.
pub(crate) fn get(address: SocketAddr, timeout: Duration) -> anyhow::Result<()> {
    let stream = TcpStream::connect_timeout(&address, timeout)?;
    let (status, _) = exchange(
        stream,
        "GET / HTTP/1.1\r\nhost: web\r\nconnection: close\r\n\r\n",
        timeout,
    )?;
    anyhow::ensure!(status == 200, "status {status}");
    Ok(())
}

/// Returns the status and the body of a response that ends with its connection.
fn exchange(
    mut stream: TcpStream,
    request: &str,
    timeout: Duration,
) -> anyhow::Result<(u16, String)> {
    stream.set_read_timeout(Some(timeout))?;
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let parts = response.get(9..12).zip(response.split_once("\r\n\r\n"));
    let (status, (_, body)) =
        parts.ok_or_else(|| anyhow::anyhow!("the connection closed without a response"))?;
    Ok((status.parse()?, body.to_owned()))
}
