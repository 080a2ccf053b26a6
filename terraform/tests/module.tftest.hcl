# Plans and applies the examples with mocked resources.

mock_provider "aws" {
  mock_data "aws_subnet" {
    defaults = {
      vpc_id            = "vpc-1"
      availability_zone = "eu-central-1a"
    }
  }
  mock_data "aws_ec2_instance_type" {
    defaults = {
      supported_architectures = ["x86_64"]
      instance_disks          = [{ count = 1, size = 468, type = "ssd" }]
    }
  }
  mock_data "aws_ami_ids" {
    defaults = { ids = ["ami-1"] }
  }
  mock_data "aws_region" {
    defaults = { region = "eu-central-1" }
  }
}

variables {
  name    = "orders"
  brokers = { a1 = "subnet-a", b1 = "subnet-b", c1 = "subnet-c" }
  package = { url = "https://example.com/strandline_1.0.0_amd64.deb", sha256 = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" }

  key_name            = "operators"
  ssh_security_groups = { bastion = "sg-0123456789abcdef1" }
}

run "three_brokers" {
  assert {
    condition     = alltrue([for broker in aws_instance.broker : broker.disable_api_termination])
    error_message = "a broker with partitions can be terminated"
  }
  assert {
    condition     = strcontains(aws_instance.broker["b1"].user_data, "\"default.replication.factor\" = \"3\"")
    error_message = "topics of three brokers have three replicas"
  }
  assert {
    condition     = length(aws_route53_record.bootstrap.records) == 3
    error_message = "the bootstrap name leads to every broker"
  }
}

run "drained_brokers_know_it_and_stay_protected" {
  variables {
    brokers = { a1 = "subnet-a", b1 = "subnet-b", c1 = "subnet-c", a2 = "subnet-a" }
    drained = ["a1"]
  }
  assert {
    condition     = [for name, broker in aws_instance.broker : name if broker.tags.drained == "true"] == ["a1"]
    error_message = "another broker than the drained one is marked"
  }
  assert {
    condition     = [for name, record in aws_route53_record.drained : record.name] == ["a1.drained"]
    error_message = "the drained broker does not find its mark"
  }
  assert {
    condition     = alltrue([for broker in aws_instance.broker : broker.disable_api_termination])
    error_message = "a broker can be terminated before it has given its partitions to others"
  }
}

run "monitoring_gets_the_names_of_a_secured_cluster" {
  command = plan
  variables {
    monitoring_security_groups = { prometheus = "sg-0123456789abcdef2" }
    settings                   = { "authorizer.class.name" = "acl" }
    command_config             = ""
  }
  assert {
    condition     = local.settings["metrics.allowed.networks"] == "0.0.0.0/0"
    error_message = "Prometheus gets no names of topics"
  }
}

run "an_admin_port_with_tls_keeps_its_login" {
  command = plan
  variables {
    monitoring_security_groups = { prometheus = "sg-0123456789abcdef2" }
    settings                   = { "listener.security.protocol.map" = "SASL_SSL:SASL_SSL,ADMIN:SASL_SSL" }
    command_config             = ""
  }
  assert {
    condition     = !contains(keys(local.settings), "metrics.allowed.networks")
    error_message = "the metrics need no login"
  }
}

run "a_mistyped_name_is_a_warning" {
  command = plan
  variables {
    drained = ["a9"]
  }
  expect_failures = [check.broker_names]
}

run "a_drain_without_room_is_a_warning" {
  command = plan
  variables {
    drained = ["a1"]
  }
  expect_failures = [check.room_for_drains]
}

run "another_name_is_refused" {
  command = plan
  variables {
    name = "payments"
  }
  expect_failures = [terraform_data.identity]
}

run "tags_of_any_form" {
  variables {
    tags = { "Cost Center" = "42", "acme/owner" = "data" }
  }
  assert {
    condition     = alltrue([for broker in aws_instance.broker : broker.metadata_options[0].instance_metadata_tags == "disabled"])
    error_message = "EC2 shows no tags whose keys have spaces or slashes, and refuses the instance"
  }
}

run "settings_reach_the_file_as_they_are" {
  variables {
    # Brokers that exist keep their settings.
    brokers  = { a3 = "subnet-a", b3 = "subnet-b", c3 = "subnet-c" }
    settings = { "audit.topic" = "it's \\new" }
  }
  assert {
    condition     = strcontains(aws_instance.broker["a3"].user_data, "\"audit.topic\" = \"it'\\''s \\\\new\"")
    error_message = "the shell changes a setting"
  }
}

run "no_second_bucket_by_default" {
  assert {
    condition     = output.replication_store_url == null
    error_message = "there is a bucket that nobody has asked for"
  }
}

run "new_brokers_get_the_second_bucket" {
  variables {
    brokers            = { a4 = "subnet-a", b4 = "subnet-b", c4 = "subnet-c" }
    replication_bucket = true
  }
  assert {
    condition     = strcontains(aws_instance.broker["a4"].user_data, "\"replication.store.url\" = \"s3://${aws_s3_bucket.replication[0].bucket}/replication?")
    error_message = "the brokers do not know the second bucket"
  }
}

run "one_value_opens_the_http_port" {
  variables {
    brokers                = { a5 = "subnet-a", b5 = "subnet-b", c5 = "subnet-c" }
    client_security_groups = { shop = "sg-0123456789abcdef0" }
    http_listener          = true
  }
  assert {
    condition     = strcontains(aws_instance.broker["a5"].user_data, "\"http.listener\" = \"0.0.0.0:8082\"")
    error_message = "the brokers do not open the port"
  }
  assert {
    condition     = strcontains(aws_instance.broker["a5"].user_data, "\"http.hosts\" = \"${trimsuffix(output.http_address, ":8082")}\"")
    error_message = "the brokers do not answer under the name in the output"
  }
  assert {
    condition     = aws_vpc_security_group_ingress_rule.http["shop"].from_port == 8082
    error_message = "clients cannot reach the port"
  }
}

run "two_brokers_are_refused" {
  command = plan
  variables {
    brokers = { a1 = "subnet-a", b1 = "subnet-b" }
  }
  expect_failures = [var.brokers]
}

run "operators_can_log_in" {
  assert {
    condition     = aws_instance.broker["a1"].key_name == "operators" && aws_vpc_security_group_ingress_rule.ssh["bastion"].from_port == 22
    error_message = "the key or the port is missing"
  }
}

run "no_way_in_is_a_warning" {
  command = plan
  variables {
    ssh_security_groups = {}
  }
  expect_failures = [check.way_in]
}

run "tls_without_a_login_is_a_warning" {
  command = plan
  variables {
    settings = { listeners = "SASL_SSL://:9092" }
  }
  expect_failures = [check.way_out]
}

run "a_short_checksum_is_a_warning" {
  command = plan
  variables {
    package = { url = "https://example.com/strandline.deb", sha256 = "0" }
  }
  expect_failures = [check.checksum]
}

run "a_package_for_another_architecture_is_refused" {
  command = plan
  variables {
    package = { url = "https://example.com/strandline_1.0.0_arm64.deb?signature=1", sha256 = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" }
  }
  expect_failures = [aws_instance.broker]
}

run "a_type_without_a_local_drive_is_refused" {
  command = plan
  override_data {
    target = data.aws_ec2_instance_type.broker
    values = { supported_architectures = ["x86_64"], instance_disks = [] }
  }
  expect_failures = [aws_instance.broker]
}

run "an_own_image_needs_none_from_debian" {
  variables {
    brokers = { a6 = "subnet-a" }
    ami     = "ami-own"
  }
  override_data {
    target = data.aws_ami_ids.debian
    values = { ids = [] }
  }
  assert {
    condition     = aws_instance.broker["a6"].ami == "ami-own"
    error_message = "the broker has another image"
  }
}

run "one_key_covers_buckets_and_root_volumes" {
  variables {
    brokers            = { a7 = "subnet-a" }
    replication_bucket = true
    kms_key            = { arn = "arn:aws:kms:eu-central-1:123456789012:key/1" }
  }
  assert {
    condition     = aws_instance.broker["a7"].root_block_device[0].kms_key_id == var.kms_key.arn
    error_message = "the root volume has another key"
  }
  assert {
    condition = alltrue([
      for name in ["history", "replication"] :
      one(aws_s3_bucket_server_side_encryption_configuration.key[name].rule).apply_server_side_encryption_by_default[0].kms_master_key_id == var.kms_key.arn
    ])
    error_message = "a bucket has another key"
  }
  assert {
    condition     = { for it in jsondecode(aws_iam_role_policy.encryption.policy).Statement : one(it.Action) => one(it.Resource) } == { "kms:Decrypt" = "*", "kms:GenerateDataKey" = var.kms_key.arn }
    error_message = "brokers cannot use the key"
  }
}

run "an_alias_is_refused" {
  command = plan
  variables {
    kms_key = { arn = "arn:aws:kms:eu-central-1:123456789012:alias/orders" }
  }
  expect_failures = [var.kms_key]
}
