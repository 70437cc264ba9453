# Progress messages, waits and assertions for the tests that are shell scripts.
# shellcheck shell=bash

say() { current_step=$*; printf '\n== %s (%s s)\n' "$*" "$SECONDS"; }
# .ci/run repeats the lines that start with "Error: " at the end of its output.
fail() { printf 'Error: %s: %s\n' "${current_step:-${0##*/}}" "$*" >&2; exit 1; }

# await SECONDS WHAT COMMAND...: repeats COMMAND every `poll_interval` seconds until it succeeds.
await() {
    local until=$((SECONDS + $1)) what=$2
    shift 2
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt "$until" ] || fail "timed out waiting for $what"
        sleep "${poll_interval:-0.5}"
    done
}

# says TEXT COMMAND...: COMMAND must succeed and print TEXT.
says() { refuses 0 "$@"; }

# refuses CODE TEXT COMMAND...: COMMAND must exit with CODE and print TEXT.
refuses() {
    local code=$1 text=$2 output status=0
    shift 2
    output=$("$@" 2>&1) || status=$?
    [ $status = "$code" ] || fail "exited with code $status, not $code: $*: $output"
    grep -qF -- "$text" <<<"$output" || fail "did not print \`$text\`: $*: $output"
}
