#!/bin/bash
# Writes web/vendor anew from npm. Those files are committed, so that `cargo build` needs no Node.js.
set -euo pipefail
vendor=$(dirname "$(realpath "$0")")/web/vendor
packages=(preact@11.3.0 htm@3.1.1 @xterm/xterm@6.0.0 @xterm/addon-fit@0.11.0)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
npm install --loglevel error --no-audit --no-fund --ignore-scripts --prefix "$work" "${packages[@]}"
mkdir -p "$vendor"
cd "$work/node_modules"

# A browser finds a module by its path alone, and source maps are not served.
copy() { sed -e 's|from"preact"|from"./preact.js"|' -e '/^\/\/# sourceMappingURL/d' "$1" >"$vendor/$2"; }
copy preact/dist/preact.mjs preact.js
copy preact/hooks/dist/hooks.mjs hooks.js
copy htm/dist/htm.mjs htm.js
copy @xterm/xterm/lib/xterm.mjs xterm.js
copy @xterm/xterm/css/xterm.css xterm.css
copy @xterm/addon-fit/lib/addon-fit.mjs xterm-fit.js
for package in "${packages[@]}"; do
    printf '==== %s\n\n%s\n\n' "$package" "$(cat "${package%@*}/LICENSE")"
done >"$vendor/LICENSES.txt"
