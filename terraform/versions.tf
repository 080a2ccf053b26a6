terraform {
  required_version = ">= 1.7"

  required_providers {
    aws = {
      source = "hashicorp/aws"
      # Earlier versions switch termination protection off, and then terminate the instance.
      version = ">= 6.8"
    }
  }
}
