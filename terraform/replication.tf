# The second bucket, through which topics with replication.path=store replicate between zones. Its
# objects live for about a second, so it must have neither versioning nor replication.

resource "aws_s3_bucket" "replication" {
  count         = var.replication_bucket ? 1 : 0
  bucket_prefix = "${var.name}-repl-"
  tags          = var.tags

  # It never has the only copy of a record.
  force_destroy = true
}

resource "aws_s3_bucket_public_access_block" "replication" {
  count                   = length(aws_s3_bucket.replication)
  bucket                  = aws_s3_bucket.replication[0].id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}

# Brokers delete their objects. This removes those that a stopped cluster leaves behind.
resource "aws_s3_bucket_lifecycle_configuration" "replication" {
  count  = length(aws_s3_bucket.replication)
  bucket = aws_s3_bucket.replication[0].id

  rule {
    id     = "strandline-replication"
    status = "Enabled"
    filter {}

    expiration {
      days = 1
    }
  }
}

resource "aws_iam_role_policy" "replication" {
  count       = length(aws_s3_bucket.replication)
  name_prefix = "replication-"
  role        = aws_iam_role.broker.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          # For `strandline tier check --replication`.
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketVersioning",
          "s3:GetLifecycleConfiguration",
          "s3:GetReplicationConfiguration",
        ]
        Resource = [aws_s3_bucket.replication[0].arn]
      },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
        Resource = ["${aws_s3_bucket.replication[0].arn}/replication/*"]
      },
    ]
  })
}

locals {
  replication_settings = {
    for bucket in aws_s3_bucket.replication :
    "replication.store.url" => "s3://${bucket.bucket}/replication?region=${data.aws_region.current.region}"
  }
}
