"""One file system for the data of all machines."""

import shutil
import subprocess
from pathlib import Path

from .network import configure


def mount(folder: Path) -> None:
    """Mounts an empty ext4 on the folder. It is a file on the folder's disk, and disappears with the benchmark's mount namespace.

    A run unpacks about a million files. Deleting them one by one takes an hour on a disk that is mounted with `discard`.
    """
    backing_file = folder.with_suffix(".ext4")
    with backing_file.open("xb") as file:
        file.truncate(shutil.disk_usage(folder).free)
    try:
        configure(
            f"mkfs.ext4 -q -E nodiscard,lazy_itable_init=1,lazy_journal_init=1 {backing_file}",
            f"mount -o loop,noinit_itable {backing_file} {folder}",
        )
    finally:
        backing_file.unlink()

    # Without direct I/O, every block would be copied through the page cache twice.
    device = subprocess.check_output(["findmnt", "--noheadings", "--output", "SOURCE", folder], text=True).strip()
    configure(f"losetup --direct-io=on {device}")
