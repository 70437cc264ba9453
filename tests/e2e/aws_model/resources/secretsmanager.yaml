actions:
  RestoreSecret UpdateSecretVersionStage: they change only a status
resources:
  - create: CreateSecret
    key: "{SecretId: ARN, ForceDeleteWithoutRecovery: `true`}"
    read: {DescribeSecret: "@", GetSecretValue: "@", GetResourcePolicy: "@"}
    patch: [UpdateSecret, PutSecretValue, PutResourcePolicy]
    toggles: {DeleteResourcePolicy: {ResourcePolicy: null}}
    delete: DeleteSecret
    examples:
      - {Name: text, KmsKeyId: !pair [$key, $key2], ResourcePolicy: !pair [$grant, $grant2]}
      - {Name: binary, SecretBinary: !pair [one, two]}
    not_sent: {BlockPublicPolicy: it validates one request, VersionStages: the next entry sends it}
  - create: PutSecretValue
    key: "{SecretId: SecretId, VersionId: VersionId}"
    read: {GetSecretValue: "@"}
    examples: [{SecretId: $secret2, VersionStages: [AWSPENDING]}]
    not_sent: {SecretBinary: the previous entry sends it}
conditional_responses:
  DescribeSecretResponse: DeletedDate
