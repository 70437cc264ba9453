//! AWS managed policies and their permissions in Roadstead. They are built in rather than stored in the state.

use serde_json::json;

/// The ARN prefix of AWS managed policies.
pub(crate) const PREFIX: &str = "arn:aws:iam::aws:policy/";

/// The condition key for `WithDecryption`. Only SSM's own operations set it.
pub(crate) const DECRYPTS_KEY: &str = "roadstead:WithDecryption";

/// Read access to all supported services, excluding secrets.
const READS: [&str; 48] = [
    "acm:Describe*",
    "acm:List*",
    "application-autoscaling:Describe*",
    "application-autoscaling:List*",
    "autoscaling:Describe*",
    "cloudwatch:Describe*",
    "cloudwatch:Get*",
    "cloudwatch:List*",
    "codedeploy:Get*",
    "codedeploy:List*",
    "ec2:Describe*",
    "ecr:Describe*",
    "ecr:GetLifecyclePolicy",
    "ecr:GetRepositoryPolicy",
    "ecr:List*",
    "ecs:Describe*",
    "ecs:Get*",
    "ecs:List*",
    "elasticfilesystem:Describe*",
    "elasticfilesystem:List*",
    "elasticloadbalancing:Describe*",
    "iam:Get*",
    "iam:List*",
    "kms:Describe*",
    "kms:Get*",
    "kms:List*",
    "logs:Describe*",
    "logs:Filter*",
    "logs:Get*",
    "logs:List*",
    "logs:StartQuery",
    "logs:StopQuery",
    "logs:TestMetricFilter",
    "events:Describe*",
    "events:List*",
    "events:TestEventPattern",
    "scheduler:Get*",
    "scheduler:List*",
    "sns:Get*",
    "sns:List*",
    "route53:Get*",
    "route53:List*",
    "secretsmanager:Describe*",
    "secretsmanager:List*",
    "ssm:Describe*",
    "ssm:List*",
    "wafv2:Get*",
    "wafv2:List*",
];
const READ_STACKS: [&str; 4] = [
    "cloudformation:Describe*",
    "cloudformation:Get*",
    "cloudformation:List*",
    "cloudformation:ValidateTemplate",
];
const PULL: [&str; 4] = [
    "ecr:GetAuthorizationToken",
    "ecr:BatchCheckLayerAvailability",
    "ecr:GetDownloadUrlForLayer",
    "ecr:BatchGetImage",
];
const READ_LOGS: [&str; 7] = [
    "logs:Describe*",
    "logs:Get*",
    "logs:List*",
    "logs:Filter*",
    "logs:StartQuery",
    "logs:StopQuery",
    "logs:TestMetricFilter",
];
const WRITE_LOGS: [&str; 2] = ["logs:CreateLogStream", "logs:PutLogEvents"];
const ECS: [&str; 8] = [
    "application-autoscaling:*",
    "cloudwatch:*",
    "ec2:Describe*",
    "ecs:*",
    "elasticloadbalancing:*",
    "iam:ListRoles",
    "iam:PassRole",
    "logs:*",
];

/// Full access, except to identities and the hosts themselves.
const POWER: [&str; 23] = [
    "cloudformation:*",
    "s3:*",
    "elasticfilesystem:*",
    "sns:*",
    "events:*",
    "scheduler:*",
    "autoscaling:*",
    "codedeploy:*",
    "kms:*",
    "route53:*",
    "wafv2:*",
    "acm:*",
    "application-autoscaling:*",
    "cloudwatch:*",
    "ec2:*",
    "ecr:*",
    "ecs:*",
    "elasticloadbalancing:*",
    "iam:ListRoles",
    "iam:*ServiceLinkedRole*",
    "logs:*",
    "secretsmanager:*",
    "ssm:*",
];

