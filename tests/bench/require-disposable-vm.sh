#!/bin/bash
# Fails unless this is a virtual machine that its owner has marked as disposable. Swarm changes the kernel's
# settings, control groups and devices, which namespaces do not protect.
#
# A hypervisor alone is not enough, because many workstations and CI runners are virtual machines too.
set -euo pipefail

marker=/etc/roadstead-disposable-vm
if ! systemd-detect-virt --quiet --vm || [ ! -e $marker ]; then
    echo "error: Swarm can crash the machine, so it runs only in a disposable virtual machine" >&2
    echo "hint: create a virtual machine with systemd, run \`touch $marker\` in it, and run the benchmark there" >&2
    exit 1
fi
