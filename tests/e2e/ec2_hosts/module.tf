# Calls the module as a user would. module.py supplies the inputs, and points the provider at moto.

variable "inputs" {
  type = any
}

provider "aws" {
  region                  = "eu-west-1"
  access_key              = "test"
  secret_key              = "test"
  skip_metadata_api_check = true
  max_retries             = 3
}

module "roadstead" {
  source = "./ec2"

  ami_id                  = var.inputs.ami_id
  backup                  = var.inputs.backup
  client_cidrs            = ["0.0.0.0/0"]
  ecr_repository_arns     = var.inputs.ecr_repository_arns
  identity_certificate    = var.inputs.identity_certificate
  listener_ports          = var.inputs.listener_ports
  metadata_address        = var.inputs.metadata_address
  internal_listener_ports = [8081]
  min_agents              = var.inputs.min_agents
  operator_cidrs          = ["10.1.0.0/24"]
  package_sha256          = var.inputs.package_sha256
  package_url             = var.inputs.package_url
  subnet_ids              = var.inputs.subnet_ids
  task_role_arns          = var.inputs.task_role_arns
}

output "module" {
  value = module.roadstead
}
