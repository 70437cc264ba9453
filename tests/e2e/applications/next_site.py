"""docs/examples/nextjs: Next.js with a server action, in Chromium. tests/images/nextjs.sh builds it.

An open tab presses a form's button and never reloads. It posts an action ID that only its own build knows, so it must stay on the old
tasks while they run. Its later errors are expected, and must not roll the release back. The bad release responds to each page with 500.
"""

from suite import images, runner
from suite.application import RELEASES, Application, Client, Program

shopper = Program("node shopper.mjs")
clients = [
    Client(shopper, "open-tab", interval=1, sequential=True, open_page=True),
    Client(shopper, "new-visitor", timeout=90, sequential=True),
]

images.load("nextjs")
runner.main(
    Application("nextjs", "storefront", "web", clients, example="nextjs", web_service="web", web_port=3000, scenarios=RELEASES, ways=("up",))
)
