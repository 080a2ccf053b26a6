variable "name" {
  description = "Name of the cluster. It is the prefix of all resource names, including that of the bucket."
  type        = string

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{1,30}$", var.name))
    error_message = "The name must start with a letter and have 2 to 31 lower-case letters, digits and hyphens."
  }
}

variable "brokers" {
  description = "Subnet of each broker, keyed by a name of your choice. Spread them over three availability zones. To replace a broker, see \"Replace a broker\" in docs/operations/README.md."
  type        = map(string)

  validation {
    condition     = length(var.brokers) == 1 || length(var.brokers) >= 3
    error_message = "Use one broker, or at least three: two are no safer than one."
  }
}

variable "drained" {
  description = "Brokers to remove or replace. Each moves its partitions to other brokers, leaves the cluster and terminates its instance."
  type        = set(string)
  default     = []
}

variable "protected" {
  description = "Whether the instances are protected against termination. Set it to false to destroy the whole cluster."
  type        = bool
  default     = true
}

variable "unprotected" {
  description = "Brokers that Terraform may terminate with all their data, such as one whose first boot has failed."
  type        = set(string)
  default     = []
}

variable "instance_type" {
  description = "An instance type with local NVMe drives, for example from the families i4i, i7i, i8g or im4gn. Several drives are striped."
  type        = string
  default     = "i4i.large"
}

variable "ami" {
  description = "Image of the instances, Debian or Ubuntu. Defaults to the newest Debian 13. Running brokers keep their image."
  type        = string
  default     = null
}

variable "package" {
  description = "The URL from which instances download the Debian package, and its SHA-256 checksum."
  type = object({
    url    = string
    sha256 = string
  })
}

variable "settings" {
  description = "Additional broker settings, for example { \"num.partitions\" = 6 }."
  type        = map(string)
  default     = {}
}

variable "command_config" {
  description = "Client properties of a super user, with which a drained broker removes itself from a cluster that requires TLS or a login. Like the settings, they are part of the user data. Running brokers keep theirs."
  type        = string
  default     = null
  sensitive   = true
}

variable "kms_key" {
  description = "Your KMS key for new objects in the buckets, and for the root volumes of new brokers. It does not cover the local drives."
  # An object, so that a plan knows that there is a key even if the same apply creates it.
  type    = object({ arn = string })
  default = null

  validation {
    condition     = alltrue([for key in var.kms_key[*] : can(regex("^arn:[^:]+:kms:[^:]+:[0-9]+:key/", key.arn))])
    error_message = "Use the ARN of the key itself: an id or an alias grants nothing in an IAM policy."
  }
}

variable "replication_bucket" {
  description = "Whether to create the second bucket, for topics with replication.path=store. The subnets need a gateway endpoint for S3. Running brokers keep their settings: see docs/operations/zones.md."
  type        = bool
  default     = false
}

variable "http_listener" {
  description = "Whether clients can write and read records over HTTP, on port 8082. It has TLS only if settings give it that: see docs/operations/http.md. Running brokers keep their settings."
  type        = bool
  default     = false
}

variable "client_security_groups" {
  description = "Security groups whose members may connect as clients and use the schema registry, keyed by a name of your choice."
  type        = map(string)
  default     = {}
}

variable "monitoring_security_groups" {
  description = "Security groups whose members may read the metrics, keyed by a name of your choice. The same port controls the broker, so list only trusted groups. In a secured cluster, brokers that were created without any show no names in their metrics."
  type        = map(string)
  default     = {}
}

variable "key_name" {
  description = "The EC2 key pair for SSH. Running brokers keep their key, or stay without one."
  type        = string
  default     = null
}

variable "ssh_security_groups" {
  description = "Security groups whose members may connect with SSH, keyed by a name of your choice."
  type        = map(string)
  default     = {}
}

variable "domain" {
  description = "Domain of the private DNS zone."
  type        = string
  default     = "internal"
}

variable "tags" {
  description = "Tags of all resources."
  type        = map(string)
  default     = {}
}
