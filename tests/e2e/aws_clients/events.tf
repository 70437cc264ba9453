# An alarm on a log metric, a topic, a rule for failed tasks, and both kinds of schedule.

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 5.0"
    }
  }
}

variable "cpu" {
  default = "256"
}

variable "memory" {
  default = "512"
}

data "aws_subnets" "all" {}

resource "aws_sns_topic" "ops" {
  name              = "ops"
  kms_master_key_id = "alias/aws/sns"
  tags              = { team = "shop" }
}

resource "aws_sns_topic_policy" "ops" {
  arn = aws_sns_topic.ops.arn
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = ["events.amazonaws.com", "cloudwatch.amazonaws.com"] }
      Action    = "SNS:Publish"
      Resource  = aws_sns_topic.ops.arn
    }]
  })
}

resource "aws_sns_topic_subscription" "ops" {
  for_each  = { https = "https://hooks.shop.example/secret", email = "ops@shop.example" }
  topic_arn = aws_sns_topic.ops.arn
  protocol  = each.key
  endpoint  = each.value
}

resource "aws_cloudwatch_log_group" "shop" {
  name = "/ecs/shop"
}

resource "aws_cloudwatch_query_definition" "errors" {
  name            = "errors"
  log_group_names = [aws_cloudwatch_log_group.shop.name]
  query_string    = "filter level = 'error'"
}

resource "aws_cloudwatch_log_resource_policy" "events" {
  policy_name = "events"
  policy_document = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { Service = "events.amazonaws.com" }, Action = "logs:PutLogEvents", Resource = "*" }]
  })
}

resource "aws_cloudwatch_log_metric_filter" "errors" {
  name           = "errors"
  log_group_name = aws_cloudwatch_log_group.shop.name
  pattern        = "{ $.level = \"error\" }"
  metric_transformation {
    name          = "Errors"
    namespace     = "Shop"
    value         = "1"
    default_value = "0"
  }
}

resource "aws_cloudwatch_metric_alarm" "errors" {
  alarm_name          = "errors"
  comparison_operator = "GreaterThanThreshold"
  evaluation_periods  = 2
  threshold           = 1
  alarm_actions       = [aws_sns_topic.ops.arn]
  metric_query {
    id          = "per_second"
    expression  = "FILL(errors, 0) / PERIOD(errors)"
    return_data = true
  }
  metric_query {
    id = "errors"
    metric {
      namespace   = "Shop"
      metric_name = "Errors"
      period      = 60
      stat        = "Sum"
    }
  }
}

resource "aws_ecs_cluster" "shop" {
  name = "shop"
}

resource "aws_ecs_task_definition" "report" {
  family                   = "report"
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = var.cpu
  memory                   = var.memory
  container_definitions = jsonencode([
    { name = "app", image = "report:1", logConfiguration = { logDriver = "awsfirelens", options = { Name = "stdout" } } },
    { name = "router", image = "fluent-bit:4", firelensConfiguration = { type = "fluentbit" } },
  ])
}

resource "aws_iam_role" "events" {
  name = "events"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = ["events.amazonaws.com", "scheduler.amazonaws.com"] } }]
  })
}

resource "aws_iam_role_policy_attachment" "events" {
  role       = aws_iam_role.events.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonEC2ContainerServiceEventsRole"
}

resource "aws_cloudwatch_event_rule" "stopped" {
  name = "stopped"
  tags = { team = "shop" }
  event_pattern = jsonencode({
    source      = ["aws.ecs"]
    detail-type = ["ECS Task State Change"]
    detail      = { clusterArn = [aws_ecs_cluster.shop.arn], lastStatus = ["STOPPED"] }
  })
}

resource "aws_cloudwatch_event_target" "stopped" {
  rule = aws_cloudwatch_event_rule.stopped.name
  arn  = aws_sns_topic.ops.arn
  input_transformer {
    input_paths    = { reason = "$.detail.stoppedReason" }
    input_template = "\"A task stopped: <reason>\""
  }
}

resource "aws_cloudwatch_event_rule" "nightly" {
  name                = "nightly"
  schedule_expression = "cron(0 3 1 1 ? *)"
}

resource "aws_cloudwatch_event_target" "nightly" {
  rule     = aws_cloudwatch_event_rule.nightly.name
  arn      = aws_ecs_cluster.shop.arn
  role_arn = aws_iam_role.events.arn
  input    = jsonencode({ containerOverrides = [{ name = "app", command = ["report", "--all"] }] })
  ecs_target {
    task_definition_arn = aws_ecs_task_definition.report.arn
    launch_type         = "FARGATE"
    platform_version    = "LATEST"
    propagate_tags      = "TASK_DEFINITION"
    tags                = { team = "shop" }
    network_configuration {
      subnets = data.aws_subnets.all.ids
    }
  }
}

resource "aws_scheduler_schedule_group" "shop" {
  name = "shop"
  tags = { team = "shop" }
}

resource "aws_scheduler_schedule" "weekly" {
  name                         = "weekly"
  group_name                   = aws_scheduler_schedule_group.shop.name
  schedule_expression          = "rate(7 days)"
  schedule_expression_timezone = "Europe/Berlin"
  start_date                   = "2099-01-01T01:00:00Z"
  flexible_time_window {
    mode = "OFF"
  }
  target {
    arn      = aws_ecs_cluster.shop.arn
    role_arn = aws_iam_role.events.arn
    ecs_parameters {
      task_definition_arn = aws_ecs_task_definition.report.arn
      launch_type         = "FARGATE"
      tags                = { team = "shop" }
      network_configuration {
        subnets = data.aws_subnets.all.ids
      }
    }
  }
}
