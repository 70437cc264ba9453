# A VPC, two services behind their own load balancers on ports 80 and 443, a validated certificate, and a network load balancer.

provider "aws" {
  profile = "roadstead"
  region  = "eu-west-1"
}

locals {
  services = toset(["shop", "blog"])
}

data "aws_availability_zones" "all" {}

resource "aws_vpc" "main" {
  cidr_block                       = "10.0.0.0/16"
  enable_dns_hostnames             = true
  assign_generated_ipv6_cidr_block = true
  tags                             = { Name = "estate" }
}

resource "aws_subnet" "all" {
  count                   = 2
  vpc_id                  = aws_vpc.main.id
  cidr_block              = cidrsubnet(aws_vpc.main.cidr_block, 8, count.index)
  availability_zone       = data.aws_availability_zones.all.names[count.index]
  map_public_ip_on_launch = count.index == 0
}

resource "aws_vpc_ipv4_cidr_block_association" "second" {
  vpc_id     = aws_vpc.main.id
  cidr_block = "10.1.0.0/16"
}

resource "aws_internet_gateway" "main" {
  vpc_id = aws_vpc.main.id
}

resource "aws_egress_only_internet_gateway" "main" {
  vpc_id = aws_vpc.main.id
}

resource "aws_eip" "nat" {}

resource "aws_nat_gateway" "main" {
  allocation_id = aws_eip.nat.id
  subnet_id     = aws_subnet.all[0].id
}

resource "aws_route_table" "private" {
  vpc_id = aws_vpc.main.id
  route {
    cidr_block     = "0.0.0.0/0"
    nat_gateway_id = aws_nat_gateway.main.id
  }
}

resource "aws_route_table_association" "private" {
  subnet_id      = aws_subnet.all[1].id
  route_table_id = aws_route_table.private.id
}

resource "aws_vpc_endpoint" "s3" {
  vpc_id          = aws_vpc.main.id
  service_name    = "com.amazonaws.eu-west-1.s3"
  route_table_ids = [aws_route_table.private.id]
}

resource "aws_security_group" "tasks" {
  vpc_id = aws_vpc.main.id
  ingress {
    protocol    = "tcp"
    from_port   = 8080
    to_port     = 8080
    cidr_blocks = [aws_vpc.main.cidr_block]
  }
  egress {
    protocol        = "tcp"
    from_port       = 443
    to_port         = 443
    prefix_list_ids = [aws_vpc_endpoint.s3.prefix_list_id]
  }
}

resource "aws_flow_log" "main" {
  vpc_id               = aws_vpc.main.id
  traffic_type         = "ALL"
  log_destination_type = "s3"
  log_destination      = "arn:aws:s3:::flows"
}

resource "aws_route53_zone" "public" {
  name          = "estate.test"
  force_destroy = true
  tags          = { Name = "estate" }
}

resource "aws_route53_zone" "private" {
  name = "estate.test"
  vpc {
    vpc_id = aws_vpc.main.id
  }
}

resource "aws_route53_record" "others" {
  for_each = { MX = "10 mail.estate.test.", TXT = "v=spf1 \"\"<&> -all", CAA = "0 issue \"ca.test\"" }
  zone_id  = aws_route53_zone.public.zone_id
  name     = "*.mail"
  type     = each.key
  ttl      = 300
  records  = [each.value]
}

resource "aws_acm_certificate" "main" {
  domain_name               = "estate.test"
  subject_alternative_names = ["*.estate.test"]
  validation_method         = "DNS"
  tags                      = { Name = "estate" }
}

resource "aws_route53_record" "validation" {
  for_each        = { for option in aws_acm_certificate.main.domain_validation_options : option.domain_name => option }
  zone_id         = aws_route53_zone.public.zone_id
  name            = each.value.resource_record_name
  type            = each.value.resource_record_type
  records         = [each.value.resource_record_value]
  ttl             = 60
  allow_overwrite = true
}

resource "aws_acm_certificate_validation" "main" {
  certificate_arn         = aws_acm_certificate.main.arn
  validation_record_fqdns = [for record in aws_route53_record.validation : record.fqdn]
}

resource "aws_lb" "service" {
  for_each     = local.services
  name         = each.key
  subnets      = aws_subnet.all[*].id
  idle_timeout = 120
}

