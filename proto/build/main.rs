//! Generates the messages, their JSON form and the gRPC services from the `.proto` files.

mod json;
mod services;

use std::fs;
use std::path::PathBuf;

use prost::Message as _;

const FILES: &[&str] = &[
    "v1/ecs.proto",
    "v1/extensions.proto",
    "v1/project.proto",
    "v1/release.proto",
    "v1/daemon.proto",
    "v1/placement.proto",
    "v1/deployment_configuration.proto",
    "v1/service_deployment.proto",
    "v1/elb.proto",
    "v1/acm.proto",
    "v1/dns.proto",
    "v1/secretsmanager.proto",
    "v1/ssm.proto",
    "v1/iam.proto",
    "v1/actions.proto",
    "v1/scaling.proto",
    "v1/terraform.proto",
    "v1/network.proto",
    "v1/console.proto",
    "v1/agent.proto",
    "v1/network_view.proto",
    "v1/lb.proto",
    "v1/raft.proto",
    "v1/logs.proto",
    "v1/notify.proto",
    "v1/metrics.proto",
    "v1/metric_copies.proto",
    "v1/blob_copies.proto",
    "v1/images.proto",
    "v1/registry.proto",
    "v1/join.proto",
    "v1/stream.proto",
    "v1/authority.proto",
    "v1/operators.proto",
    "v1/backup.proto",
    "v1/hosts.proto",
    "v1/settings.proto",
    "v1/maintenance.proto",
    "v1/volumes.proto",
    "v1/volume_jobs.proto",
];

/// Messages that contain a secret. `src/secret.rs` implements a redacting `Debug` for them.
const SECRET: [&str; 31] = [
    "roadstead.console.v1.PlannedCall",
    "roadstead.agent.v1.VolumeJobSpec",
    "roadstead.agent.v1.RepositoryAccess",
    "roadstead.agent.v1.BucketAccess",
    "roadstead.agent.v1.TransferRequest",
    "roadstead.console.v1.SnapshotRepository",
    "roadstead.console.v1.PutChannelRequest",
    "roadstead.console.v1.PutChannelResponse",
    "roadstead.console.v1.PutLogDestinationRequest",
    "roadstead.agent.v1.ForwardingTarget",
    "roadstead.elb.v1.AuthenticateOidcActionConfig",
    "roadstead.lb.v1.Login",
    "roadstead.console.v1.PutOperatorResponse",
    "roadstead.console.v1.PutLoginProviderRequest",
    "roadstead.console.v1.PutBackupScheduleRequest",
    "roadstead.console.v1.BackupPart",
    "roadstead.acm.v1.ImportCertificateRequest",
    "roadstead.secretsmanager.v1.CreateSecretRequest",
    "roadstead.secretsmanager.v1.PutSecretValueRequest",
    "roadstead.secretsmanager.v1.GetSecretValueResponse",
    "roadstead.ssm.v1.PutParameterRequest",
    "roadstead.ssm.v1.Parameter",
    "roadstead.console.v1.PutEnvironmentFileRequest",
    "roadstead.console.v1.RegistryLogin",
    "roadstead.console.v1.CreateConsoleLinkResponse",
    "roadstead.iam.v1.AccessKey",
    "roadstead.agent.v1.ContainerSecrets",
    "roadstead.agent.v1.RegistryCredentials",
    "roadstead.lb.v1.Certificate",
    "roadstead.raft.v1.KeepSealingKeyRequest",
    "roadstead.raft.v1.GetSealingKeyResponse",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=v1");
    let mut config = prost_build::Config::new();
    config
        // protoc needs it before version 3.15.
        .protoc_arg("--experimental_allow_proto3_optional")
        // Formatting takes longer than generating.
        .format(false)
        .btree_map(["."])
        .skip_debug(SECRET)
        .service_generator(Box::new(services::Services));
    let files = config.load_fds(FILES, &["."])?;
    json::derive(&mut config, &files);

    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    fs::write(out.join("requests.rs"), json::requests(&files))?;
    fs::write(out.join("descriptors.bin"), files.encode_to_vec())?;
    config.compile_fds(files)?;
    Ok(())
}