/// The policies used by ECS tasks, hosts and pipelines, with their allowed actions.
const AWS: [(&str, &[&[&str]]); 51] = [
    (
        "service-role/AmazonECSTaskExecutionRolePolicy",
        &[&PULL, &WRITE_LOGS],
    ),
    (
        "service-role/AmazonEC2ContainerServiceforEC2Role",
        &[&PULL, &WRITE_LOGS],
    ),
    (
        "service-role/AmazonEC2ContainerServiceRole",
        &[&["elasticloadbalancing:*", "ec2:Describe*"]],
    ),
    (
        "service-role/AmazonEC2ContainerServiceAutoscaleRole",
        &[&["ecs:DescribeServices", "ecs:UpdateService", "cloudwatch:*"]],
    ),
    (
        "service-role/AmazonEC2ContainerServiceEventsRole",
        &[&["ecs:RunTask", "iam:PassRole"]],
    ),
    (
        "service-role/AmazonECSInfrastructureRolePolicyForVolumes",
        &[&["ec2:*"]],
    ),
    (
        "service-role/AmazonECSInfrastructureRoleforExpressGatewayServices",
        &[&[
            "acm:DeleteCertificate",
            "acm:DescribeCertificate",
            "acm:RequestCertificate",
            "application-autoscaling:*",
            "elasticloadbalancing:*",
        ]],
    ),
    ("AmazonECS_FullAccess", &[&ECS]),
    ("AmazonEC2ContainerRegistryFullAccess", &[&["ecr:*"]]),
    (
        "AmazonEC2ContainerRegistryPowerUser",
        &[
            &PULL,
            &[
                "ecr:Describe*",
                "ecr:Get*",
                "ecr:List*",
                "ecr:PutImage",
                "ecr:*Upload*",
            ],
        ],
    ),
    (
        "AmazonEC2ContainerRegistryReadOnly",
        &[&PULL, &["ecr:Describe*", "ecr:Get*", "ecr:List*"]],
    ),
    (
        "AmazonEC2ContainerRegistryPullOnly",
        &[&PULL, &["ecr:BatchImportUpstreamImage"]],
    ),
    (
        "AmazonSSMManagedInstanceCore",
        &[&["ssm:GetParameter", "ssm:GetParameters"]],
    ),
    (
        "AmazonSSMReadOnlyAccess",
        &[&["ssm:Describe*", "ssm:Get*", "ssm:List*"]],
    ),
    ("AmazonS3ReadOnlyAccess", &[&["s3:Get*", "s3:List*"]]),
    ("AmazonS3FullAccess", &[&["s3:*"]]),
    ("CloudWatchLogsFullAccess", &[&["logs:*"]]),
    (
        "CloudWatchAgentServerPolicy",
        &[&["cloudwatch:PutMetricData", "logs:*"]],
    ),
    ("SecretsManagerReadWrite", &[&["secretsmanager:*"]]),
    ("ReadOnlyAccess", &[&READS, &READ_STACKS]),
    ("AWSCloudFormationReadOnlyAccess", &[&READ_STACKS]),
    ("AWSCloudFormationFullAccess", &[&["cloudformation:*"]]),
    ("job-function/ViewOnlyAccess", &[&READS, &READ_STACKS]),
    ("PowerUserAccess", &[&POWER]),
    ("IAMFullAccess", &[&["iam:*"]]),
    ("IAMReadOnlyAccess", &[&["iam:Get*", "iam:List*"]]),
    ("AmazonSSMFullAccess", &[&["ssm:*"]]),
    (
        "ElasticLoadBalancingFullAccess",
        &[&["elasticloadbalancing:*", "ec2:Describe*"]],
    ),
    (
        "ElasticLoadBalancingReadOnly",
        &[&["elasticloadbalancing:Describe*", "ec2:Describe*"]],
    ),
    (
        "AmazonEC2FullAccess",
        &[&["ec2:*", "elasticloadbalancing:*", "cloudwatch:*"]],
    ),
    (
        "AmazonEC2ReadOnlyAccess",
        &[&["ec2:Describe*", "elasticloadbalancing:Describe*"]],
    ),
    ("CloudWatchLogsReadOnlyAccess", &[&READ_LOGS]),
    ("CloudWatchFullAccess", &[&["cloudwatch:*", "logs:*"]]),
    ("CloudWatchFullAccessV2", &[&["cloudwatch:*", "logs:*"]]),
    (
        "CloudWatchReadOnlyAccess",
        &[
            &[
                "cloudwatch:Describe*",
                "cloudwatch:Get*",
                "cloudwatch:List*",
            ],
            &READ_LOGS,
        ],
    ),
    ("AmazonRoute53FullAccess", &[&["route53:*"]]),
    (
        "AmazonRoute53ReadOnlyAccess",
        &[&["route53:Get*", "route53:List*"]],
    ),
    ("AmazonSNSFullAccess", &[&["sns:*"]]),
    (
        "AmazonEventBridgeFullAccess",
        &[&["events:*", "scheduler:*"]],
    ),
    ("AmazonEventBridgeSchedulerFullAccess", &[&["scheduler:*"]]),
    (
        "AmazonElasticFileSystemFullAccess",
        &[&["elasticfilesystem:*"]],
    ),
    (
        "AmazonElasticFileSystemReadOnlyAccess",
        &[&["elasticfilesystem:Describe*", "elasticfilesystem:List*"]],
    ),
    (
        "AmazonElasticFileSystemClientFullAccess",
        &[&["elasticfilesystem:Client*"]],
    ),
    (
        "AmazonElasticFileSystemClientReadWriteAccess",
        &[&[
            "elasticfilesystem:ClientMount",
            "elasticfilesystem:ClientWrite",
        ]],
    ),
    (
        "AmazonElasticFileSystemClientReadOnlyAccess",
        &[&["elasticfilesystem:ClientMount"]],
    ),
    ("AutoScalingFullAccess", &[&["autoscaling:*"]]),
    ("AWSCodeDeployFullAccess", &[&["codedeploy:*"]]),
    (
        "AWSCodeDeployDeployerAccess",
        &[&[
            "codedeploy:CreateDeployment",
            "codedeploy:Get*",
            "codedeploy:List*",
        ]],
    ),
    ("AWSCertificateManagerFullAccess", &[&["acm:*"]]),
    (
        "AWSCertificateManagerReadOnly",
        &[&["acm:Describe*", "acm:Get*", "acm:List*"]],
    ),
    ("AdministratorAccess", &[&["*"]]),
];

