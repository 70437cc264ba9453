"""RQ workers on Redis. One is usually busy, and the other is idle in a blocking read. Each job must run once, also in the bad release.

The bad release has an invalid setting, and exits at the start.
"""

from suite import images, runner
from suite.application import RELEASES, Application, Client, Program

enqueuer = Program("python3 -B enqueuer.py", image="queues:1")
clients = [Client(enqueuer, "job", interval=1, timeout=60, durable=True)]

images.load("redis")
images.build("thumbnails", "queues", {"thumbnails/app": "/app"})
runner.main(Application("rq", "thumbnails", "worker", clients, scenarios=RELEASES, ways=("up",)))
