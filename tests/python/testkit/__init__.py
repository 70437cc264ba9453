"""Code that the Python tests share. `tests/tools/isolate.sh` puts this package on PYTHONPATH.

commands    runs `ctl` and other programs, and checks their output
waiting     polls until a condition holds
aws         boto3 clients for the cluster, and expected API errors
seaweedfs   an S3 server outside the cluster

Importing the package starts no process, and needs only the standard library.
"""

from .commands import contains, ctl, execute, output, query, run, try_output
from .waiting import eventually, eventually_contains

__all__ = [
    "contains",
    "ctl",
    "eventually",
    "eventually_contains",
    "execute",
    "output",
    "query",
    "run",
    "try_output",
]
