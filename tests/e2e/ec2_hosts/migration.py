"""Follows docs/guides/migration.md. moto stands in for AWS, and a local PostgreSQL for the RDS instance. moto runs no ECS tasks."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import cloud
import cluster
from cloud import HOST, REGION, client
from cluster import attempt, ctl, fails
from moto.iam.access_control import IAMPolicyStatement

HERE = Path(__file__).parent
GUIDE = (HERE / "../../../docs/guides/migration.md").read_text()
POSTGRESQL = max(Path("/usr/lib/postgresql").glob("*/bin"))
REQUEST = f"curl --fail --resolve shop.example:443:{HOST} https://shop.example/"
VARIABLES = {
    "AWS_ENDPOINT_URL": cloud.ENDPOINT,
    "AWS_REGION": REGION,
    "AWS_ACCESS_KEY_ID": "test",
    "AWS_SECRET_ACCESS_KEY": "test",
    "CURL_CA_BUNDLE": "shop.pem",
    "ROADSTEAD_ENDPOINT": cluster.ENDPOINT,
    "TF_CLI_ARGS_apply": "-auto-approve",
    "TF_VAR_environment": json.dumps({"PGHOST": HOST, "DYNAMODB": f"http://{HOST}:5000", "AWS_EC2_METADATA_DISABLED": "true"}),
}


def shell(script):
    command = ["bash", "-ec", f"exec 2>&1; source {HERE}/../aws_clients/terraform_setup.sh\n{script}"]
    result = subprocess.run(command, env=os.environ | VARIABLES, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert result.returncode == 0, f"{script}\n{result.stdout}"
    print(script, result.stdout[-1000:], sep="\n", flush=True)
    return " ".join(result.stdout.split())


@contextlib.contextmanager
def database():
    """Yields a function that runs a statement. Connections over TCP need the password."""
    with tempfile.TemporaryDirectory() as data:
        shutil.chown(data, "nobody")

        def run(program, *arguments):
            return subprocess.check_output([POSTGRESQL / program, *arguments], user="nobody", cwd=data, env={"PGDATA": data}, text=True).strip()

        run("initdb", "--no-sync", "--username=shop", "--auth=trust")
        Path(data, "pg_hba.conf").write_text("local all all trust\nhost all all all password\n")
        run("pg_ctl", "start", "--log=log", f"--options=-h {HOST} -k {data}")
        try:
            yield lambda statement: run("psql", "-h", data, "-Atc", statement, "postgres", "shop")
        finally:
            run("pg_ctl", "stop", "--mode=immediate")


def rotate_password(sql, password):
    secret = client("rds").describe_db_instances()["DBInstances"][0]["MasterUserSecret"]["SecretArn"]
    client("secretsmanager").put_secret_value(SecretId=secret, SecretString=json.dumps({"username": "shop", "password": password}))
    sql(f"ALTER USER shop PASSWORD '{password}'")


def records():
    route53 = client("route53")
    zone = route53.list_hosted_zones()["HostedZones"][0]["Id"]
    return [record for record in route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"] if record["Type"] == "A"]


def expect_share(percent):
    weights = {record["ResourceRecords"][0]["Value"] if "AliasTarget" not in record else "ecs": record.get("Weight", 0) for record in records()}
    assert weights == {HOST: percent, "ecs": 100 - percent}, records()


def service_in_aws():
    (service,) = client("ecs").describe_services(cluster="shop", services=["web"])["services"]
    return service["taskDefinition"], service["desiredCount"], service["status"]


def check_advice():
    """Without the settings, the stop reason and `ctl doctor` recommend the commands that the guide runs."""
    advice = [f"ctl setting set aws-accounts {cloud.ACCOUNT}", "ctl setting set aws-secrets true"]
    assert all(command in GUIDE for command in advice)
    definition = client("ecs").describe_task_definition(taskDefinition="web")["taskDefinition"]
    fields = {name: definition[name] for name in ["containerDefinitions", "memory", "taskRoleArn", "executionRoleArn"]}
    ctl("task-definition register -", json.dumps({"family": "early", **fields}))
    fails("task run early --wait", "rds!db-", *advice)
    report = attempt("doctor -o json").stdout
    assert all(text in report for text in ["no credentials for role", *advice]), report


def follow_guide(sql):
    importing, prepare, start, redeploy, shift_part, shift_all, go_back, clean_up = re.findall("```sh\n(.*?)```", GUIDE, re.DOTALL)
    before = service_in_aws()
    assert "AWS rotates it" in shell(importing)
    check_advice()
    for name, text in re.findall(r"```hcl (\S+)\n(.*?)```", GUIDE, re.DOTALL):
        Path(name).write_text(text)
    assert "changed, 0 destroyed" in shell(prepare)
    expect_share(0)
    shell(start)
    fails("task run early --wait", "cannot assume execution role")
    assert "migration.md" not in attempt("doctor -o json").stdout

    rotate_password(sql, "second")
    shell(f"! {REQUEST}")
    shell(redeploy)
    for script, percent in [(shift_part, 10), (shift_all, 100), (go_back, 0)]:
        shell(script)
        expect_share(percent)
        shell(REQUEST)
    shell(clean_up)
    assert "web" not in attempt("service list --cluster shop").stdout
    assert service_in_aws() == before
    assert sql("SELECT count(*) FROM orders") == "4"


def main(image):
    # moto crashes on a trust statement that names only a service. In AWS, such a statement does not apply to a user.
    IAMPolicyStatement.is_unknown_principal = lambda _, principal: "Service" in (principal or {})
    cloud.Moto()
    iam = client("iam")
    iam.create_user(UserName="roadstead")
    iam.put_user_policy(UserName="roadstead", PolicyName="roles", PolicyDocument=cloud.policy(Action="sts:AssumeRole", Resource="*"))
    key = iam.create_access_key(UserName="roadstead")["AccessKey"]
    cloud.openssl("req -x509 -newkey rsa:2048 -nodes -keyout shop.key -out shop.pem -subj /CN=shop.example -addext subjectAltName=DNS:shop.example")
    Path(".aws").mkdir()
    Path(".aws/credentials").write_text(f"[default]\naws_access_key_id = {key['AccessKeyId']}\naws_secret_access_key = {key['SecretAccessKey']}\n")
    agent = cluster.agent(f"--endpoint {cluster.ENDPOINT}")
    balancer = cluster.running(f"ctl load-balancer run --data-dir lb --endpoint {cluster.ENDPOINT}", lambda log: "routing table" in log)
    try:
        with database() as sql, cluster.server(), agent, balancer:
            ctl(f"image import {image} --data-dir agent")
            shell(f"cp {HERE}/migration.tf {HERE}/migration_app.py .; terraform init; terraform apply")
            sql("CREATE TABLE orders (id serial)")
            rotate_password(sql, "first")
            follow_guide(sql)
    finally:
        attempt("agent delete --data-dir agent")
