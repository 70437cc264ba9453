output "server_addresses" {
  description = "Private addresses of the servers and their load balancers."
  value       = aws_network_interface.server[*].private_ip
}

output "server_instance_ids" {
  description = "Instance IDs, in the same order."
  value       = aws_instance.server[*].id
}

output "role_arns" {
  description = "Instance roles, under the keys server and agent. Task roles must trust the server's role."
  value       = { for role in local.roles : role => aws_iam_role.host[role].arn }
}

output "security_group_ids" {
  description = "Security groups, under the keys server and agent."
  value       = { for role in local.roles : role => aws_security_group.host[role].id }
}

output "auto_scaling_group" {
  description = "Name of the agents' Auto Scaling group."
  value       = aws_autoscaling_group.agents.name
}
