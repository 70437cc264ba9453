# An EFS file system, and a task that mounts it through an access point with its role.
terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 5.0"
    }
  }
}

variable "throughput_mode" {
  default = "provisioned"
}

resource "aws_vpc" "main" {
  cidr_block = "10.0.0.0/16"
}

resource "aws_subnet" "main" {
  vpc_id     = aws_vpc.main.id
  cidr_block = "10.0.1.0/24"
}

resource "aws_security_group" "tasks" {
  vpc_id = aws_vpc.main.id
}

resource "aws_security_group" "nfs" {
  vpc_id = aws_vpc.main.id

  ingress {
    protocol        = "tcp"
    from_port       = 2049
    to_port         = 2049
    security_groups = [aws_security_group.tasks.id]
  }
}

resource "aws_efs_file_system" "uploads" {
  encrypted                       = true
  throughput_mode                 = var.throughput_mode
  provisioned_throughput_in_mibps = var.throughput_mode == "provisioned" ? 10 : null
  tags                            = { Name = "uploads", (var.throughput_mode) = "yes" }

  lifecycle_policy {
    transition_to_ia = "AFTER_7_DAYS"
  }
}

resource "aws_efs_backup_policy" "uploads" {
  file_system_id = aws_efs_file_system.uploads.id

  backup_policy {
    status = "ENABLED"
  }
}

resource "aws_efs_mount_target" "uploads" {
  file_system_id  = aws_efs_file_system.uploads.id
  subnet_id       = aws_subnet.main.id
  security_groups = [aws_security_group.nfs.id]
}

resource "aws_efs_access_point" "shop" {
  file_system_id = aws_efs_file_system.uploads.id

  posix_user {
    uid = 1000
    gid = 2000
  }

  root_directory {
    path = "/shop"

    creation_info {
      owner_uid   = 1000
      owner_gid   = 2000
      permissions = "0750"
    }
  }
}

resource "aws_iam_role" "shop" {
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}

resource "aws_efs_file_system_policy" "uploads" {
  file_system_id = aws_efs_file_system.uploads.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = aws_iam_role.shop.arn }
      Action    = ["elasticfilesystem:ClientMount", "elasticfilesystem:ClientWrite"]
      Resource  = aws_efs_file_system.uploads.arn
      Condition = {
        Bool         = { "aws:SecureTransport" = "true" }
        StringEquals = { "elasticfilesystem:AccessPointArn" = aws_efs_access_point.shop.arn }
      }
    }]
  })
}

resource "aws_ecs_cluster" "shop" {
  name = "shop"
}

resource "aws_ecs_task_definition" "shop" {
  family        = "shop"
  network_mode  = "awsvpc"
  task_role_arn = aws_iam_role.shop.arn

  # Appends a line to a file, and exits with code 3.
  container_definitions = jsonencode([{
    name        = "app"
    image       = "sample:v1"
    memory      = 32
    user        = "1000:2000"
    environment = [{ name = "AT_START", value = "/write?file=/uploads/log" }, { name = "CRASH_AFTER", value = "0" }]
    mountPoints = [{ sourceVolume = "uploads", containerPath = "/uploads" }]
  }])

  volume {
    name = "uploads"

    efs_volume_configuration {
      file_system_id     = aws_efs_file_system.uploads.id
      transit_encryption = "ENABLED"

      authorization_config {
        access_point_id = aws_efs_access_point.shop.id
        iam             = "ENABLED"
      }
    }
  }
}

output "file_system" {
  value = aws_efs_file_system.uploads.id
}

output "run_task" {
  value = { networkConfiguration = { awsvpcConfiguration = { subnets = [aws_subnet.main.id], securityGroups = [aws_security_group.tasks.id] } } }
}
