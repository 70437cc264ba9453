#!/bin/bash
# Prints a nextest filter for the tests of `make test-long`: those whose #[ignore] reason ends with that command. `make test` runs all
# other tests, including the ignored ones. nextest cannot filter by reason, so this script reads the source, and tests/layers checks it.
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck disable=SC2016 # an awk program
names=$(find agent cli controlplane lb proto tests -name '*.rs' -exec awk '
    /^ *#\[ignore = ".*`make test-long`"\]$/ { is_long = 1 }
    is_long && sub(/^ *(async )?fn /, "") { sub(/\(.*/, ""); print; is_long = 0 }' {} +)
echo "test(/(^|::)(${names//$'\n'/|})\$/)"
