//! Uploads `packaging/provision.sh`, the units and the binary to each host, and runs the script there.

use ring::digest::{SHA256, digest};
use roadstead_base::backup_file::RecoveryKey;
use roadstead_base::error::Error;
use roadstead_client::join::Token;

use super::binary::Binaries;
use super::tokens::Issuer;
use super::{Host, Role, Target};

/// The script is last, so a host that has the script also has the units.
const FILES: [(&str, &[u8]); 4] = [
    (
        "units/roadstead-controlplane.service",
        include_bytes!("../../../../../packaging/units/roadstead-controlplane.service"),
    ),
    (
        "units/roadstead-agent.service",
        include_bytes!("../../../../../packaging/units/roadstead-agent.service"),
    ),
    (
        "units/roadstead-lb.service",
        include_bytes!("../../../../../packaging/units/roadstead-lb.service"),
    ),
    (
        "provision.sh",
        include_bytes!("../../../../../packaging/provision.sh"),
    ),
];

#[derive(Debug)]
pub(super) struct Installer<'a> {
    pub(super) target: &'a Target,
    pub(super) binaries: &'a Binaries,
    pub(super) issuer: Issuer<'a>,
    pub(super) timeout_seconds: i32,
    /// The account of a new control plane. The other servers read it from the log.
    pub(super) account: Option<String>,
}

impl Installer<'_> {
    /// Installs one host at a time, because raft adds one server at a time.
    ///
    /// A new control plane prints its recovery key, which is put in `recovery_key` even if a later step fails.
    pub(super) async fn run(
        &self,
        hosts: &[Host],
        recovery_key: &mut Option<String>,
    ) -> Result<(), Error> {
        for (index, host) in hosts.iter().enumerate() {
            eprintln!(
                "\n[{}/{}] {} ({})",
                index + 1,
                hosts.len(),
                host.ssh.destination,
                host.address
            );
            Box::pin(self.install(host, recovery_key))
                .await
                .map_err(|error| {
                    let error = roadstead_client::with_causes(&error);
                    Error::InvalidInput(host.message(&format!(
                        "{error}\nhint: fix the cause, then run the same command again to continue"
                    )))
                })?;
        }
        eprintln!();
        Ok(())
    }

    async fn install(&self, host: &Host, recovery_key: &mut Option<String>) -> Result<(), Error> {
        self.upload(host).await?;
        // Standard input carries one token, so each role is a separate run.
        for (index, role) in host.roles.iter().copied().enumerate() {
            let has_upload = index == 0 && host.facts.needs_binary();
            let function = if has_upload {
                "provision_with_upload"
            } else {
                "provision"
            };
            let mut call = vec![function.to_owned()];
            call.extend(self.arguments(host, role));
            let token = if needs_token(host, role) {
                Some(self.issuer.create(role.name()).await?)
            } else {
                None
            };
            let input = token.as_ref().map_or_else(String::new, Token::to_string);
            let mut on_line = |line: &str| match line.trim() {
                key if key.starts_with(RecoveryKey::PREFIX) => *recovery_key = Some(key.to_owned()),
                _ => show_progress(line),
            };
            let outcome = host.ssh.run(&call, &[input.as_bytes()], &mut on_line).await;
            if let Some(token) = &token {
                self.issuer.delete(token).await;
            }
            outcome?;
        }
        Ok(())
    }

    async fn upload(&self, host: &Host) -> anyhow::Result<()> {
        let mut files = Vec::new();
        if host.facts.needs_binary() {
            let binary = self.binaries.get(host.facts.architecture.as_str());
            let binary = binary.expect("the requirements include a binary for each host");
            eprintln!(
                "  uploading the binary ({} MiB)",
                binary.contents.len() >> 20
            );
            files.push(("ctl", binary.contents.as_slice()));
        } else if host.facts.has_installer {
            return Ok(());
        }
        files.extend(FILES);
        let mut call = vec!["receive".to_owned()];
        for (name, contents) in &files {
            let checksum = hex::encode(digest(&SHA256, contents));
            call.extend([(*name).to_owned(), contents.len().to_string(), checksum]);
        }
        let input = Vec::from_iter(files.iter().map(|(_, contents)| *contents));
        host.ssh.run(&call, &input, &mut |_| {}).await
    }

    fn arguments(&self, host: &Host, role: Role) -> Vec<String> {
        let servers = self.target.servers.iter();
        let servers =
            Vec::from_iter(servers.map(|server| server.to_string().replace("https://", "")));
        let mut arguments = vec![role.script_name().to_owned()];
        let mut option = |name: &str, value: String| arguments.extend([name.to_owned(), value]);
        option("--address", host.address.to_string());
        option("--servers", servers.join(","));
        option("--timeout", self.timeout_seconds.to_string());
        if let (Role::Agent, Some(cluster)) = (role, &self.target.cluster) {
            option("--cluster", cluster.clone());
        }
        if let (Role::Server, true, Some(account)) = (role, host.is_first, &self.account) {
            option("--account", account.clone());
        }
        if needs_token(host, role) {
            option("--join", servers[0].clone());
            option("--token", format!("{}=-", role.script_name()));
        } else if role == Role::Server && !host.facts.joined.contains_key(&role) {
            arguments.push("--first".to_owned());
        }
        arguments
    }
}

/// The agent and load balancer of a server host get their tokens from that server.
fn needs_token(host: &Host, role: Role) -> bool {
    let joins_remotely = match role {
        Role::Server => !host.is_first,
        Role::Agent | Role::LoadBalancer => !host.roles.contains(&Role::Server),
    };
    joins_remotely && !host.facts.joined.contains_key(&role)
}

fn show_progress(line: &str) {
    if let Some(step) = line
        .strip_prefix("provision: ")
        .filter(|step| !step.starts_with("done: "))
    {
        eprintln!("  {step}");
    }
}