/// Returns the ARNs of the built-in policies.
pub(crate) fn arns() -> impl Iterator<Item = String> {
    AWS.iter().map(|(name, _)| format!("{PREFIX}{name}"))
}

/// Suggests a policy that has the same name under a different path.
pub(crate) fn meant(name: &str) -> Option<&'static str> {
    let short = |path: &str| path.rsplit('/').next().map(str::to_owned);
    let mut all = AWS.iter().map(|(known, _)| *known);
    all.find(|known| *known != name && short(known) == short(name))
}

/// Returns whether a policy of AWS exists to lock its holder out, such as `AWSDenyAll` and `AWSCompromisedKeyQuarantineV3`.
fn is_lock_out(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["deny", "quarantine", "root-task/"]
        .iter()
        .any(|word| name.contains(word))
}

/// Returns a policy's document. AWS has many more policies, for unsupported services, and those allow nothing here.
pub(crate) fn text(name: &str) -> Option<String> {
    let letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-/".contains(&byte);
    if name.is_empty() || name.len() > 512 || !name.bytes().all(letter) {
        return None;
    }
    let known = AWS.iter().find(|(known, _)| *known == name);
    let statements = known.map(
        |(_, actions)| json!({"Effect": "Allow", "Action": actions.concat(), "Resource": "*"}),
    );
    let mut statements: Vec<_> = statements.into_iter().collect();

    if is_lock_out(name) {
        statements.push(json!({"Effect": "Deny", "Action": "*", "Resource": "*"}));
    }

    // Without the condition, it would read every SecureString that has the default key.
    if name == "ReadOnlyAccess" {
        statements.push(json!({
            "Effect": "Allow",
            "Action": ["ssm:GetParameter", "ssm:GetParameters", "ssm:GetParametersByPath"],
            "Resource": "*",
            "Condition": {"Bool": {DECRYPTS_KEY: "false"}},
        }));
    }
    Some(json!({"Version": "2012-10-17", "Statement": statements}).to_string())
}
