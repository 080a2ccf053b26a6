resource "aws_security_group" "broker" {
  name_prefix = "${var.name}-"
  description = "Brokers of the Strandline cluster ${var.name}"
  vpc_id      = local.vpc_id
  tags        = merge(var.tags, { Name = var.name })

  # The VPC is unknown in a plan that also creates a subnet. Terraform would then replace the group,
  # and begin by removing the rules of the running brokers.
  lifecycle {
    ignore_changes = [vpc_id]
  }
}

resource "aws_vpc_security_group_ingress_rule" "clients" {
  for_each = var.client_security_groups

  security_group_id            = aws_security_group.broker.id
  description                  = "Kafka clients"
  referenced_security_group_id = each.value
  ip_protocol                  = "tcp"
  from_port                    = 9092
  to_port                      = 9092
}

resource "aws_vpc_security_group_ingress_rule" "registry" {
  for_each = var.client_security_groups

  security_group_id            = aws_security_group.broker.id
  description                  = "Schema registry and table catalog"
  referenced_security_group_id = each.value
  ip_protocol                  = "tcp"
  from_port                    = 8081
  to_port                      = 8081
}

resource "aws_vpc_security_group_ingress_rule" "http" {
  for_each = { for name, group in var.client_security_groups : name => group if var.http_listener }

  security_group_id            = aws_security_group.broker.id
  description                  = "Records over HTTP"
  referenced_security_group_id = each.value
  ip_protocol                  = "tcp"
  from_port                    = 8082
  to_port                      = 8082
}

resource "aws_vpc_security_group_ingress_rule" "commands" {
  security_group_id            = aws_security_group.broker.id
  description                  = "Commands on other brokers, such as those of a broker that leaves"
  referenced_security_group_id = aws_security_group.broker.id
  ip_protocol                  = "tcp"
  from_port                    = 9092
  to_port                      = 9092
}

resource "aws_vpc_security_group_ingress_rule" "brokers" {
  security_group_id            = aws_security_group.broker.id
  description                  = "Other brokers, QUIC"
  referenced_security_group_id = aws_security_group.broker.id
  ip_protocol                  = "udp"
  from_port                    = 9192
  to_port                      = 9193
}

resource "aws_vpc_security_group_ingress_rule" "brokers_tcp" {
  security_group_id            = aws_security_group.broker.id
  description                  = "Other brokers, which notice at once when a process ends"
  referenced_security_group_id = aws_security_group.broker.id
  ip_protocol                  = "tcp"
  from_port                    = 9192
  to_port                      = 9192
}

resource "aws_vpc_security_group_ingress_rule" "monitoring" {
  for_each = var.monitoring_security_groups

  security_group_id            = aws_security_group.broker.id
  description                  = "Metrics and administration"
  referenced_security_group_id = each.value
  ip_protocol                  = "tcp"
  from_port                    = 9644
  to_port                      = 9644
}

resource "aws_vpc_security_group_ingress_rule" "ssh" {
  for_each = var.ssh_security_groups

  security_group_id            = aws_security_group.broker.id
  description                  = "SSH"
  referenced_security_group_id = each.value
  ip_protocol                  = "tcp"
  from_port                    = 22
  to_port                      = 22
}

resource "aws_vpc_security_group_egress_rule" "all" {
  security_group_id = aws_security_group.broker.id
  description       = "Bucket, packages, other brokers"
  cidr_ipv4         = "0.0.0.0/0"
  ip_protocol       = "-1"
}

resource "aws_route53_zone" "cluster" {
  name    = "${var.name}.${var.domain}"
  comment = "Strandline cluster ${var.name}"
  tags    = var.tags

  vpc {
    vpc_id = local.vpc_id
  }

  # As for the security group.
  lifecycle {
    ignore_changes = [vpc]
  }
}

# Clients bootstrap from this name; the broker that responds returns the addresses of all brokers.
resource "aws_route53_record" "bootstrap" {
  zone_id = aws_route53_zone.cluster.zone_id
  name    = "kafka"
  type    = "A"
  ttl     = 30
  records = [for broker in aws_instance.broker : broker.private_ip]
}

# A broker for which this DNS name exists leaves the cluster (setup.sh).
resource "aws_route53_record" "drained" {
  for_each = var.drained

  zone_id = aws_route53_zone.cluster.zone_id
  name    = "${each.key}.drained"
  type    = "A"
  ttl     = 30
  records = ["127.0.0.1"]
}

resource "aws_route53_record" "broker" {
  for_each = aws_instance.broker

  zone_id = aws_route53_zone.cluster.zone_id
  name    = each.key
  type    = "A"
  ttl     = 30
  records = [each.value.private_ip]
}
