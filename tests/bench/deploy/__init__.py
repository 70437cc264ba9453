"""Measures deployments from commit to live, on three hosts with default settings. Run it with `tests/bench/run.sh DIRECTORY deploy`.

    settings        the environment variables that select the image, the builder and the rows
    schedule        the order of the rows, and their failures
    image_rows      the rows that move an image; they need the CPU, so they run one at a time
    waiting_rows    the rows that wait for a timer; they run at the same time
    table           the results, and their output
    testbed         what the rows share: the machines, the sides and the current release
    roadstead       one side: a cluster as `ctl cluster bootstrap` installs it
    kamal           the other side: what Kamal does, with a plain registry and `ctr`
    application     the project and its commits; `engine` builds it
    announcements   what the application reports when it is ready
    clients         the visitor, and the load of a spike
    network         machines as network namespaces on 1 Gbit/s links; `process` runs their commands, and `disk` has their data

All machines share this machine's cores and disk, so three hosts that unpack an image take longer than real ones do, on every side.
Times are wall-clock times, so that they can be compared with those of the application and the API.
"""
