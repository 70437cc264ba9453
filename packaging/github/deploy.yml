# Deploys this repository to Roadstead: main with `ctl up`, and each pull request as a preview.
# It needs the variables ROADSTEAD_DOWNLOAD_URL and ROADSTEAD_VERSION, and the secret ROADSTEAD_CREDENTIALS.
name: Deploy

on:
  push:
    branches: [main]
  pull_request:
    types: [opened, reopened, synchronize, closed]

permissions:
  contents: read

concurrency: deploy-${{ github.event.number || 'main' }}

defaults:
  run:
    shell: bash

jobs:
  deploy:
    # Pull requests from forks and from Dependabot get no secrets.
    if: github.event_name == 'push' || (github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]')
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Install ctl
        env:
          URL: ${{ vars.ROADSTEAD_DOWNLOAD_URL }}
          VERSION: ${{ vars.ROADSTEAD_VERSION }}
        run: |
          curl -fsSL "${URL:?}/v${VERSION:?}/install.sh" | sh -s -- --prefix "$RUNNER_TEMP/roadstead"
          echo "$RUNNER_TEMP/roadstead/bin" >>"$GITHUB_PATH"

      - name: Log in
        env:
          CREDENTIALS: ${{ secrets.ROADSTEAD_CREDENTIALS }}
        run: |
          base64 -d <<<"${CREDENTIALS:?}" | tar -xz -C "$RUNNER_TEMP"
          echo "ROADSTEAD_CONTEXT=$RUNNER_TEMP/github/context.toml" >>"$GITHUB_ENV"

      - name: Let Docker read the build cache
        if: github.event.action != 'closed'
        # Without the registry's CA certificate, the build is only slower.
        continue-on-error: true
        run: |
          login=$(ctl registry login --output json)
          directory=/etc/docker/certs.d/$(jq -r .address <<<"$login")
          sudo -n mkdir -p "$directory"
          jq -r .authority <<<"$login" | sudo -n tee "$directory/roadstead.crt" >/dev/null

      - name: Deploy main
        if: github.event_name == 'push'
        run: ctl up --builder docker | tee >(sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY")

      - name: Deploy the preview
        if: github.event_name == 'pull_request' && github.event.action != 'closed'
        env:
          PREVIEW: pr-${{ github.event.number }}
        run: ctl up --builder docker --preview "$PREVIEW" --expires 14d | tee >(sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY")

      - name: Delete the preview
        if: github.event.action == 'closed'
        env:
          PREVIEW: pr-${{ github.event.number }}
        # It may have expired.
        run: |
          projects=$(ctl ps --all --output json)
          [[ $projects != *"-$PREVIEW\""* ]] || ctl down --preview "$PREVIEW" --yes
