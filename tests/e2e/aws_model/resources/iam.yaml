actions:
  DeleteLoginProfile: there are no login profiles
  DeletePolicyVersion: only the newest version is stored
resources:
  - create: CreateRole
    key: "{RoleName: RoleName}"
    read: {GetRole: "merge(Role, {PermissionsBoundary: Role.PermissionsBoundary.PermissionsBoundaryArn})"}
    patch: [UpdateRole, UpdateRoleDescription, UpdateAssumeRolePolicy, PutRolePermissionsBoundary]
    aliases: {PolicyDocument: AssumeRolePolicyDocument}
    toggles: {DeleteRolePermissionsBoundary: {PermissionsBoundary: null}}
    delete: DeleteRole
    examples:
      - {RoleName: example, Path: /a/, AssumeRolePolicyDocument: !pair [$trust, $trust2], MaxSessionDuration: !pair [4000, 5000], PermissionsBoundary: !pair [$policy, $policy2]}
  - create: CreateServiceLinkedRole
    key: "{RoleName: Role.RoleName, AWSServiceName: AWSServiceName}"
    read: {GetRole: Role}
    delete: DeleteServiceLinkedRole
    examples: [{AWSServiceName: ecs.amazonaws.com}]
  - create: CreateUser
    key: "{UserName: UserName}"
    read: {GetUser: "merge(User, {PermissionsBoundary: User.PermissionsBoundary.PermissionsBoundaryArn})"}
    patch: [UpdateUser, PutUserPermissionsBoundary]
    aliases: {NewPath: Path, NewUserName: UserName}
    toggles: {DeleteUserPermissionsBoundary: {PermissionsBoundary: null}}
    delete: DeleteUser
    examples: [{UserName: example, Path: !pair [/a/, /b/], PermissionsBoundary: !pair [$policy, $policy2]}]
  - create: CreateAccessKey
    key: "{UserName: UserName, AccessKeyId: AccessKey.AccessKeyId}"
    read: {ListAccessKeys: "AccessKeyMetadata[0]"}
    patch: [UpdateAccessKey]
    delete: DeleteAccessKey
    examples: [{UserName: $user, Status: !pair [Inactive, Active]}]
  - create: PutRolePolicy
    key: "{RoleName: RoleName, PolicyName: PolicyName}"
    read: {GetRolePolicy: "@"}
    put: [PutRolePolicy]
    delete: DeleteRolePolicy
    examples: [{RoleName: $role_name, PolicyName: example, PolicyDocument: !pair [$allow, $allow2]}]
  - create: PutUserPolicy
    key: "{UserName: UserName, PolicyName: PolicyName}"
    read: {GetUserPolicy: "@"}
    put: [PutUserPolicy]
    delete: DeleteUserPolicy
    examples: [{UserName: $user, PolicyName: example, PolicyDocument: !pair [$allow, $allow2]}]
  - create: AttachRolePolicy
    key: "{RoleName: RoleName}"
    read: {ListAttachedRolePolicies: "AttachedPolicies[0]"}
    delete: DetachRolePolicy
    examples: [{RoleName: $role_name, PolicyArn: $policy}]
  - create: AttachUserPolicy
    key: "{UserName: UserName}"
    read: {ListAttachedUserPolicies: "AttachedPolicies[0]"}
    delete: DetachUserPolicy
    examples: [{UserName: $user, PolicyArn: $policy}]
  - create: CreatePolicy
    key: "{PolicyArn: Policy.Arn, VersionId: 'v1'}"
    read: {GetPolicy: Policy, GetPolicyVersion: "{PolicyDocument: PolicyVersion.Document}"}
    delete: DeletePolicy
    examples: [{Path: /a/, PolicyDocument: $allow}]
  - create: CreatePolicyVersion
    key: "{PolicyArn: PolicyArn, VersionId: PolicyVersion.VersionId}"
    read: {GetPolicyVersion: "PolicyVersion.{PolicyDocument: Document, SetAsDefault: IsDefaultVersion}"}
    examples: [{PolicyArn: $policy2, PolicyDocument: $allow2}]
  - create: CreateOpenIDConnectProvider
    key: "{OpenIDConnectProviderArn: OpenIDConnectProviderArn}"
    read: {GetOpenIDConnectProvider: "merge(@, {Url: join('', ['https://', Url])})"}
    patch: [UpdateOpenIDConnectProviderThumbprint]
    delete: DeleteOpenIDConnectProvider
    examples: [{Url: "https://issuer.example", ThumbprintList: !pair [[aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa], [bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb]]}]
  - create: AddClientIDToOpenIDConnectProvider
    key: "{OpenIDConnectProviderArn: OpenIDConnectProviderArn}"
    read: {GetOpenIDConnectProvider: "{ClientID: ClientIDList[1]}"}
    delete: RemoveClientIDFromOpenIDConnectProvider
    examples: [{OpenIDConnectProviderArn: $issuer}]
  - create: CreateInstanceProfile
    key: "{InstanceProfileName: InstanceProfileName}"
    read: {GetInstanceProfile: InstanceProfile}
    delete: DeleteInstanceProfile
    examples: [{InstanceProfileName: example, Path: /a/}]
  - create: AddRoleToInstanceProfile
    key: "{InstanceProfileName: InstanceProfileName}"
    read: {GetInstanceProfile: "InstanceProfile.Roles[0]"}
    delete: RemoveRoleFromInstanceProfile
    examples: [{InstanceProfileName: $profile, RoleName: $role_name}]
