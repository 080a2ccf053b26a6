# Nine brokers with 3.75 TB of local NVMe each, in three zones of an existing VPC, monitored by
# Prometheus.

variable "package" {
  description = "The Debian package of Strandline."
  type = object({
    url    = string
    sha256 = string
  })
}

variable "subnets" {
  description = "Private subnet of each zone, with a route to S3 (a gateway endpoint is free)."
  type        = object({ a = string, b = string, c = string })
}

variable "client_security_group" {
  description = "Security group of the applications."
  type        = string
}

variable "prometheus_security_group" {
  description = "Security group of Prometheus."
  type        = string
}

variable "key_name" {
  description = "The EC2 key pair for SSH."
  type        = string
  default     = null
}

variable "ssh_security_groups" {
  description = "Security groups of the operators' machines."
  type        = map(string)
  default     = {}
}

module "strandline" {
  source = "../.."

  name                       = "large"
  instance_type              = "i4i.4xlarge"
  package                    = var.package
  client_security_groups     = { applications = var.client_security_group }
  monitoring_security_groups = { prometheus = var.prometheus_security_group }
  key_name                   = var.key_name
  ssh_security_groups        = var.ssh_security_groups

  brokers = merge([
    for zone, subnet in var.subnets : { for number in range(1, 4) : "${zone}${number}" => subnet }
  ]...)

  settings = {
    "metadata.voters" = "5"
    "num.partitions"  = "12"
    # Keep one day on local disks; older records are read from the bucket.
    "log.local.retention.ms" = "1d"
    "tier.cache.size"        = "200GiB"
  }

  tags = { service = "streaming" }
}

output "bootstrap" {
  value = module.strandline.bootstrap
}
