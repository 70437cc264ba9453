#!/bin/bash
# Runs ESLint and `tsc --checkJs` on the console and its tests, and ESLint on the test applications.
# unchecked.txt lists the files that predate these checks: do not add to it.
set -euo pipefail
cd "$(dirname "$0")/../.."
tools=target/javascript/node_modules/.bin
unchecked=tests/javascript/unchecked.txt

find controlplane/console/web tests/e2e/{applications,console,stacks} -name '*.js' -o -name '*.[cm]js' | grep -vxFf $unchecked |
    xargs $tools/eslint --config tests/javascript/eslint.config.mjs --max-warnings 0

# tsc cannot exclude an imported file, so this drops the errors of unchecked files. It exits with code 2 when it has reported errors.
{ $tools/tsc --checkJs --project tests/javascript --pretty false || [ $? = 2 ]; } | awk -F '(' '
    NR == FNR { unchecked[$0]; next }
    /^[^ ]/ { is_checked = !($1 in unchecked) }
    is_checked { print; failed = 1 }
    END { exit failed }' $unchecked -
