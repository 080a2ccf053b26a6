# A broker may use only its two prefixes of the bucket. Anyone who can read the prefix `cluster` can
# join the cluster.

resource "aws_iam_role" "broker" {
  name_prefix = "${var.name}-"
  tags        = var.tags

  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = "ec2.amazonaws.com" }
    }]
  })
}

resource "aws_iam_role_policy" "broker" {
  name_prefix = "bucket-"
  role        = aws_iam_role.broker.id

  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      {
        Effect = "Allow"
        Action = [
          "s3:ListBucket",
          # For erasures, the removal of tails, and `tier cost`.
          "s3:ListBucketVersions",
          "s3:ListBucketMultipartUploads",
          # For the daily check of the bucket.
          "s3:GetBucketAcl",
          "s3:GetBucketObjectLockConfiguration",
          "s3:GetBucketPolicy",
          "s3:GetBucketPublicAccessBlock",
          "s3:GetBucketVersioning",
          "s3:GetEncryptionConfiguration",
          "s3:GetIntelligentTieringConfiguration",
          "s3:GetLifecycleConfiguration",
        ]
        Resource = [aws_s3_bucket.history.arn]
      },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
        Resource = ["${aws_s3_bucket.history.arn}/cluster/*"]
      },
      {
        Effect   = "Allow"
        Action   = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"]
        Resource = ["${aws_s3_bucket.history.arn}/tier/*"]
      },
      # An erasure deletes old versions too. If you allow s3:DeleteObjectVersion only for
      # `tier/*.tail`, it waits until they expire, and stolen credentials cannot destroy segments.
      {
        Effect   = "Allow"
        Action   = ["s3:GetObjectVersion", "s3:DeleteObjectVersion"]
        Resource = ["${aws_s3_bucket.history.arn}/tier/*"]
      },
    ]
  })
}

resource "aws_iam_instance_profile" "broker" {
  name_prefix = "${var.name}-"
  role        = aws_iam_role.broker.name
  tags        = var.tags
}
