"""One service behind a TCP_UDP listener, and behind an HTTP listener with a rewrite and a web ACL."""

import json
import socket
from pathlib import Path

from testkit import ctl, eventually_contains, try_output
from testkit.aws import client, rejected

ecs, elb, ec2, ssm, kms, waf = map(client, ["ecs", "elbv2", "ec2", "ssm", "kms", "wafv2"])


def apply(project):
    Path("project.json").write_text(json.dumps(project))
    return ctl("apply project.json", code=None)


def datagram(port=8001):
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(0.5)
        udp.connect(("127.0.0.1", port))
        udp.send(b"hello")
        try:
            return udp.recv(100).decode()
        except OSError:
            return "no reply"


key = kms.create_key()["KeyMetadata"]["Arn"]
for value in "pinned", "newest":
    ssm.put_parameter(Name="/version", Value=value, Type="SecureString", KeyId=key, Overwrite=True)
firewall = ec2.create_security_group(GroupName="front", Description="front")["GroupId"]
ingress = {"GroupId": firewall, "FromPort": 8001, "ToPort": 8001, "CidrIp": "0.0.0.0/0"}
ec2.authorize_security_group_ingress(IpProtocol="tcp", **ingress)

container = {
    "name": "app",
    "image": "sample:v1",
    "memory": 32,
    "portMappings": [{"containerPort": 8080, "protocol": protocol} for protocol in ("tcp", "udp")],
    "secrets": [{"name": "VERSION", "valueFrom": "arn:aws:ssm:eu-west-1:123456789012:parameter/version:1"}],
}
rule = {
    "priority": 1,
    "targetGroup": "http",
    "conditions": [{"field": "path-pattern", "regexValues": ["^/wait/[0-9]+$"]}],
    "transforms": [{"type": "url-rewrite", "urlRewriteConfig": {"rewrites": [{"regex": "^/wait/(.*)", "replace": "/slow?ms=$1"}]}}],
}
both = {"port": 8001, "protocol": "TCP_UDP", "targetGroup": "both"}
project = {
    "targetGroups": [{"name": "http"}, {"name": "both", "protocol": "TCP_UDP"}],
    "loadBalancers": [
        {"name": "web", "listeners": [{"port": 8000, "targetGroup": "http", "rules": [rule]}]},
        {"name": "network", "type": "network", "securityGroups": [firewall], "listeners": [both]},
    ],
    "services": [
        {
            "serviceName": "app",
            "desiredCount": 1,
            "taskDefinition": {"containerDefinitions": [container]},
            "loadBalancers": [{"targetGroupArn": name, "containerName": "app", "containerPort": 8080} for name in ("http", "both")],
        }
    ],
}
print(apply(project))
CURL = "curl --silent --include http://127.0.0.1"
eventually_contains(f"{CURL}:8001/", "\npinned ")
eventually_contains(f"{CURL}:8000/wait/1", "HTTP/1.1 200")
assert "path-pattern~^/wait/[0-9]+$" in try_output("ctl rule list web:8000")

assert datagram() == "no reply"
eventually_contains("ctl status", "admits any client on UDP 8001")
ec2.authorize_security_group_ingress(IpProtocol="udp", **ingress)
eventually_contains(datagram, "pinned ")

project["loadBalancers"][0]["scheme"] = "internal"
rejection = apply(project)
assert all(part in rejection for part in ("internet-facing", "scheme of a load balancer cannot be changed", "load-balancer delete web")), rejection

visibility = {"VisibilityConfig": {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False, "MetricName": "web"}}
office = waf.create_ip_set(Name="office", Scope="REGIONAL", IPAddressVersion="IPV4", Addresses=["192.0.2.0/24"])["Summary"]
allow = {"Name": "office", "Priority": 0, "Action": {"Allow": {}}, "Statement": {"IPSetReferenceStatement": {"ARN": office["ARN"]}}, **visibility}
acl = waf.create_web_acl(Name="web", Scope="REGIONAL", DefaultAction={"Block": {}}, Rules=[allow], **visibility)["Summary"]
arns = {balancer["LoadBalancerName"]: balancer["LoadBalancerArn"] for balancer in elb.describe_load_balancers()["LoadBalancers"]}
rejected(waf.associate_web_acl, "application load balancer", WebACLArn=acl["ARN"], ResourceArn=arns["network"])
waf.associate_web_acl(WebACLArn=acl["ARN"], ResourceArn=arns["web"])
eventually_contains(f"{CURL}:8000/", "HTTP/1.1 403")


def current(summary):
    return {"Scope": "REGIONAL", **{field: summary[field] for field in ("Name", "Id", "LockToken")}}


rejected(waf.delete_web_acl, "Load balancer web uses", **current(acl))
rejected(waf.delete_ip_set, "Web ACL web uses", **current(office))
waf.update_ip_set(Addresses=["127.0.0.1/32"], **current(office))
rejected(waf.update_ip_set, "WAFOptimisticLockException", Addresses=[], **current(office))
eventually_contains(f"{CURL}:8000/", "\npinned ")

kms.disable_key(KeyId=key)
[task] = ecs.run_task(taskDefinition="app")["tasks"]
eventually_contains(lambda: ecs.describe_tasks(tasks=[task["taskArn"]])["tasks"][0].get("stoppedReason", ""), "is disabled")
