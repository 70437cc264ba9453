#!/bin/bash
# Compiles a crate of the workspace for `make fuzz`. Only the crates with fuzz targets get coverage instrumentation, and only the small
# ones are optimised, so that the build takes minutes.
set -euo pipefail

coverage=(-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-{level=4,inline-8bit-counters,pc-table,trace-compares})
flags=()
if [[ " $* " =~ \ --crate-name\ roadstead_(archive|logs|scan|wire)\  ]]; then
    flags+=("${coverage[@]}" -Copt-level=1 -Coverflow-checks=on)
elif [[ " $* " =~ \ --crate-name\ roadstead_(agent|compose|lb)\  && " $* " == *" --test "* ]]; then
    flags+=("${coverage[@]}")
fi
if [[ " $* " == *" --test "* ]]; then
    libraries=(/usr/lib/llvm-*/lib/libFuzzer.a)
    flags+=(-Clink-arg={-Wl\,-Bstatic,"${libraries[-1]}",-lstdc++,-lm,-lgcc_eh,-lgcc,-lc})
fi
exec "$@" "${flags[@]}"
