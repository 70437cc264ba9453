//! Why something of AWS's API is not here, or has no effect.

/// Of operations for which no better reason is known.
pub(super) const ELSEWHERE: &str = " (not needed for Amazon ECS)";

/// Operations that are not served, by service and pattern; the first that fits counts.
pub(super) const ABSENT: [(&str, &[&str], &str); 23] = [
    (
        "ecs",
        &["*ExpressGateway*"],
        " (Express Mode is specific to AWS)",
    ),
    (
        "ecs",
        &["*TaskSet*"],
        " (the control plane manages all deployments)",
    ),
    (
        "ecs",
        &[
            "Submit*",
            "DiscoverPollEndpoint",
            "RegisterContainerInstance",
            "UpdateContainerAgent",
        ],
        " (agents use their own protocol)",
    ),
    ("ecs", &["*"], " yet"),
    (
        "sts",
        &["*"],
        " (these apply to identity types that Roadstead does not have)",
    ),
    ("iam", &["*Group*"], " (there are no IAM groups)"),
    (
        "iam",
        &["*InstanceProfile*"],
        " (hosts authenticate with certificates)",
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
        " (users sign in with `ctl`)",
    ),
    ("kms", &["*"], " (keys only encrypt secrets and parameters)"),
    ("wafv2", &["*"], " yet"),
    ("secretsmanager", &["*"], " yet"),
    ("ssm", &["*"], " yet"),
    (
        "acm",
        &["ResendValidationEmail"],
        " (load balancers validate domain names with ACME)",
    ),
    (
        "elasticloadbalancing",
        &["*TrustStore*"],
        " (the client CA certificate is set on the listener)",
    ),
    ("route53", &["*"], " yet"),
    ("codedeploy", &["*"], " yet"),
    ("autoscaling", &["*"], " (groups launch no instances)"),
    ("elasticloadbalancing", &["*"], " yet"),
    ("ec2", &["*"], " yet"),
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
pub(super) const NO_MEMBER: [(&str, &str); 11] = [
    ("DryRun", "dry runs are not supported"),
    ("NextToken", "results are not paginated"),
    ("SourceIdentity", "the session name identifies the caller"),
    ("SerialNumber", "MFA devices are not supported"),
    ("TokenCode", "MFA devices are not supported"),
    ("AddReplicaRegions", "a control plane has only one region"),
    ("SubnetMappings", "use `Subnets` instead"),
    ("TrustStoreArn", "use `clientAuthority` instead"),
    ("IpamPools", "load balancers use their hosts' addresses"),
    (
        "CustomerOwnedIpv4Pool",
        "load balancers use their hosts' addresses",
    ),
    (
        "SourceSecurityGroupOwnerId",
        "a control plane has only one account",
    ),
];

/// What is taken and kept, and decides nothing: service, patterns of operations, members, and why.
pub(super) const INERT: [(&str, &[&str], &[&str], &str); 40] = [
    (
        "logs",
        &["PutResourcePolicy"],
        &["policyDocument"],
        "it grants nothing, and denials are rejected",
    ),
    (
        "events",
        &["PutRule", "PutTargets"],
        &["RoleArn", "RetryPolicy"],
        "the caller's permissions are checked instead, and retries are fixed",
    ),
    (
        "scheduler",
        &["CreateSchedule", "UpdateSchedule"],
        &["Target.RoleArn", "Target.RetryPolicy"],
        "the caller's permissions are checked instead, and retries are fixed",
    ),
    (
        "sns",
        &["CreateTopic", "SetTopicAttributes"],
        &[
            "DeliveryPolicy",
            "DisplayName",
            "SignatureVersion",
            "TracingConfig",
            "*Feedback*",
        ],
        "retries are fixed, and messages are neither signed nor logged",
    ),
    ("ec2", &["CreateFlowLogs"], &["*"], "no traffic is recorded"),
    (
        "wafv2",
        &["CreateWebACL", "UpdateWebACL"],
        &["VisibilityConfig"],
        "there are no metrics for single rules, and no sampled requests",
    ),
    (
        "kms",
        &["CreateKey", "PutKeyPolicy"],
        &["BypassPolicyLockoutSafetyCheck"],
        "an operator's own access key can always repair a policy",
    ),
    (
        "codedeploy",
        &["CreateDeploymentGroup", "UpdateDeploymentGroup"],
        &["triggerConfigurations"],
        "no SNS messages are sent",
    ),
    (
        "codedeploy",
        &["CreateDeploymentGroup", "UpdateDeploymentGroup"],
        &["serviceRoleArn"],
        "the caller needs `ecs:UpdateService` instead",
    ),
    (
        "codedeploy",
        &["CreateDeployment"],
        &["description"],
        "it is not stored",
    ),
    (
        "ec2",
        &[
            "CreateRoute*",
            "ReplaceRoute*",
            "Create*Gateway",
            "ModifyVpcEndpoint",
            "CreateVpcEndpoint",
        ],
        &["*"],
        "tasks use their host's routes",
    ),
    (
        "ec2",
        &["AllocateAddress"],
        &["*"],
        "the address is a placeholder",
    ),
    (
        "ec2",
        &["ModifyVpcAttribute", "ModifySubnetAttribute"],
        &["*"],
        "every task has a private IPv4 address and a DNS resolver",
    ),
    (
        "ec2",
        &["CreateVpc", "AssociateVpcCidrBlock"],
        &["AmazonProvidedIpv6CidrBlock"],
        "tasks use only IPv4",
    ),
    (
        "ec2",
        &["CreateLaunchTemplate*", "ImportKeyPair"],
        &["*"],
        "no instances are launched",
    ),
    (
        "autoscaling",
        &["Create*", "Update*", "Enable*"],
        &["*"],
        "no instances are launched",
    ),
    (
        "iam",
        &["CreateInstanceProfile"],
        &["*"],
        "hosts authenticate with certificates",
    ),
    (
        "monitoring",
        &["PutDashboard"],
        &["DashboardBody"],
        "dashboards are not displayed",
    ),
    (
        "route53",
        &["ChangeResourceRecordSets"],
        &["EvaluateTargetHealth"],
        "an alias resolves even if its target is unhealthy",
    ),
    (
        "acm",
        &["RequestCertificate"],
        &["KeyAlgorithm"],
        "keys are always ECDSA P-256",
    ),
    (
        "ecs",
        &["CreateCluster", "UpdateCluster"],
        &["configuration"],
        "the output of ECS Exec is not recorded",
    ),
    (
        "ecs",
        &["CreateService"],
        &["role"],
        "targets are registered without a role",
    ),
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
        "DNS responses contain all healthy tasks and have a TTL of one second",
    ),
    (
        "ecs",
        &["CreateService", "UpdateService", "RunTask", "StartTask"],
        &["platformVersion", "assignPublicIp"],
        "tasks run on your hosts, with private addresses",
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
        "ECS Exec is always enabled",
    ),
    (
        "ecs",
        &["*CapacityProvider"],
        &["autoScalingGroupProvider"],
        "only managedScaling and managedTerminationProtection apply, and only to a provider that has a driver in the servers' settings",
    ),
    (
        "ecs",
        &["CreateCluster", "UpdateCluster"],
        &["settings"],
        "metrics are always collected",
    ),
    (
        "monitoring",
        &["PutMetricData"],
        &["StorageResolution"],
        "all metrics have a resolution of 10 seconds",
    ),
    (
        "elasticloadbalancing",
        &["CreateLoadBalancer", "SetIpAddressType"],
        &["IpAddressType"],
        "every load balancer host serves every listener",
    ),
    (
        "elasticloadbalancing",
        &["ModifyLoadBalancerAttributes"],
        &["Attributes"],
        "only `deletion_protection.enabled` and `idle_timeout.timeout_seconds` have an effect",
    ),
    (
        "elasticloadbalancing",
        &["CreateTargetGroup"],
        &["Port", "VpcId", "TargetType", "IpAddressType"],
        "each target uses its task's address and port",
    ),
    (
        "elasticloadbalancing",
        &["CreateListener", "ModifyListener"],
        &["SslPolicy"],
        "listeners always use TLS 1.2 and 1.3",
    ),
    (
        "ec2",
        &["AuthorizeSecurityGroup*"],
        &["Ipv6Ranges", "PrefixListIds"],
        "tasks use only IPv4, and prefix lists are empty",
    ),
    (
        "ecr",
        &["CreateRepository"],
        &["encryptionConfiguration"],
        "encrypt the disks or the bucket instead",
    ),
    (
        "ecr",
        &["BatchGetImage"],
        &["acceptedMediaTypes"],
        "manifests are returned in the format in which they were pushed",
    ),
    (
        "application-autoscaling",
        &["PutScalingPolicy"],
        &["MetricAggregationType"],
        "the newest datapoint determines the step",
    ),
    (
        "application-autoscaling",
        &["DescribeScalingActivities"],
        &["IncludeNotScaledActivities"],
        "only activities that changed the desired count are recorded",
    ),
    (
        "monitoring",
        &["PutMetricAlarm"],
        &["Unit", "EvaluateLowSampleCountPercentile"],
        "every datapoint is evaluated",
    ),
    (
        "ssm",
        &["PutParameter"],
        &["Tier", "DataType"],
        "all tiers and data types behave the same",
    ),
];
