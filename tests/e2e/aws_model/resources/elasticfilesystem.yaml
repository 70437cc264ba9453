resources:
  - create: CreateFileSystem
    key: "{FileSystemId: FileSystemId}"
    read:
      DescribeFileSystems: "FileSystems[0] | merge(@, FileSystemProtection)"
      DescribeLifecycleConfiguration: "@"
      DescribeBackupPolicy: "@"
      DescribeFileSystemPolicy: "@"
    patch: [UpdateFileSystem, UpdateFileSystemProtection, PutBackupPolicy, PutFileSystemPolicy]
    put: [PutLifecycleConfiguration]
    toggles: {DeleteFileSystemPolicy: {Policy: null}}
    delete: DeleteFileSystem
    examples:
      - CreationToken: provisioned
        KmsKeyId: $key
        ThroughputMode: provisioned
        AvailabilityZoneName: us-east-1a
        Backup: false
        BackupPolicy: {Status: DISABLED}
        ReplicationOverwriteProtection: !pair [DISABLED, ENABLED]
        Policy: !pair [$grant, $grant2]
      - {CreationToken: elastic, ThroughputMode: !pair [bursting, elastic]}
  - create: CreateAccessPoint
    key: "{AccessPointId: AccessPointId}"
    read: {DescribeAccessPoints: "AccessPoints[0]"}
    delete: DeleteAccessPoint
    examples: [{FileSystemId: $file_system, RootDirectory: {Path: /a, CreationInfo: {Permissions: "0750"}}}]
  - create: CreateMountTarget
    key: "{MountTargetId: MountTargetId}"
    read: {DescribeMountTargets: "MountTargets[0]", DescribeMountTargetSecurityGroups: "@"}
    patch: [ModifyMountTargetSecurityGroups]
    delete: DeleteMountTarget
    examples: [{FileSystemId: $file_system, SubnetId: $subnet, IpAddress: 10.20.1.9, SecurityGroups: !pair [[$group], [$group2]]}]
    not_read: {IpAddressType: EFS does not return it}
conditional_responses:
  AccessPointDescription: Name
  FileSystemDescription: Name
