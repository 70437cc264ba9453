# A service with names in Cloud Map and in Service Connect.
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

data "aws_vpc" "default" {
  default = true
}

resource "aws_service_discovery_http_namespace" "mesh" {
  name = "mesh"
  tags = { team = "shop" }
}

resource "aws_service_discovery_private_dns_namespace" "shop" {
  name        = "shop.local"
  description = "The shop"
  vpc         = data.aws_vpc.default.id
}

resource "aws_service_discovery_service" "orders" {
  name = "orders"

  dns_config {
    namespace_id = aws_service_discovery_private_dns_namespace.shop.id

    dns_records {
      type = "A"
      ttl  = var.cpu
    }
  }

  health_check_custom_config {
    failure_threshold = 1
  }
}

resource "aws_ecs_cluster" "shop" {
  name = "shop"

  service_connect_defaults {
    namespace = aws_service_discovery_http_namespace.mesh.arn
  }
}

resource "aws_ecs_task_definition" "orders" {
  family       = "orders"
  network_mode = "awsvpc"
  cpu          = var.cpu
  memory       = var.memory

  container_definitions = jsonencode([{
    name         = "app"
    image        = "orders:1"
    portMappings = [{ name = "http", containerPort = 8080 }]
  }])
}

resource "aws_ecs_service" "orders" {
  name            = "orders"
  cluster         = aws_ecs_cluster.shop.id
  task_definition = aws_ecs_task_definition.orders.arn

  service_registries {
    registry_arn = aws_service_discovery_service.orders.arn
  }

  service_connect_configuration {
    enabled = true

    service {
      port_name = "http"

      client_alias {
        dns_name = "orders"
        port     = 80
      }
    }
  }
}
