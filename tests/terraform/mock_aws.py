"""Takes a cluster of the released Terraform module through its first year, with the real provider and moto as AWS.

    unshare --net mock_aws.py IP TERRAFORM MIRROR COMMIT

It writes to the working directory. IP and TERRAFORM are programs, and MIRROR has the provider.
"""

import json
import logging
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

IP, TERRAFORM, MIRROR, RELEASED = sys.argv[1:]
CHECKOUT = Path(__file__).parents[2]
ENDPOINT = "http://127.0.0.1:5000"
MAIN = """
provider "aws" {
  s3_use_path_style       = true
  skip_metadata_api_check = true
}
resource "aws_vpc" "main" { cidr_block = "10.0.0.0/16" }
resource "aws_security_group" "clients" { vpc_id = aws_vpc.main.id }
resource "aws_subnet" "private" {
  for_each   = { for index in range(%d) : "b${index}" => index }
  vpc_id     = aws_vpc.main.id
  cidr_block = "10.0.${each.value}.0/24"
}
module "strandline" {
  source                 = "./module"
  name                   = "orders"
  brokers                = { for name, subnet in aws_subnet.private : name => subnet.id }
  package                = { url = "https://packages.invalid/%s.deb", sha256 = "0" }
  client_security_groups = { applications = aws_security_group.clients.id }
  %s
}
%s
"""
NEW_VARIABLES = """
  key_name            = aws_key_pair.operators.key_name
  ssh_security_groups = { bastion = aws_security_group.clients.id }
  kms_key             = { arn = aws_kms_key.cluster.arn }
  command_config      = "security.protocol=SSL"
"""
KEYS = """
resource "aws_kms_key" "cluster" {}
resource "aws_key_pair" "operators" {
  public_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
}
"""


def start_moto():
    assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == [], "run it without a network"
    subprocess.run([IP, "link", "set", "lo", "up"], check=True)
    image = {
        "ami_id": "ami-0123456789abcdef0", "name": "debian-13-amd64-1", "owner_id": "136693071363", "state": "available",
        "public": True, "description": "", "architecture": "x86_64", "platform": None, "image_location": "",
        "image_type": "machine", "sriov": "simple", "root_device_name": "/dev/xvda", "root_device_type": "ebs",
        "virtualization_type": "hvm", "hypervisor": "xen",
    }
    Path("images.json").write_text(json.dumps([image]))
    os.environ.update(
        MOTO_AMIS_PATH=os.path.abspath("images.json"), AWS_ENDPOINT_URL=ENDPOINT, AWS_EC2_METADATA_DISABLED="true",
        AWS_ACCESS_KEY_ID="tester", AWS_SECRET_ACCESS_KEY="password", AWS_REGION="eu-central-1", AWS_DEFAULT_REGION="eu-central-1",
        # The provider puts the account before the host of some requests.
        HTTP_PROXY=ENDPOINT, http_proxy=ENDPOINT, NO_PROXY="127.0.0.1", no_proxy="127.0.0.1",
        CHECKPOINT_DISABLE="1", TF_CLI_ARGS="-no-color", TF_CLI_CONFIG_FILE=os.path.abspath("rc"),
    )
    # moto reads its settings when it is imported.
    import boto3
    from moto.ec2.responses.instances import InstanceResponse
    from moto.server import ThreadedMotoServer

    # moto requires the size of a root volume, which EC2 takes from the image.
    InstanceResponse._validate_block_device_mapping = staticmethod(lambda mapping: mapping["Ebs"].setdefault("VolumeSize", 8))
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    ThreadedMotoServer("127.0.0.1", 5000, verbose=False).start()
    return boto3.client("ec2"), boto3.client("s3")


def terraform(*arguments, fails_with=None):
    print("terraform", *arguments, flush=True)
    done = subprocess.run([TERRAFORM, *arguments], capture_output=True, text=True)
    as_expected = done.returncode != 0 and fails_with in " ".join(done.stderr.split()) if fails_with else done.returncode == 0
    assert as_expected, done.stdout[-2000:] + done.stderr
    return done.stdout


def configure(brokers=3, package="broken", variables="", resources=""):
    Path("main.tf").write_text(MAIN % (brokers, package, variables, resources))


def use_mirror(path):
    Path("rc").write_text('provider_installation {\n filesystem_mirror { path = "%s" }\n}\n' % path)