resource "aws_route53_record" "service" {
  for_each = local.services
  zone_id  = aws_route53_zone.public.zone_id
  name     = each.key
  type     = "A"
  alias {
    name                   = aws_lb.service[each.key].dns_name
    zone_id                = aws_lb.service[each.key].zone_id
    evaluate_target_health = true
  }
}

resource "aws_lb_target_group" "service" {
  for_each    = local.services
  name        = each.key
  vpc_id      = aws_vpc.main.id
  protocol    = "HTTP"
  port        = 8080
  target_type = "ip"
}

resource "aws_lb_listener" "service" {
  for_each          = { for pair in setproduct(local.services, ["HTTP", "HTTPS"]) : join("-", pair) => pair }
  load_balancer_arn = aws_lb.service[each.value[0]].arn
  protocol          = each.value[1]
  port              = each.value[1] == "HTTP" ? 80 : 443
  certificate_arn   = each.value[1] == "HTTP" ? null : aws_acm_certificate_validation.main.certificate_arn
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.service[each.value[0]].arn
  }
}

resource "aws_ecs_cluster" "main" {
  name = "estate"
  configuration {
    execute_command_configuration {
      logging = "OVERRIDE"
      log_configuration {
        cloud_watch_log_group_name = "exec"
      }
    }
  }
}

resource "aws_ecs_task_definition" "service" {
  for_each                 = local.services
  family                   = each.key
  network_mode             = "awsvpc"
  requires_compatibilities = ["FARGATE"]
  cpu                      = 256
  memory                   = 512
  container_definitions = jsonencode([{
    name         = "app"
    image        = "sample:v1"
    portMappings = [{ containerPort = 8080 }]
    environment  = [{ name = "VERSION", value = each.key }]

    # The plan is clean only if empty fields are returned.
    linuxParameters = { capabilities = { add = [] } }
  }])
}

resource "aws_ecs_service" "service" {
  for_each              = local.services
  name                  = each.key
  cluster               = aws_ecs_cluster.main.id
  task_definition       = aws_ecs_task_definition.service[each.key].arn
  launch_type           = "FARGATE"
  desired_count         = 1
  wait_for_steady_state = true
  network_configuration {
    subnets         = aws_subnet.all[*].id
    security_groups = [aws_security_group.tasks.id]
  }
  load_balancer {
    target_group_arn = aws_lb_target_group.service[each.key].arn
    container_name   = "app"
    container_port   = 8080
  }
  depends_on = [aws_lb_listener.service]
}

# Terminates TLS in front of port 80 of this host.
resource "aws_lb" "network" {
  name               = "network"
  load_balancer_type = "network"
  subnets            = aws_subnet.all[*].id
}

resource "aws_lb_target_group" "registered" {
  name        = "registered"
  vpc_id      = aws_vpc.main.id
  protocol    = "TCP"
  port        = 80
  target_type = "ip"
  health_check {
    protocol = "TCP"
    port     = 443
  }
}

resource "aws_lb_target_group_attachment" "host" {
  target_group_arn  = aws_lb_target_group.registered.arn
  target_id         = "192.0.2.80"
  availability_zone = "all"
}

resource "aws_lb_listener" "network" {
  for_each          = { TCP = 8080, TLS = 8443 }
  load_balancer_arn = aws_lb.network.arn
  protocol          = each.key
  port              = each.value
  certificate_arn   = each.key == "TCP" ? null : aws_acm_certificate_validation.main.certificate_arn
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.registered.arn
  }
}

data "aws_ssm_parameter" "image" {
  name = "/aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id"
}

resource "aws_iam_instance_profile" "hosts" {}

resource "aws_launch_template" "hosts" {
  image_id = data.aws_ssm_parameter.image.value
  iam_instance_profile {
    arn = aws_iam_instance_profile.hosts.arn
  }
  network_interfaces {
    security_groups = [aws_security_group.tasks.id]
  }
}

resource "aws_autoscaling_group" "hosts" {
  min_size            = 2
  max_size            = 4
  vpc_zone_identifier = aws_subnet.all[*].id
  enabled_metrics     = ["GroupMinSize"]
  launch_template {
    id = aws_launch_template.hosts.id
  }
}

resource "aws_cloudwatch_dashboard" "main" {
  dashboard_name = "estate"
  dashboard_body = jsonencode({ widgets = [] })
}

data "aws_acm_certificate" "main" {
  domain     = "estate.test"
  depends_on = [aws_acm_certificate_validation.main]
}

output "authority" {
  value = data.aws_acm_certificate.main.certificate_chain
}
