# Three small brokers in the default VPC, with about 450 GB of local disk each and unlimited storage
# in the bucket.

variable "package" {
  description = "The Debian package of Strandline."
  type = object({
    url    = string
    sha256 = string
  })
}

variable "key_name" {
  description = "The EC2 key pair for SSH."
  type        = string
  default     = null
}

data "aws_vpc" "default" {
  default = true
}

data "aws_subnets" "default" {
  filter {
    name   = "vpc-id"
    values = [data.aws_vpc.default.id]
  }
}

resource "aws_security_group" "clients" {
  name_prefix = "small-clients-"
  vpc_id      = data.aws_vpc.default.id
}

# Terraform removes the egress rule that AWS gives a new group.
resource "aws_vpc_security_group_egress_rule" "clients" {
  security_group_id = aws_security_group.clients.id
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
}

module "strandline" {
  source = "../.."

  name                   = "small"
  package                = var.package
  client_security_groups = { clients = aws_security_group.clients.id }
  key_name               = var.key_name
  ssh_security_groups    = { for name in var.key_name[*] : "clients" => aws_security_group.clients.id }

  # Default subnets are one per zone, and some regions offer only two.
  brokers = { for index, name in ["a1", "b1", "c1"] : name => element(data.aws_subnets.default.ids, index) }
}

output "bootstrap" {
  value = module.strandline.bootstrap
}
