//! `Debug` for messages that contain private keys or secrets. Only identifying fields are printed, to keep secrets out
//! of logs.

use std::fmt;

macro_rules! shows_only {
    ($($message:ty { $($field:ident),* })+) => {$(
        impl fmt::Debug for $message {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                let name = stringify!($message).rsplit(':').next().unwrap_or_default();
                formatter
                    .debug_struct(name.trim())
                    $(.field(stringify!($field), &self.$field))*
                    .finish_non_exhaustive()
            }
        }
    )+};
}

shows_only! {
    crate::acm::ImportCertificateRequest { certificate_arn }
    crate::agent::VolumeJobSpec { id }
    crate::agent::RepositoryAccess { directory }
    crate::agent::BucketAccess { url }
    crate::agent::TransferRequest { job }
    crate::console::SnapshotRepository { path }
    crate::secretsmanager::CreateSecretRequest { name }
    crate::secretsmanager::PutSecretValueRequest { secret_id, client_request_token }
    crate::secretsmanager::GetSecretValueResponse { arn, version_id }
    crate::ssm::PutParameterRequest { name }
    crate::ssm::Parameter { name, version }
    crate::console::PutEnvironmentFileRequest { arn }
    crate::console::RegistryLogin { address }
    crate::console::CreateConsoleLinkResponse { expires_at }
    crate::console::PutOperatorResponse { operator }
    crate::console::PutLoginProviderRequest { issuer }
    crate::console::PutBackupScheduleRequest { destination }
    crate::console::PlannedCall { action }
    crate::console::BackupPart { name }
    crate::console::PutChannelRequest { name }
    crate::console::PutChannelResponse { channel }
    crate::console::PutLogDestinationRequest { name }
    crate::agent::ForwardingTarget { name }
    crate::iam::AccessKey { access_key_id, user_name }
    crate::agent::ContainerSecrets { container }
    crate::agent::RegistryCredentials {}
    crate::lb::Certificate { certificate_arn }
    crate::lb::Login { issuer, client_id }
    crate::elb::AuthenticateOidcActionConfig { issuer, client_id }
    crate::raft::KeepSealingKeyRequest {}
    crate::raft::GetSealingKeyResponse {}
}
