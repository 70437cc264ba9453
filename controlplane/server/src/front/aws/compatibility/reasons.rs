//! Why something of AWS's API is not here, or has no effect.

/// Of operations for which no better reason is known.
pub(super) const ELSEWHERE: &str = ", as Amazon ECS does without it";

/// Operations that are not served, by service and pattern; the first that fits counts.
pub(super) const ABSENT: [(&str, &[&str], &str); 20] = [
    (
        "ecs",
        &["*ExpressGateway*"],
        ", as it is a service of AWS's own",
    ),
    (
        "ecs",
        &["*TaskSet*"],
        ", as deployments are the control plane's own",
    ),
    (
        "ecs",
        &[
            "Submit*",
            "DiscoverPollEndpoint",
            "RegisterContainerInstance",
            "UpdateContainerAgent",
        ],
        ", as agents have a session of their own",
    ),
    ("ecs", &["*"], " yet"),
    ("sts", &["*"], ", as it belongs to other identities"),
    ("iam", &["*Group*"], ", as there are no groups"),
    (
        "iam",
        &["*InstanceProfile*"],
        ", as hosts have certificates",
    ),
    (
        "iam",
        &[
            "*SAML*",
            "*MFA*",
            "*LoginProfile*",
            "*SSHPublicKey*",
            "*SigningCertificate*",
            "*ServerCertificate*",
        ],
        ", as people sign in by `ctl`",
    ),
    (
        "logs",
        &["PutLogEvents", "CreateLogStream", "DeleteLogStream"],
        ", as agents bring the logs",
    ),
    ("secretsmanager", &["*"], " yet"),
    ("ssm", &["*"], " yet"),
    (
        "acm",
        &["ResendValidationEmail"],
        ", as load balancers prove names by ACME",
    ),
    (
        "elasticloadbalancing",
        &["*TrustStore*"],
        ", as a listener has its clients' authority itself",
    ),
    (
        "elasticloadbalancing",
        &["RegisterTargets", "DeregisterTargets"],
        ", as the tasks of services are the targets",
    ),
    ("elasticloadbalancing", &["*"], " yet"),
    ("ec2", &["*"], ", as there is one network"),
    (
        "ecr",
        &["*Scan*", "*Lifecycle*", "*Template*", "*CacheRule"],
        " yet",
    ),
    ("application-autoscaling", &["*"], " yet"),
    ("monitoring", &["*"], " yet"),
    ("servicediscovery", &["*"], " yet"),
];

/// Members that no request takes, wherever they stand.
pub(super) const NO_MEMBER: [(&str, &str); 14] = [
    ("DryRun", "a request is carried out or refused"),
    ("NextToken", "lists come whole"),
    (
        "KmsKeyId",
        "secrets are sealed with the control plane's key",
    ),
    (
        "kmsKeyId",
        "secrets are sealed with the control plane's key",
    ),
    (
        "PermissionsBoundary",
        "policies of a role or a user say all",
    ),
    ("SourceIdentity", "the session's name says who it is"),
    ("SerialNumber", "there are no devices for a second factor"),
    ("TokenCode", "there are no devices for a second factor"),
    ("AddReplicaRegions", "there is one region"),
    ("SubnetMappings", "`Subnets` has them"),
    ("TrustStoreArn", "`clientAuthority` has the authority"),
    ("IpamPools", "addresses are those of the hosts"),
    ("CustomerOwnedIpv4Pool", "addresses are those of the hosts"),
    ("SourceSecurityGroupOwnerId", "there is one account"),
];

/// What is taken and kept, and decides nothing: service, patterns of operations, members, and why.
pub(super) const INERT: [(&str, &[&str], &[&str], &str); 19] = [
    (
        "ecs",
        &["CreateService", "UpdateService"],
        &["logConfiguration", "timeout", "ingressPortOverride"],
        "Service Connect has no proxy",
    ),
    (
        "servicediscovery",
        &["CreateService"],
        &["TTL", "RoutingPolicy", "HealthCheckCustomConfig"],
        "an answer has all healthy tasks, for one second",
    ),
    (
        "ecs",
        &["CreateService", "UpdateService", "RunTask", "StartTask"],
        &["platformVersion", "subnets", "assignPublicIp"],
        "one network leads to all tasks",
    ),
    (
        "ecs",
        &[
            "CreateService",
            "RunTask",
            "StartTask",
            "CreateDaemon",
            "UpdateDaemon",
        ],
        &["enableExecuteCommand"],
        "every container can be reached",
    ),
    (
        "ecs",
        &["*CapacityProvider"],
        &["autoScalingGroupProvider"],
        "hosts come and go by themselves",
    ),
    (
        "ecs",
        &["CreateCluster", "UpdateCluster"],
        &["settings"],
        "metrics are always kept",
    ),
    (
        "monitoring",
        &["GetMetricData"],
        &["MaxDatapoints"],
        "points come whole",
    ),
    (
        "monitoring",
        &["PutMetricData"],
        &["StorageResolution"],
        "every metric has steps of 10 s",
    ),
    (
        "elasticloadbalancing",
        &["CreateLoadBalancer", "SetSubnets", "SetIpAddressType"],
        &["Subnets", "IpAddressType"],
        "every host that balances load serves every listener",
    ),
    (
        "elasticloadbalancing",
        &["ModifyLoadBalancerAttributes"],
        &["Attributes"],
        "but for `deletion_protection.enabled`",
    ),
    (
        "elasticloadbalancing",
        &["CreateTargetGroup"],
        &["Port", "VpcId", "TargetType", "IpAddressType"],
        "tasks have their own ports",
    ),
    (
        "elasticloadbalancing",
        &["CreateListener", "ModifyListener"],
        &["SslPolicy"],
        "listeners speak TLS 1.2 and 1.3",
    ),
    (
        "ec2",
        &["AuthorizeSecurityGroup*"],
        &["Ipv6Ranges", "PrefixListIds"],
        "tasks have IPv4 alone, and there are no prefix lists",
    ),
    (
        "ecr",
        &["CreateRepository"],
        &["encryptionConfiguration"],
        "encrypt the disks or the bucket",
    ),
    (
        "ecr",
        &["BatchGetImage"],
        &["acceptedMediaTypes"],
        "a manifest is given as it was pushed",
    ),
    (
        "application-autoscaling",
        &["PutScalingPolicy"],
        &["MetricAggregationType"],
        "the newest datapoint chooses the step",
    ),
    (
        "application-autoscaling",
        &["DescribeScalingActivities"],
        &["IncludeNotScaledActivities"],
        "only changes are kept",
    ),
    (
        "monitoring",
        &["PutMetricAlarm"],
        &["Unit", "EvaluateLowSampleCountPercentile"],
        "every datapoint counts",
    ),
    (
        "ssm",
        &["PutParameter"],
        &["Tier", "DataType"],
        "all parameters are alike",
    ),
];
