"""FastAPI with a confirmation link. Its GET has a side effect, so no click may be recorded twice.

Every version responds to a fifth of the clicks with 500, after it has recorded them. The bad release does that for every click.
"""

from suite import images, runner
from suite.application import RELEASES, Application, Client, Program

subscriber = Program("python3 -B subscriber.py")
clients = [Client(subscriber, "click", interval=0.2, final_attempts=20, background_errors=("the mail server is busy",))]

images.build("newsletter", "fastapi", {"newsletter/app": "/app"})
runner.main(Application("fastapi", "newsletter", "api", clients, web_service="api", web_port=8000, scenarios=RELEASES, ways=("up",)))
