#!/bin/bash
# Fails if the machine code of the tests' `ctl` has grown past its budget. Build time grows with it.
#
#   tests/tools/code-size.sh CTL
#
# Raise the budget only after looking for the cause: docs/design/0028-build-time.md says how. Lower it when the code has shrunk.
set -euo pipefail

# In kilobytes, for x86-64 and Rust 1.95.
budget=147500

[ $# -eq 1 ] || { echo "usage: $0 CTL" >&2; exit 2; }
bytes=$(size -A "$1" | awk '$1 == ".text" { print $2 }')
used=$((${bytes:?"$1 has no code section"} / 1000))
if [ $used -gt $budget ]; then
    echo "$0: ctl has $used kB of code, and the budget is $budget kB. Remove the cause, or raise the budget in this script." >&2
    exit 1
fi
echo "ctl has $used kB of code; the budget is $budget kB"
