resource "aws_iam_role" "host" {
  for_each = local.roles

  name = "${var.name}-${each.key}"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
}

resource "aws_iam_instance_profile" "host" {
  for_each = local.roles

  name = "${var.name}-${each.key}"
  role = aws_iam_role.host[each.key].name
}

# With SSM's default key, any role that may read all parameters could read the server token. Many execution roles may.
resource "aws_kms_key" "token" {
  description             = "Encrypts the server token of ${var.name}"
  deletion_window_in_days = 7
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect    = "Allow"
        Principal = { AWS = "arn:${local.partition}:iam::${local.account}:root" }
        Action = [
          "kms:CancelKeyDeletion", "kms:Describe*", "kms:Disable*", "kms:Enable*", "kms:Get*", "kms:List*", "kms:PutKeyPolicy",
          "kms:ScheduleKeyDeletion", "kms:TagResource", "kms:UntagResource", "kms:UpdateKeyDescription",
        ]
        Resource = "*"
      },
      {
        Effect    = "Allow"
        Principal = { AWS = aws_iam_role.host["server"].arn }
        Action    = ["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"]
        Resource  = "*"
      },
    ]
  })
}

locals {
  buckets = [for backup in var.backup[*] : "arn:${local.partition}:s3:::${backup.bucket}"]
  server_permissions = [
    {
      Action   = ["ssm:GetParameter", "ssm:PutParameter"]
      Resource = [aws_ssm_parameter.authority.arn]
    },
    {
      Action   = ["ssm:DeleteParameter", "ssm:GetParameter", "ssm:PutParameter"]
      Resource = ["arn:${local.partition}:ssm:${local.region}:${local.account}:parameter${local.parameters}/server-token"]
    },
    {
      # These actions cannot be limited to a resource.
      Action   = ["autoscaling:DescribeAutoScalingGroups", "autoscaling:DescribeAutoScalingInstances"]
      Resource = ["*"]
    },
    {
      Action = [
        "autoscaling:CompleteLifecycleAction",
        "autoscaling:SetDesiredCapacity",
        "autoscaling:SetInstanceProtection",
        "autoscaling:TerminateInstanceInAutoScalingGroup",
      ]
      Resource = ["arn:${local.partition}:autoscaling:${local.region}:${local.account}:autoScalingGroup:*:autoScalingGroupName/${local.group.name}"]
    },
    { Action = ["sts:AssumeRole"], Resource = var.task_role_arns },
    { Action = ["s3:ListBucket"], Resource = local.buckets },
    {
      Action   = ["s3:AbortMultipartUpload", "s3:DeleteObject", "s3:PutObject"]
      Resource = [for bucket in local.buckets : "${bucket}/roadstead/backups/*"]
    },
  ]
  agent_permissions = [
    { Action = ["ssm:GetParameter"], Resource = [aws_ssm_parameter.authority.arn] },
    { Action = ["ecr:GetAuthorizationToken"], Resource = length(var.ecr_repository_arns) > 0 ? ["*"] : [] },
    { Action = ["ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer"], Resource = var.ecr_repository_arns },
  ]
}

resource "aws_iam_role_policy" "server" {
  name = "roadstead"
  role = aws_iam_role.host["server"].name
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [for entry in local.server_permissions : merge(entry, { Effect = "Allow" }) if length(entry.Resource) > 0]
  })
}

resource "aws_iam_role_policy" "agent" {
  name = "roadstead"
  role = aws_iam_role.host["agent"].name
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [for entry in local.agent_permissions : merge(entry, { Effect = "Allow" }) if length(entry.Resource) > 0]
  })
}
