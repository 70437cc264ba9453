name: Set up
description: Installs Rust and the tools that tests/setup.sh cannot install, and defines `as-root`.

inputs:
  cache:
    description: The name of the build cache. Without one, no third-party action runs, which is how a release is built.
    default: ""

runs:
  using: composite
  steps:
    - name: Install the minimum supported Rust
      shell: bash
      run: |
        version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
        rustup default "$version"

    - if: inputs.cache != ''
      uses: Swatinem/rust-cache@v2
      with:
        shared-key: ${{ inputs.cache }}

    - if: inputs.cache != ''
      uses: actions/setup-node@v6
      with:
        node-version-file: .node-version

    - if: inputs.cache != ''
      uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none

    - name: Prepare the runner
      if: runner.os == 'Linux'
      shell: bash
      run: |
        # The build and the test images need the space.
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
        sudo apt-get -qq update
        sudo apt-get -qq install debian-archive-keyring
        # The runner has the AWS CLI 2, which the tests expect at Debian's path.
        [ -e /usr/bin/aws ] || sudo ln -s "$(command -v aws)" /usr/bin/aws
        sudo install "$GITHUB_ACTION_PATH/as-root.sh" /usr/local/bin/as-root
