# An Express service. With `full`, it sets the optional arguments.
terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
  }
}

variable "full" {
  default = false
  type    = bool
}

resource "aws_iam_role" "web" {
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}

resource "aws_security_group" "web" {}

data "aws_subnets" "default" {}

resource "aws_ecs_express_gateway_service" "web" {
  service_name            = "web"
  execution_role_arn      = aws_iam_role.web.arn
  infrastructure_role_arn = aws_iam_role.web.arn
  task_role_arn           = var.full ? aws_iam_role.web.arn : null
  memory                  = var.full ? "128" : null
  health_check_path       = "/health"
  wait_for_steady_state   = true
  tags                    = var.full ? { team = "shop" } : { stage = "test" }

  network_configuration = var.full ? [{ subnets = data.aws_subnets.default.ids, security_groups = [aws_security_group.web.id] }] : null
  scaling_target = var.full ? [{
    min_task_count            = 1
    max_task_count            = 2
    auto_scaling_metric       = "REQUEST_COUNT_PER_TARGET"
    auto_scaling_target_value = 500
  }] : null

  primary_container {
    image                  = "sample:v1"
    container_port         = var.full ? 8081 : 8080
    command                = var.full ? ["--port", "8081"] : null
    aws_logs_configuration = var.full ? [{ log_group = "/web", log_stream_prefix = "app" }] : null

    dynamic "environment" {
      for_each = var.full ? { EMPTY = "", VERSION = "full" } : {}
      content {
        name  = environment.key
        value = environment.value
      }
    }
  }
}

output "arn" {
  value = aws_ecs_express_gateway_service.web.service_arn
}

output "url" {
  value = "https://${trimprefix(aws_ecs_express_gateway_service.web.ingress_paths[0].endpoint, "https://")}"
}
