"""Celery workers on Valkey, with 60 s jobs. The bad release crashes 15 s into every start."""

from suite import images, runner
from suite.application import Application, Client, Program

producer = Program("python3 -B producer.py", image="celery:5")
clients = [
    # A worker can take one more job in the second after SIGTERM. It returns that job to the queue only after its long jobs have finished.
    Client(producer, "short-job", interval=1, timeout=120),
    Client(producer, "long-job", interval=10, timeout=120, slow=True),
]

images.load("valkey")
images.build("reports", "celery", {"reports/app": "/app"})
setup = ("service create valkey --task-definition valkey",)
runner.main(Application("celery", "reports", "worker", clients, setup=setup, crashes_after_verdict=True))
