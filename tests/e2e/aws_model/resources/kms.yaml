resources:
  - create: CreateKey
    key: "{KeyId: KeyMetadata.KeyId, PolicyName: 'default'}"
    read: {DescribeKey: KeyMetadata, GetKeyPolicy: "@", GetKeyRotationStatus: "@"}
    patch: [UpdateKeyDescription, PutKeyPolicy, EnableKeyRotation]
    toggles:
      DisableKeyRotation: {KeyRotationEnabled: false}
      DisableKey: {KeyState: Disabled}
      EnableKey: {KeyState: Enabled}
      ScheduleKeyDeletion: {KeyState: PendingDeletion}
      CancelKeyDeletion: {KeyState: Disabled}
    examples: [{Policy: !pair [$grant, $grant2], KeyUsage: ENCRYPT_DECRYPT, KeySpec: SYMMETRIC_DEFAULT, CustomerMasterKeySpec: SYMMETRIC_DEFAULT, MultiRegion: false}]
  - create: CreateAlias
    key: "{AliasName: AliasName}"
    read: {ListAliases: "Aliases[?AliasName == 'alias/example'] | [0]"}
    patch: [UpdateAlias]
    delete: DeleteAlias
    examples: [{AliasName: alias/example, TargetKeyId: !pair [$key_id, $key_id2]}]
