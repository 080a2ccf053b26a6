# Another name or domain would replace the bucket, the role, the firewall rules and the DNS zone,
# while the protected brokers keep running with the former ones.
resource "terraform_data" "identity" {
  input = "${var.name}.${var.domain}"

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = self.input == "${var.name}.${var.domain}"
      error_message = "The cluster was created as ${self.input}, and its name and domain cannot change. Create a second cluster instead."
    }
  }
}
