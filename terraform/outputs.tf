output "bootstrap" {
  description = "The value of bootstrap.servers for clients."
  value       = "${aws_route53_record.bootstrap.name}.${aws_route53_zone.cluster.name}:9092"
}

output "schema_registry" {
  description = "The URL of the schema registry. The table catalog is under /iceberg."
  value       = "http://${aws_route53_record.bootstrap.name}.${aws_route53_zone.cluster.name}:8081"
}

output "http_address" {
  description = "The address for records over HTTP, with http_listener."
  value       = var.http_listener ? "${aws_route53_record.bootstrap.name}.${aws_route53_zone.cluster.name}:8082" : null
}

output "brokers" {
  description = "Private address of each broker."
  value       = { for name, broker in aws_instance.broker : name => broker.private_ip }
}

output "bucket" {
  description = "The bucket that holds the tiered data."
  value       = aws_s3_bucket.history.bucket
}

output "replication_store_url" {
  description = "The value of replication.store.url, with replication_bucket."
  value       = one(values(local.replication_settings))
}

output "security_group" {
  description = "Security group of the brokers."
  value       = aws_security_group.broker.id
}

output "role" {
  description = "The brokers' IAM role, for further policies and for the policy of a KMS key."
  value       = { name = aws_iam_role.broker.name, arn = aws_iam_role.broker.arn }
}
