"""boto3 and watchtower find the region, the endpoint and the credentials inside a task."""

from harness import REGION, logs, messages, python, register, result, start, task_role

identity = result(start(register("shop", python("write_logs.py"), taskRoleArn=task_role("logs:*"))))
assert ":assumed-role/app/" in identity["arn"] and identity["region"] == REGION, identity
assert "exec-env/AWS_ECS_EC2" in identity["agent"], identity
assert messages("shop", "orders") == ["first", '{"order": 2}']
[group] = logs.describe_log_groups(logGroupNamePrefix="shop")["logGroups"]
assert group["retentionInDays"] == 7, group
assert logs.list_tags_for_resource(resourceArn=group["logGroupArn"])["tags"] == {"team": "shop"}
