"""RabbitMQ with a publisher and a worker. The broker is the released service, and stores its queues under its host name.

Each confirmed job must run once, and a backlog that was queued before the release must be complete after it. The bad release has an
invalid setting, and exits at the start. Releases change only the configuration, because a broker's newer image may have converted its
data, and is therefore not rolled back.
"""

from suite import images, runner
from suite.application import RELEASES, Application, Client, Program

publisher = Program("python3 -B publisher.py", image="queues:1")
clients = [
    # Two brokers cannot share the volume. The publisher waits for the next one, but cannot repeat a message that may have arrived.
    Client(publisher, "job", interval=1, timeout=180, sequential=True, unavoidable_errors=("closed before the confirmation",)),
    Client(publisher, "backlog", interval=3600, timeout=300, slow=True, logged=False, durable=True),
]

images.load("rabbitmq")
images.build("invoices", "queues", {"invoices/app": "/app"})
runner.main(Application("rabbitmq", "invoices", "broker", clients, replicas=1, scenarios=RELEASES, ways=("up",)))
