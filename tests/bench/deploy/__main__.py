"""Sets the machines up, runs the rows and prints the tables. The exit code is 1 if a row has failed."""

import os
import sys
import time
from pathlib import Path

from . import application, disk, schedule, settings
from .network import Network, configure
from .process import BenchmarkError
from .table import Results
from .testbed import Testbed


def main() -> int:
    # Nothing is stopped or deleted here: the processes and mounts end with the namespaces, and isolate.sh removes the rest.
    if "ROADSTEAD_HOST_NETWORK" not in os.environ or os.getppid() != 1:
        settings.reject("the benchmark needs the namespaces of tests/tools/isolate.sh")
    options = settings.from_environment()

    # isolate.sh recognises the folder by this name.
    folder = Path(f"/tmp/rs{os.getpid()}d")
    folder.mkdir()
    disk.mount(folder)
    downloads = application.download(options.image, folder)
    start = time.monotonic()

    logs = settings.TARGET / "bench-deploy" / time.strftime("%Y%m%d-%H%M%S") if options.keep_logs else folder / "logs"
    logs.mkdir(parents=True)
    if options.keep_logs:
        print(f"the logs are in {logs}", file=sys.stderr)
    configure(*(f"mount --mkdir -t tmpfs tmpfs {path}" for path in ("/run", "/dev/shm", "/var/lib/containers")))

    results = Results()
    try:
        testbed = Testbed(options, downloads, Network(folder, logs), results)
    except BenchmarkError as error:
        sys.exit(f"error: cannot set the machines up: {error}\nhint: KEEP=1 keeps the logs")
    schedule.run(testbed)

    megabytes = sum(archive.stat().st_size for archive in downloads.iterdir()) / 1e6
    print(f"\nThe {options.image} image has {megabytes:.0f} MB unpacked, and is built with {options.builder} {testbed.developer.version}.")
    results.print_tables({cluster.name: cluster.version for cluster in testbed.clusters})
    print(f"\nRepeated rows show the median, with the range in brackets. The run took {time.monotonic() - start:.0f} s.")
    return 1 if results.failures else 0


sys.exit(main())
