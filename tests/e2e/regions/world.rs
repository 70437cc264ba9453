//! Two regions, an ACME CA, and a shell for operator commands.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{bail, ensure};
use roadstead_tests::certificate::Authority;
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, Process, binaries, eventually};
use serde_json::json;

const SHELL_PRELUDE: &str = r#"
WEST=127.0.0.2 EAST=127.0.0.3
ctl() { "$CTL" "$@"; }
west() { ctl --region west "$@"; }
east() { ctl --region east "$@"; }
register() { $1 certificate register --directory https://127.0.0.1:$ACME/dir --ca-bundle pebble-ca.pem "${@:2}"; }
ask() { dig @$WEST -p $DNS "$@"; }
get() { curl -sS --max-time 5 --cacert root.pem --resolve shop.test:$HTTPS:$1 "${@:2}" https://shop.test:$HTTPS/; }
"#;
const PORTS: [&str; 5] = ["DNS", "HTTP", "HTTPS", "ACME", "MANAGEMENT"];

/// The west region runs tasks and serves DNS. The east region has only a server and a load balancer.
pub(crate) struct World {
    pub(crate) west: Cluster,
    east: Cluster,
    ports: [u16; 5],
}

impl World {
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let mut ports = [0; 5];
        for port in &mut ports {
            *port = free_port()?;
        }
        let dns = format!("127.0.0.2:{}", ports[0]);
        let west = Cluster::start_with(&["--bind", "127.0.0.2", "--dns", &dns]).await?;
        let mut east = Cluster::control_plane_alone().await?;
        east.add_load_balancer(&["--bind", "127.0.0.3"]).await?;
        let world = Self { west, east, ports };
        for (region, cluster) in [("west", &world.west), ("east", &world.east)] {
            let socket = cluster.socket();
            world.run(&format!(
                "{region} context set --endpoint unix:{}",
                socket.display()
            ))?;
        }
        Ok(world)
    }

    /// Starts pebble with a certificate lifetime of `seconds`, and writes its root certificate to `root.pem`.
    pub(crate) async fn start_authority(&self, seconds: u32) -> anyhow::Result<Process> {
        let (folder, [dns, http, https, acme, management]) = (self.west.directory(), self.ports);
        let authority = Authority::new("pebble")?;
        authority.write(&folder.join("pebble-ca.pem"))?;
        let (certificate, key) = authority.issue(&["127.0.0.1"])?.write(folder, "pebble")?;
        let config = json!({"pebble": {
            "listenAddress": format!("127.0.0.1:{acme}"), "managementListenAddress": format!("127.0.0.1:{management}"),
            "certificate": certificate, "privateKey": key,
            "httpPort": http, "tlsPort": https, "certificateValidityPeriod": seconds,
        }});
        self.write("pebble.json", &config.to_string())?;
        let line = format!(
            "PEBBLE_VA_NOSLEEP=1 PEBBLE_AUTHZREUSE=0 pebble -strict -dnsserver 127.0.0.2:{dns} -config {}/pebble.json",
            folder.display()
        );
        let pebble = Process::start(
            "pebble",
            Path::new("env"),
            line.split(' '),
            folder.join("pebble.log"),
        )?;
        let root =
            "curl -sS --cacert pebble-ca.pem https://127.0.0.1:$MANAGEMENT/roots/0 | tee root.pem";
        self.sees(root, "BEGIN CERTIFICATE").await?;
        Ok(pebble)
    }

    /// Starts `authority_proxy.py` in front of pebble, and registers the west region there.
    pub(crate) async fn start_authority_proxy(&self) -> anyhow::Result<Process> {
        let (folder, port) = (self.west.directory(), free_port()?);
        let script = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/e2e/regions/authority_proxy.py"
        );
        let arguments = format!("{script} {port} {} {}", self.ports[3], folder.display());
        let proxy = Process::start(
            "proxy",
            Path::new("python3"),
            arguments.split(' '),
            folder.join("proxy.log"),
        )?;
        let register = format!("ACME={port} register west --agree-to-terms && echo registered");
        self.sees(&register, "registered").await?;
        Ok(proxy)
    }

    pub(crate) fn write(&self, file: &str, text: &str) -> anyhow::Result<()> {
        Ok(fs::write(self.west.directory().join(file), text)?)
    }

    /// Runs shell commands and returns their stdout. On failure, the error contains their stderr.
    pub(crate) fn run(&self, lines: &str) -> anyhow::Result<String> {
        let output = Command::new("timeout")
            .args(["60", "bash", "-ec", &format!("{SHELL_PRELUDE}{lines}")])
            .current_dir(self.west.directory())
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", self.west.directory())
            .env("CTL", binaries::ctl())
            .envs(
                PORTS
                    .into_iter()
                    .zip(self.ports.map(|port| port.to_string())),
            )
            .output()?;
        ensure!(
            output.status.success(),
            "{}: {}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8(output.stdout)?)
    }

    pub(crate) fn refuses(&self, lines: &str, why: &str) -> anyhow::Result<()> {
        match self.run(lines) {
            Err(error) if error.to_string().contains(why) => Ok(()),
            other => bail!("`{lines}` does not fail with `{why}`: {other:?}"),
        }
    }

    pub(crate) async fn sees(&self, lines: &str, expected: &str) -> anyhow::Result<()> {
        eventually(Duration::from_secs(30), lines, async || {
            let output = self.run(lines)?;
            ensure!(output.contains(expected), "no `{expected}` in: {output}");
            Ok(Some(()))
        })
        .await
    }

    pub(crate) async fn finish(self) -> anyhow::Result<()> {
        self.east.finish().await?;
        self.west.finish().await
    }
}
