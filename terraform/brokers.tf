# Instances with their data on local NVMe. No change to this module terminates a broker that has
# partitions: a broker that is being removed first moves them to other brokers, and then terminates
# its own instance (setup.sh).

data "aws_subnet" "broker" {
  for_each = var.brokers
  id       = each.value
}

# Newest first. Unlike aws_ami, it does not fail in a region where Debian has no image.
data "aws_ami_ids" "debian" {
  owners = ["136693071363"] # Debian

  filter {
    name   = "name"
    values = ["debian-13-${local.architecture}-*"]
  }
}

data "aws_ec2_instance_type" "broker" {
  instance_type = var.instance_type
}

data "aws_region" "current" {}

data "aws_default_tags" "current" {}

locals {
  architecture = contains(data.aws_ec2_instance_type.broker.supported_architectures, "arm64") ? "arm64" : "amd64"
  drives       = sum(concat([0], [for disks in data.aws_ec2_instance_type.broker.instance_disks : disks.count]))
  ami          = try(coalesce(var.ami), data.aws_ami_ids.debian.ids[0], null)
  vpc_id       = one(distinct([for subnet in data.aws_subnet.broker : subnet.vpc_id]))
  store        = "s3://${aws_s3_bucket.history.bucket}"
  replicas     = min(3, length(var.brokers))

  # EC2 refuses to start an instance that exposes its tags in the instance metadata if a key has a
  # space or a slash. Only brokers created by earlier versions of this module read the tags.
  keys      = keys(merge(data.aws_default_tags.current.tags, var.tags))
  show_tags = alltrue([for key in local.keys : can(regex("^[A-Za-z0-9+=.,_:@-]+$", key))])

  # Without their comments, because user data is limited to 16 KB, and settings may hold certificates.
  scripts = { for name in ["disk.sh", "setup.sh"] : name => replace(file("${path.module}/${name}"), "/(?m)^ *#( .*)?\n/", "") }

  # A single broker sets neither, so that its topics gain replicas when the cluster grows.
  replica_settings = {
    for name, value in { "default.replication.factor" = local.replicas, "min.insync.replicas" = 2 } : name => tostring(value)
    if local.replicas > 1
  }

  # Without TLS, the port answers only under the names that it knows.
  http_settings = {
    for name, value in {
      "http.listener" = "0.0.0.0:8082"
      "http.hosts"    = "kafka.${var.name}.${var.domain}"
    } : name => value if var.http_listener
  }

  protocols  = lookup(var.settings, "listener.security.protocol.map", "")
  is_secured = can(regex("SSL|SASL", "${lookup(var.settings, "listeners", "")},${local.protocols}")) || lookup(var.settings, "authorizer.class.name", "") != ""

  # Without TLS, Prometheus cannot log in. The security group admits nobody else to the admin port.
  monitoring_settings = {
    for name, value in { "metrics.allowed.networks" = "0.0.0.0/0" } : name => value
    if length(var.monitoring_security_groups) > 0 && local.is_secured && !can(regex("(?i)(^|[, ])ADMIN:(SASL_)?SSL", local.protocols))
  }

  settings = merge({
    "cluster.listener"         = ":9192"
    "cluster.join"             = "${local.store}/cluster?region=${data.aws_region.current.region}"
    "tier.url"                 = "${local.store}/tier?region=${data.aws_region.current.region}"
    "tier.default.enable"      = "true"
    "admin.listener"           = "0.0.0.0:9644"
    "schema.registry.listener" = "0.0.0.0:8081"
    "replica.selector.class"   = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
  }, local.replica_settings, local.replication_settings, local.http_settings, local.monitoring_settings, var.settings)
}

resource "aws_instance" "broker" {
  for_each = var.brokers

  ami                    = local.ami
  instance_type          = var.instance_type
  subnet_id              = each.value
  vpc_security_group_ids = [aws_security_group.broker.id]
  iam_instance_profile   = aws_iam_instance_profile.broker.name
  key_name               = var.key_name

  # Termination protection does not prevent the instance from terminating itself.
  disable_api_termination              = var.protected && !contains(var.unprotected, each.key)
  instance_initiated_shutdown_behavior = "terminate"

  tags = merge(var.tags, {
    Name    = "${var.name}-${each.key}"
    drained = tostring(contains(var.drained, each.key))
  })

  user_data = join("\n", [
    "#!/bin/sh",
    "COMMAND_CONFIG='${var.command_config == null ? "" : replace(var.command_config, "'", "'\\''")}'",
    "PACKAGE_URL='${replace(var.package.url, "'", "'\\''")}'",
    "PACKAGE_SHA256='${var.package.sha256}'",
    "DRAINED='${each.key}.drained.${aws_route53_zone.cluster.name}'",
    "DISK='/dev/disk/by-id/nvme-Amazon_EC2_NVMe_Instance_Storage_*'",
    "DRIVES=${local.drives}",
    "SETTINGS='${replace(join("\n", [
      for name, value in merge(local.settings, { "broker.rack" = data.aws_subnet.broker[each.key].availability_zone }) :
      "${jsonencode(name)} = ${jsonencode(value)}"
    ]), "'", "'\\''")}'",
    "cat >/usr/local/sbin/strandline-disk <<'END'",
    local.scripts["disk.sh"],
    "END",
    local.scripts["setup.sh"],
  ])

  metadata_options {
    http_tokens            = "required"
    instance_metadata_tags = local.show_tags ? "enabled" : "disabled"
  }

  root_block_device {
    encrypted  = true
    kms_key_id = one(var.kms_key[*].arn)
  }

  # A broker needs these at its first boot. And `terraform destroy` leaves them alone as long as it
  # cannot terminate every instance.
  depends_on = [
    aws_iam_role_policy.broker,
    aws_iam_role_policy.encryption,
    aws_iam_role_policy.replication,
    aws_s3_bucket_lifecycle_configuration.history,
    aws_s3_bucket_lifecycle_configuration.replication,
    aws_s3_bucket_policy.history,
    aws_s3_bucket_public_access_block.replication,
    aws_s3_bucket_server_side_encryption_configuration.key,
    aws_vpc_security_group_egress_rule.all,
    aws_vpc_security_group_ingress_rule.brokers,
    aws_vpc_security_group_ingress_rule.brokers_tcp,
    aws_vpc_security_group_ingress_rule.clients,
    aws_vpc_security_group_ingress_rule.commands,
    aws_vpc_security_group_ingress_rule.http,
    aws_vpc_security_group_ingress_rule.monitoring,
    aws_vpc_security_group_ingress_rule.registry,
    aws_vpc_security_group_ingress_rule.ssh,
  ]

  lifecycle {
    ignore_changes = [ami, user_data, instance_type, key_name, subnet_id, root_block_device]

    precondition {
      condition     = local.drives > 0
      error_message = "${var.instance_type} has no local drive. Choose a type with NVMe instance storage, such as i4i.large."
    }
    precondition {
      condition     = !can(regex("_${local.architecture == "arm64" ? "amd64" : "arm64"}\\.deb($|\\?)", var.package.url))
      error_message = "${var.instance_type} needs a package for ${local.architecture}, but package.url names one for another architecture."
    }
    precondition {
      condition     = local.ami != null
      error_message = "Debian has no image in this region. Set ami."
    }
  }
}
