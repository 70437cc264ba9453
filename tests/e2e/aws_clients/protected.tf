# Extends estate.tf: a login, a web ACL, a UDP listener, a KMS key, resource policies, and a queue that stays with AWS.

provider "aws" {
  alias   = "amazon"
  profile = "production"
  region  = "eu-west-1"
}

resource "aws_sqs_queue" "jobs" {
  provider = aws.amazon
  name     = "jobs"
}

resource "aws_lb_listener_rule" "login" {
  listener_arn = aws_lb_listener.service["shop-HTTPS"].arn
  condition {
    path_pattern {
      values = ["/admin*"]
    }
  }
  action {
    type = "authenticate-oidc"
    authenticate_oidc {
      issuer                              = "https://login.estate.test"
      authorization_endpoint              = "https://login.estate.test/authorize"
      token_endpoint                      = "https://login.estate.test/token"
      user_info_endpoint                  = "https://login.estate.test/user"
      client_id                           = "shop"
      client_secret                       = "example"
      authentication_request_extra_params = { prompt = "login" }
    }
  }
  action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.service["shop"].arn
  }
}

resource "aws_wafv2_ip_set" "office" {
  name               = "office"
  scope              = "REGIONAL"
  ip_address_version = "IPV4"
  addresses          = ["203.0.113.0/24"]
  tags               = { Name = "estate" }
}

resource "aws_wafv2_web_acl" "blog" {
  name  = "blog"
  scope = "REGIONAL"
  default_action {
    allow {}
  }
  rule {
    name     = "office"
    priority = 0
    action {
      allow {}
    }
    statement {
      ip_set_reference_statement {
        arn = aws_wafv2_ip_set.office.arn
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      sampled_requests_enabled   = false
      metric_name                = "office"
    }
  }
  rule {
    name     = "logins"
    priority = 1
    action {
      block {
        custom_response {
          response_code = 429
        }
      }
    }
    statement {
      rate_based_statement {
        limit = 10
        scope_down_statement {
          byte_match_statement {
            positional_constraint = "STARTS_WITH"
            search_string         = "/login"
            field_to_match {
              uri_path {}
            }
            text_transformation {
              priority = 0
              type     = "LOWERCASE"
            }
          }
        }
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      sampled_requests_enabled   = false
      metric_name                = "logins"
    }
  }
  visibility_config {
    cloudwatch_metrics_enabled = true
    sampled_requests_enabled   = true
    metric_name                = "blog"
  }
}

resource "aws_wafv2_web_acl_association" "blog" {
  web_acl_arn  = aws_wafv2_web_acl.blog.arn
  resource_arn = aws_lb.service["blog"].arn
}

resource "aws_lb_target_group" "udp" {
  name        = "udp"
  vpc_id      = aws_vpc.main.id
  protocol    = "UDP"
  port        = 514
  target_type = "ip"
}

resource "aws_lb_listener" "udp" {
  load_balancer_arn = aws_lb.network.arn
  protocol          = "UDP"
  port              = 514
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.udp.arn
  }
}

resource "aws_kms_key" "main" {
  description             = "estate"
  enable_key_rotation     = true
  deletion_window_in_days = 7
  tags                    = { Name = "estate" }
}

resource "aws_kms_alias" "main" {
  name          = "alias/estate"
  target_key_id = aws_kms_key.main.key_id
}

data "aws_kms_alias" "ssm" {
  name = "alias/aws/ssm"
}

resource "aws_ssm_parameter" "queue" {
  for_each = { own = aws_kms_alias.main.name, managed = data.aws_kms_alias.ssm.target_key_arn }
  name     = "/estate/${each.key}"
  type     = "SecureString"
  key_id   = each.value
  value    = aws_sqs_queue.jobs.url
}

resource "aws_iam_role" "bounded" {
  permissions_boundary = "arn:aws:iam::aws:policy/PowerUserAccess"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ecs-tasks.amazonaws.com" } }]
  })
}

resource "aws_secretsmanager_secret" "database" {
  name       = "database"
  kms_key_id = aws_kms_key.main.arn
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "secretsmanager:GetSecretValue", Resource = "*", Principal = { AWS = aws_iam_role.bounded.arn } }]
  })
}

resource "aws_secretsmanager_secret_version" "database" {
  secret_id     = aws_secretsmanager_secret.database.id
  secret_string = "example"
}
