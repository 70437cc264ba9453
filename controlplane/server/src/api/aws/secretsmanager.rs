//! Maps the AWS Secrets Manager operations served over gRPC to their handlers.

pub(in crate::api) mod policy;
pub(in crate::api) mod secret;
pub(in crate::api) mod settings;

use crate::api::operations;

operations! {
    [aws(SecretsManager), grpc(secretsmanager::secrets_manager_rpc)] {
        CreateSecret: secret::create, write(Owner(Operator)).on(&[on::secret]).also(needs::kms::to_write_secret);
        PutSecretValue: secret::put_value, write(Owner(Operator)).on(&[on::secret]).also(needs::kms::to_write_secret);
        GetSecretValue: secret::get_value, read_secret(Owner(Operator)).on(&[on::secret]).also(needs::kms::to_read_secret);
        DescribeSecret: secret::describe, read(Owner(Viewer)).on(&[on::secret]);
        ListSecrets: secret::list, read(Global(Viewer));
        DeleteSecret: secret::delete, write(Owner(Operator)).on(&[on::secret]);
        RestoreSecret: secret::restore, write(Owner(Operator)).on(&[on::secret]);
        UpdateSecretVersionStage: secret::update_version_stage, write(Owner(Operator)).on(&[on::secret]);
    }
}
