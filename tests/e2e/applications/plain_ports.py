"""statsd clients that keep one UDP socket each, and PostgreSQL on a published port with long, quiet queries.

Both bad releases have an invalid setting, and exit at the start. PostgreSQL has one replica, so it has no scale-in.
"""

from dataclasses import replace

from suite import images, runner
from suite.application import Application, Client, Program

sender = Program("python3 -B metrics.py", image="celery:5")
statsd = Application(
    "statsd",
    "metrics",
    "statsd",
    [Client(sender, "metric", interval=0.25, timeout=10, final_attempts=20)],
    variables={"BACKEND": "/app/receipts.cjs"},
    bad_variables={"BACKEND": "/app/missing.cjs"},
)

analyst = Program("python3 -B analyst.py")
postgres = Application(
    "postgres",
    "warehouse",
    "db",
    [
        # Two servers cannot share the volume, so there is a gap between them.
        Client(analyst, "short-query", interval=1, timeout=120, unavoidable_errors=("connection",)),
        Client(analyst, "long-query", interval=3600, timeout=90, slow=True),
    ],
    replicas=1,
    setup=("load-balancer create db", "target-group create db --tcp", "listener create --load-balancer db --port 5432 --tcp --target-group db"),
    create_flags="--load-balancer db:db:5432",
    variables={"WORK_MEM": "8MB"},
    bad_variables={"WORK_MEM": "8M"},
    scenarios=("release", "rollback", "bad-release", "drain"),
)

quiet_clients = [Client(analyst, "short-query", interval=1), Client(analyst, "quiet-query", interval=3600, timeout=400, slow=True)]
quiet_postgres = replace(postgres, name="postgres-quiet", clients=quiet_clients, scenarios=("steady",))

applications = runner.selected_applications(statsd, postgres, quiet_postgres)
if statsd in applications:
    images.load("celery")
    images.build("metrics", "node", {"metrics/app": "/app"})
if postgres in applications or quiet_postgres in applications:
    images.load("postgres")

runner.main(*applications)