def plan(*arguments):
    """Saves a plan, and returns the resources that it replaces or removes."""
    events = map(json.loads, terraform("plan", "-json", "-out=plan", *arguments).splitlines())
    changes = [event["change"] for event in events if event["type"] == "planned_change"]
    return [change["resource"]["resource"] for change in changes if change["action"] in ("replace", "delete")]


def instances():
    found = ec2.describe_instances(Filters=[{"Name": "instance-state-name", "Values": ["running"]}])
    found = [instance for reservation in found["Reservations"] for instance in reservation["Instances"]]
    return {next(tag["Value"] for tag in it["Tags"] if tag["Key"] == "Name"): it for it in found}


def protect():
    """moto ignores termination protection in RunInstances, but honours it afterwards."""
    for instance in instances().values():
        ec2.modify_instance_attribute(InstanceId=instance["InstanceId"], DisableApiTermination={"Value": True})


def safeguards():
    bucket = {"Bucket": s3.list_buckets()["Buckets"][0]["Name"]}
    return [
        sorted(rule["SecurityGroupRuleId"] for rule in ec2.describe_security_group_rules()["SecurityGroupRules"]),
        s3.get_bucket_versioning(**bucket)["Status"],
        s3.get_bucket_policy(**bucket)["Policy"],
        s3.get_bucket_lifecycle_configuration(**bucket)["Rules"],
        s3.get_public_access_block(**bucket)["PublicAccessBlockConfiguration"],
        s3.get_bucket_encryption(**bucket)["ServerSideEncryptionConfiguration"],
    ]


def old_providers_are_refused():
    shutil.copy(CHECKOUT / "terraform/versions.tf", ".")
    provider = Path("old/registry.terraform.io/hashicorp/aws/6.7.0/linux_amd64/terraform-provider-aws_v6.7.0")
    provider.parent.mkdir(parents=True)
    provider.touch()
    use_mirror(os.path.abspath("old"))
    terraform("init", "-input=false", fails_with="no available releases match")
    os.remove("versions.tf")


def an_upgrade_replaces_nothing():
    os.mkdir("module")
    archive = subprocess.run(["git", "archive", f"{RELEASED}:terraform"], cwd=CHECKOUT, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "--extract"], cwd="module", input=archive.stdout, check=True)
    configure()
    use_mirror(MIRROR)
    terraform("init", "-input=false")
    terraform("apply", "-auto-approve")
    protect()
    shutil.rmtree("module")
    shutil.copytree(CHECKOUT / "terraform", "module")
    assert (lost := plan()) == [], lost


def a_new_subnet_and_new_variables_replace_nothing():
    configure(brokers=4, variables="depends_on = [aws_subnet.private]")
    assert (lost := plan()) == [], lost
    configure(brokers=4, variables=NEW_VARIABLES, resources=KEYS)
    assert (lost := plan()) == [], lost
    terraform("apply", "plan")
    protect()
    assert instances()["orders-b3"]["KeyName"] == ec2.describe_key_pairs()["KeyPairs"][0]["KeyName"]


def a_broken_first_boot_is_replaced():
    before, broken = instances(), 'aws_instance.broker["b3"]'
    configure(4, "corrected", NEW_VARIABLES + 'unprotected = ["b3"]', KEYS)
    terraform("apply", "-auto-approve")
    configure(4, "corrected", NEW_VARIABLES, KEYS)
    assert (lost := plan(f"-replace=module.strandline.{broken}")) == [broken], lost
    terraform("apply", "plan")
    protect()
    after = instances()
    assert [name for name in before if before[name]["InstanceId"] != after[name]["InstanceId"]] == ["orders-b3"]
    assert "/corrected.deb" in Path("terraform.tfstate").read_text()


def a_refused_destroy_keeps_the_safeguards():
    before = safeguards()
    terraform("destroy", "-auto-approve", fails_with="OperationNotPermitted")
    assert len(instances()) == 4
    assert safeguards() == before


os.mkdir("cluster")
os.chdir("cluster")
ec2, s3 = start_moto()
old_providers_are_refused()
an_upgrade_replaces_nothing()
a_new_subnet_and_new_variables_replace_nothing()
a_broken_first_boot_is_replaced()
a_refused_destroy_keeps_the_safeguards()
