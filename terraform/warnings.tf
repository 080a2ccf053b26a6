# Choices that work today, and that an operator regrets later.

check "way_in" {
  assert {
    condition     = var.key_name != null && length(var.ssh_security_groups) > 0
    error_message = "Nobody can log in to the brokers to read their logs or to recover the cluster, unless your image provides for that. Set key_name and ssh_security_groups. A key cannot be added to a running broker."
  }
}

check "way_out" {
  assert {
    condition     = var.command_config != null || !local.is_secured
    error_message = "The brokers require TLS or a login, so a drained broker cannot remove itself from the cluster. Set command_config."
  }
}

check "checksum" {
  assert {
    condition     = can(regex("^[0-9a-fA-F]{64}$", var.package.sha256))
    error_message = "package.sha256 does not have 64 hexadecimal digits, so new brokers will not start."
  }
}

check "broker_names" {
  assert {
    condition     = length(setsubtract(setunion(var.drained, var.unprotected), keys(var.brokers))) == 0
    error_message = "drained or unprotected has a name that brokers lacks, so it has no effect."
  }
}

check "room_for_drains" {
  assert {
    condition     = length(setsubtract(keys(var.brokers), var.drained)) >= local.replicas
    error_message = "Too few brokers remain for topics with ${local.replicas} replicas, so these drains may never end. Add brokers, or drain fewer at once."
  }
}
