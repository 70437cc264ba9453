"""Django on gunicorn, behind nginx. It starts in 20 s, checks the host name, and has a 60 s export and a slow upload.

nginx is a service of its own in the Compose file, and a sidecar in the task definition. The bad release responds to /orders with 500.
"""

from suite import images, runner
from suite.application import Application, Client, Program

customer = Program("python3 -B customer.py")
clients = [
    Client(customer, "page", interval=0.33),
    Client(customer, "export", interval=5, timeout=90, slow=True),
    Client(customer, "upload", interval=5, timeout=70, slow=True),
]

images.build("shop", "django", {"shop/app": "/app"})
images.build("shop-sidecar", "webserver", {"shop/sidecar.conf": "/etc/nginx/conf.d/default.conf"})
runner.main(Application("django", "shop", "app", clients, web_service="nginx"))
