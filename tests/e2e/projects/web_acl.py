"""Attaches a web ACL, which only the AWS API can do."""

import boto3
from testkit import query


def block_with_web_acl(balancer, address):
    key = query("access-key create")["AccessKey"]
    waf = boto3.client("wafv2", "us-east-1", endpoint_url="http://127.0.0.1:7480", aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])
    quiet = {"VisibilityConfig": {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False, "MetricName": "shop"}}
    addresses = waf.create_ip_set(Name="bad", Scope="REGIONAL", IPAddressVersion="IPV4", Addresses=[f"{address}/32"])["Summary"]["ARN"]
    rule = {"Name": "bad", "Priority": 1, "Action": {"Block": {}}, "Statement": {"IPSetReferenceStatement": {"ARN": addresses}}, **quiet}
    acl = waf.create_web_acl(Name="shop", Scope="REGIONAL", DefaultAction={"Allow": {}}, Rules=[rule], **quiet)["Summary"]["ARN"]
    waf.associate_web_acl(WebACLArn=acl, ResourceArn=balancer)
