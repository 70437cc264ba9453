"""boto3 clients for the cluster that `ctl` is connected to, and expected API errors."""

import functools

import boto3
from botocore.exceptions import ClientError

from .commands import query


@functools.cache
def environment():
    """Returns the variables that point AWS clients at the cluster."""
    return query("aws env")


def client(service, key=None, secret=None):
    """Returns a client with the given access key, or by default with the operator's."""
    variables = environment()
    return boto3.client(
        service,
        "eu-west-1",
        endpoint_url=variables["AWS_ENDPOINT_URL"],
        aws_access_key_id=key or variables["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=secret or variables["AWS_SECRET_ACCESS_KEY"],
    )


def rejected(call, expected, **request):
    """Checks that a request fails with an error whose code or message contains `expected`."""
    try:
        call(**request)
    except ClientError as error:
        assert expected in str(error), error
    else:
        raise AssertionError(f"{request} was accepted")
