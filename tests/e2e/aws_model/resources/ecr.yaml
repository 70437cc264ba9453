actions:
  PutImage BatchDeleteImage InitiateLayerUpload UploadLayerPart CompleteLayerUpload StartImageScan: the registry's tests push and scan images
resources:
  - create: CreateRepository
    key: "{repositoryName: repositoryName, repositoryNames: [repositoryName]}"
    read: {DescribeRepositories: "repositories[0]", GetLifecyclePolicy: "@", GetRepositoryPolicy: "@"}
    put: [PutImageScanningConfiguration, PutImageTagMutability, PutLifecyclePolicy, SetRepositoryPolicy]
    toggles: {DeleteLifecyclePolicy: {lifecyclePolicyText: null}, DeleteRepositoryPolicy: {policyText: null}}
    delete: DeleteRepository
    examples:
      - repositoryName: example
        imageTagMutability: !pair [IMMUTABLE_WITH_EXCLUSION, MUTABLE_WITH_EXCLUSION]
        encryptionConfiguration: {encryptionType: KMS, kmsKey: $key}
        policyText: !pair [$grant, $grant2]
        lifecyclePolicyText: !pair
          - '{"rules": [{"rulePriority": 1, "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 5}, "action": {"type": "expire"}}]}'
          - '{"rules": [{"rulePriority": 1, "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 6}, "action": {"type": "expire"}}]}'
  - create: CreatePullThroughCacheRule
    key: "{ecrRepositoryPrefix: ecrRepositoryPrefix}"
    read: {DescribePullThroughCacheRules: "pullThroughCacheRules[0]"}
    patch: [UpdatePullThroughCacheRule]
    delete: DeletePullThroughCacheRule
    examples: [{ecrRepositoryPrefix: example, upstreamRegistryUrl: registry.example, upstreamRegistry: quay, credentialArn: !pair [$secret, $secret2]}]
    not_read: {upstreamRegistry: the compatibility page lists it as ignored}
