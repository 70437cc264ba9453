"""Airflow's ECS operators register a definition, run it and deregister it. The logs stay readable."""

from datetime import timedelta
from types import SimpleNamespace

from airflow.exceptions import AirflowException
from airflow.providers.amazon.aws.hooks.logs import AwsLogsHook
from airflow.providers.amazon.aws.operators import ecs as operators
from harness import LOG_GROUP, VOLUMES, container, stream

xcom = {}
instance = SimpleNamespace(dag_id="reports", task_id="run", run_id="1", map_index=-1, xcom_push=lambda key, value: xcom.update({key: value}))


def execute(operator, **arguments):
    """Runs an operator without Airflow's scheduler and database."""
    return operator(task_id="step", aws_conn_id=None, **arguments).execute({"ti": instance})


def run(script):
    return execute(
        operators.EcsRunTaskOperator,
        cluster="reports",
        task_definition=definition,
        overrides={"containerOverrides": [{"name": "app", "command": ["sh", "-c", script]}]},
        container_name="app",
        awslogs_group=LOG_GROUP,
        awslogs_stream_prefix="ecs",
        awslogs_fetch_interval=timedelta(seconds=1),
        reattach=True,
        waiter_delay=0.1,
        waiter_max_attempts=1200,
    )


execute(operators.EcsCreateClusterOperator, cluster_name="reports")
definition = execute(
    operators.EcsRegisterTaskDefinitionOperator,
    family="report",
    container_definitions=[container(["false"])],
    register_task_kwargs={"volumes": VOLUMES},
)

# The operator reads the end of the log as soon as the task has stopped, for its error message and for its result.
try:
    run("echo the table is missing; exit 3")
except AirflowException as error:
    assert "the table is missing" in str(error), error
else:
    raise AssertionError("the operator ignored the exit code")
for _ in range(5):
    last_line = run("seq 3")
    assert last_line == "3", last_line

execute(operators.EcsDeregisterTaskDefinitionOperator, task_definition=definition)
execute(operators.EcsDeleteClusterOperator, cluster_name="reports")
events = AwsLogsHook(aws_conn_id=None).get_log_events(LOG_GROUP, stream(xcom["ecs_task_arn"]))
assert [event["message"] for event in events] == ["1", "2", "3"]
