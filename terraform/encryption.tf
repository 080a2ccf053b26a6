# The customer's key for both buckets. brokers.tf gives it to the root volumes.

locals {
  buckets = merge({ history = aws_s3_bucket.history }, { for bucket in aws_s3_bucket.replication : "replication" => bucket })
}

resource "aws_iam_role_policy" "encryption" {
  name_prefix = "encryption-"
  role        = aws_iam_role.broker.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      for action, keys in {
        "kms:GenerateDataKey" = var.kms_key[*].arn
        # Objects keep the key that they were written with, even after kms_key is changed or removed.
        "kms:Decrypt" = ["*"]
        } : {
        Effect   = "Allow"
        Action   = [action]
        Resource = keys
        Condition = {
          StringLike = {
            "kms:EncryptionContext:aws:s3:arn" = flatten([for bucket in local.buckets : [bucket.arn, "${bucket.arn}/*"]])
          }
        }
      } if length(keys) > 0
    ]
  })
}

resource "aws_s3_bucket_server_side_encryption_configuration" "key" {
  for_each = { for name, bucket in local.buckets : name => bucket.id if var.kms_key != null }
  bucket   = each.value

  # Running brokers need the right before the bucket uses the key.
  depends_on = [aws_iam_role_policy.encryption]

  rule {
    # Without it, every request for an object is also a request to KMS.
    bucket_key_enabled = true

    apply_server_side_encryption_by_default {
      sse_algorithm     = "aws:kms"
      kms_master_key_id = var.kms_key.arn
    }
  }
}
