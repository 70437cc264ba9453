"""docs/examples/django: Django with PostgreSQL, a migration and a worker.

The worker must ship each accepted order once. The bad release responds to /orders with 500.
"""

from suite import images, runner
from suite.application import EXAMPLES, RELEASES, Application, Client, Program

clients = [Client(Program("python3 -B buyer.py"), "order", interval=0.33)]

images.load("postgres")
images.build("store", "django", {f"{EXAMPLES}/django": "/app", "store/versioned.py": "/app/versioned.py"})
runner.main(Application("store", "store", "web", clients, example="django", web_service="web", web_port=8000, scenarios=RELEASES, ways=("up",)))
