data "aws_subnet" "first" {
  id = var.subnet_ids[0]
}

# A replacement server inherits the interface, and therefore the address.
resource "aws_network_interface" "server" {
  count = 3

  subnet_id       = element(var.subnet_ids, count.index)
  security_groups = [aws_security_group.host["server"].id]
  tags            = { Name = "${var.name}-server-${count.index}" }

  # Adding or reordering subnets must not replace servers.
  lifecycle {
    ignore_changes = [subnet_id]
  }
}

resource "aws_security_group" "host" {
  for_each = local.roles

  name        = "${var.name}-${each.key}"
  description = "Roadstead ${each.key}s"
  vpc_id      = data.aws_subnet.first.vpc_id

  # Terraform plans a replacement whenever it defers the subnet lookup.
  lifecycle {
    ignore_changes = [vpc_id]
  }
}

locals {
  host_rules = concat(
    [
      { from = "server", to = "server", protocol = "tcp", port = 7443 },
      { from = "agent", to = "server", protocol = "tcp", port = 7443 },
      # Tasks can use any host port.
      { from = "server", to = "agent", protocol = "-1", port = null },
      { from = "agent", to = "agent", protocol = "-1", port = null },
    ],
    [for port in setunion(var.listener_ports, var.internal_listener_ports) : { from = "agent", to = "server", protocol = "tcp", port = port }],
  )
  cidr_rules = flatten([
    [for cidr in var.operator_cidrs : [for port in [22, 7443, 7480] : { from = cidr, to = "server", port = port }]],
    [for cidr in var.operator_cidrs : { from = cidr, to = "agent", port = 22 }],
    [for cidr in var.client_cidrs : [for port in var.listener_ports : { from = cidr, to = "server", port = port }]],
  ])
}

resource "aws_vpc_security_group_ingress_rule" "host" {
  for_each = { for rule in local.host_rules : "${rule.from} to ${rule.to}:${coalesce(rule.port, "all")}" => rule }

  security_group_id            = aws_security_group.host[each.value.to].id
  referenced_security_group_id = aws_security_group.host[each.value.from].id
  ip_protocol                  = each.value.protocol
  from_port                    = each.value.port
  to_port                      = each.value.port
}

resource "aws_vpc_security_group_ingress_rule" "cidr" {
  for_each = { for rule in local.cidr_rules : "${rule.from} to ${rule.to}:${rule.port}" => rule }

  security_group_id = aws_security_group.host[each.value.to].id
  cidr_ipv4         = each.value.from
  ip_protocol       = "tcp"
  from_port         = each.value.port
  to_port           = each.value.port
}

resource "aws_vpc_security_group_egress_rule" "all" {
  for_each = local.roles

  security_group_id = aws_security_group.host[each.key].id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
}
