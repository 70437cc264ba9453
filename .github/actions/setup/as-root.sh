#!/bin/bash
# Runs a command as root with the runner's toolchain, and gives the files back so that later steps can read them.
trap 'sudo chown -R "$USER" . "$HOME/.cargo"' EXIT
sudo --preserve-env env HOME="$HOME" PATH="$PATH" "$@"
