name: Nightly

on:
  schedule:
    - cron: 17 2 * * *
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3]
    steps:
      - uses: actions/checkout@v5
        # The upgrade tests build earlier releases.
        with: {fetch-depth: 0}
      - uses: ./.github/actions/setup
        with: {cache: test}
      - run: as-root make test-long PART=${{ matrix.part }}/3
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: long-${{ matrix.part }}
          path: target/test-logs

  faults:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        flags: [MINUTES=60, MINUTES=30 POSTGRES=1]
    steps:
      - uses: actions/checkout@v5
        # The upgrade tests build earlier releases.
        with: {fetch-depth: 0}
      - uses: ./.github/actions/setup
        with: {cache: test}
      - run: as-root make test-faults SEED=${{ github.run_number }} ${{ matrix.flags }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: faults-${{ strategy.job-index }}
          path: target/test-logs

  install:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        # Cargo cannot fetch from a shallow clone.
        with: {fetch-depth: 0}
      - uses: ./.github/actions/setup
        with: {cache: test}
      - run: as-root make test-install

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/setup
        with: {cache: check}
      - run: as-root make advisories VAGRANT=no
