#!/bin/bash
# Prints a nextest filter for the tests of a make target.
#
#   tests/tools/tests-of.sh test|test-extended|test-long
#
# A test belongs to the target with which its #[ignore] reason ends, and without that attribute to `make test`. nextest cannot filter by
# reason, so this script reads the source, and tests/layers checks it.
set -euo pipefail
cd "$(dirname "$0")/../.."

marked() {
    local names
    # shellcheck disable=SC2016 # an awk program
    names=$(find agent cli controlplane lb proto tests -name '*.rs' -exec awk -v target="$1" '
        $0 ~ "^ *#\\[ignore = \".*`make " target "`\"\\]$" { is_marked = 1 }
        is_marked && sub(/^ *(async )?fn /, "") { sub(/\(.*/, ""); print; is_marked = 0 }' {} +)
    echo "test(/(^|::)(${names//$'\n'/|})\$/)"
}

case ${1-} in
    test) echo "(all() - $(marked test-extended) - $(marked test-long))" ;;
    test-extended | test-long) marked "$1" ;;
    *) echo "usage: $0 test|test-extended|test-long" >&2; exit 2 ;;
esac
