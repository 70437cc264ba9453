"""The example's settings, with a middleware that names the version in each response, and fails orders in the bad release."""

import os

from shop import settings

VERSION = os.environ["VERSION"]

globals().update({name: value for name, value in vars(settings).items() if name.isupper()})
MIDDLEWARE = ["versioned.middleware", *settings.MIDDLEWARE]


def middleware(get_response):
    def handle(request):
        if VERSION == "3" and request.path == "/orders":
            raise RuntimeError("column orders.discount does not exist")

        response = get_response(request)
        response["X-Version"] = VERSION
        return response

    return handle
