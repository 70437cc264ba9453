//! Unsupported ECS fields, each with an alternative or a reason.
//!
//! Remove a field from this table when it is implemented.

/// Space-separated message names, and their unsupported fields with explanations.
type Message = (&'static str, &'static [(&'static str, &'static str)]);

const NOT_YET: &str = "not supported yet";

const MESSAGES: &[Message] = &[
    (
        "ServiceConnectService",
        &[(
            "tls",
            "not supported; `ctl network update --mode wireguard` encrypts between hosts",
        )],
    ),
    (
        "ExecuteCommandConfiguration ExecuteCommandLogConfiguration",
        &[
            (
                "kmsKeyId",
                "not supported; sessions are encrypted with TLS only",
            ),
            (
                "cloudWatchEncryptionEnabled",
                "not supported; sessions are not recorded",
            ),
            (
                "s3EncryptionEnabled",
                "not supported; sessions are not recorded",
            ),
        ],
    ),
    (
        "RegisterTaskDefinitionRequest",
        &[
            (
                "proxyConfiguration",
                "not supported: App Mesh is a service of AWS",
            ),
            (
                "inferenceAccelerators",
                "not supported: Elastic Inference is a service of AWS",
            ),
            ("enableFaultInjection", NOT_YET),
            (
                "trustedExecutionConfiguration",
                "not supported: enclaves are an AWS feature",
            ),
        ],
    ),
    (
        "ContainerDefinition",
        &[(
            "credentialSpecs",
            "not supported: Active Directory's accounts are for Windows",
        )],
    ),
    (
        "PortMapping",
        &[("containerPortRange", "not supported yet; name each port")],
    ),
    (
        "Volume",
        &[
            (
                "fsxWindowsFileServerVolumeConfiguration",
                "Amazon FSx is not supported",
            ),
            ("s3filesVolumeConfiguration", "Amazon S3 is not supported"),
        ],
    ),
    (
        "CreateServiceRequest UpdateServiceRequest",
        &[(
            "vpcLatticeConfigurations",
            "VPC Lattice is a service of AWS",
        )],
    ),
    (
        "CreateServiceRequest",
        &[
            ("services", "there are several; a request is for one"),
            ("monitoring", NOT_YET),
        ],
    ),
    (
        "PutScalingPolicyRequest",
        &[(
            "PredictiveScalingPolicyConfiguration",
            "not supported yet; remove the whole policy, or use target tracking",
        )],
    ),
    (
        "RunTaskRequest",
        &[(
            "referenceId",
            "not supported yet; startedBy marks tasks too",
        )],
    ),
    (
        "TaskOverride",
        &[(
            "inferenceAcceleratorOverrides",
            "not supported: Elastic Inference is a service of AWS",
        )],
    ),
    (
        "ManagedEbsVolume",
        &[(
            "snapshotId",
            "EBS snapshots are not supported; load the data into a shared volume with `ctl volume restore`",
        )],
    ),
];

/// Returns the explanation for an unsupported field, or `None` if it is supported or unknown to ECS.
pub(crate) fn why(message: &str, member: &str) -> Option<&'static str> {
    let own = |(names, _): &&Message| names.split(' ').any(|name| name == message);
    let mut members = MESSAGES
        .iter()
        .filter(own)
        .flat_map(|(_, members)| *members);
    let found = members.find(|(name, _)| name.eq_ignore_ascii_case(member));
    found.map(|(_, why)| *why)
}

pub(crate) fn message(service: &str) -> String {
    let variable = match service {
        "states" => "SFN".to_owned(),
        other => other.to_ascii_uppercase().replace(['-', ' '], "_"),
    };
    format!(
        "Roadstead does not serve {service}. Send these requests to AWS: use a second Terraform provider, or set \
         AWS_ENDPOINT_URL_{variable} and AWS's credentials. A task needs a task role in AWS instead. See docs/guides/terraform.md."
    )
}
