# build.sh builds the site from this file. List every page in `nav`; its title is the page's first heading unless you give one.
site_name: Roadstead
site_description: A container orchestrator for your own hosts that works like Amazon ECS
docs_dir: ../../docs
# Links name the .html files, so that the site also works from a bucket or a local folder.
use_directory_urls: false
hooks: [hooks.py]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  custom_dir: theme
  # The site loads nothing from other hosts.
  font: false
  favicon: assets/favicon.svg
  icon:
    logo: material/anchor
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.tabs, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}

extra_css: [assets/manual.css]
extra_javascript: [assets/search.js]

markdown_extensions:
  - toc: {permalink: true, toc_depth: 3}

plugins:
  - search:
      # Also splits at the punctuation of flags and paths.
      separator: '[\s\-,:=/.()\[\]"`]+'

nav:
  - Getting started:
      - README.md
      - Introduction: project/introduction.md
      - getting-started/tutorial.md
      - getting-started/installation.md
      - getting-started/moving-from-ecs.md
      - Examples:
          - examples/README.md
          - examples/django.md
          - examples/nextjs.md
          - examples/wordpress.md
  - Guides:
      - Deploy a project:
          - guides/up.md
          - guides/releases.md
          - guides/environments.md
          - guides/compose.md
          - guides/variables.md
          - guides/apply.md
          - guides/github.md
      - Run services:
          - guides/definitions.md
          - guides/deployments.md
          - guides/readiness.md
          - guides/capacity.md
          - guides/secrets.md
          - guides/registry.md
      - Store data:
          - guides/recipes.md
          - guides/postgres.md
          - guides/volumes.md
          - guides/file-systems.md
      - Place and scale tasks:
          - guides/placement.md
          - guides/gpus.md
          - guides/clusters.md
          - guides/daemons.md
          - guides/scaling.md
          - guides/host-scaling.md
          - guides/schedules.md
      - Route traffic:
          - guides/routing.md
          - guides/names.md
          - guides/security-groups.md
          - guides/vpcs.md
      - Load balancer:
          - guides/load-balancer.md
          - guides/load-balancer/rules.md
          - guides/load-balancer/target-groups.md
          - guides/load-balancer/https.md
          - guides/load-balancer/acme.md
          - guides/load-balancer/protocols.md
          - guides/load-balancer/tcp.md
          - guides/load-balancer/shared-ports.md
          - guides/load-balancer/login.md
          - guides/load-balancer/cdn.md
          - guides/load-balancer/dns.md
          - guides/load-balancer/regions.md
          - guides/load-balancer/limits.md
          - guides/load-balancer/observe.md
          - guides/load-balancer/table-file.md
          - guides/load-balancer/differences.md
      - Monitor:
          - guides/console.md
          - guides/notifications.md
          - guides/logs.md
          - guides/log-forwarding.md
          - guides/metrics.md
          - guides/alarms.md
          - guides/cost.md
      - Diagnose:
          - guides/troubleshooting.md
          - guides/containers.md
          - guides/why.md
          - guides/operations/doctor.md
      - Operate a cluster:
          - guides/operations.md
          - guides/operations/procedures.md
          - guides/operations/people.md
          - guides/operations/backup.md
          - guides/operations/upgrade.md
          - guides/operations/patching.md
          - guides/operations/certificates.md
          - guides/operations/addresses.md
      - Run on AWS:
          - guides/ec2.md
          - guides/ec2-module.md
      - Use AWS tools:
          - guides/aws.md
          - guides/terraform.md
          - guides/cloudformation.md
          - guides/codedeploy.md
          - guides/events.md
          - guides/import.md
          - guides/migration.md
          - guides/express.md
  - Concepts:
      - Overview: concepts/overview.md
      - concepts/release.md
      - concepts/guarantees.md
      - concepts/network.md
      - concepts/security.md
  - Reference:
      - Commands:
          - reference/commands.md
          - reference/commands/deploy.md
          - reference/commands/inspect-and-debug.md
          - reference/commands/route-traffic.md
          - reference/commands/images-and-data.md
          - reference/commands/scale-and-monitor.md
          - reference/commands/operate-hosts.md
          - reference/commands/control-access.md
          - reference/commands/set-up-your-shell.md
      - reference/configuration.md
      - reference/extensions.md
      - reference/status.md
      - reference/limits.md
      - reference/hosts.md
      - reference/formats.md
      - reference/aws-compatibility.md
      - reference/cloudformation.md
      - reference/glossary.md
      - benchmarks.md
  - Changelog:
      - changelog/README.md
      - changelog/0.5.0.md
      - changelog/0.4.0.md
      - changelog/0.3.0.md
      - changelog/0.2.0.md
      - changelog/0.1.0.md
  - Contributing:
      - project/contributing.md
      - project/architecture.md
      - project/security.md
      - Design notes:
          - design/README.md
          - Control plane:
              - design/0003-the-raft-log-is-a-redb-file.md
              - design/0008-a-silent-host.md
              - design/0010-elections-ask-first.md
              - design/0042-copies-of-a-server.md
              - design/0021-load-balancers-judge-revisions.md
              - design/0043-starting-and-stopping.md
              - design/0044-two-versions.md
              - design/0045-full-hosts.md
              - design/0047-jobs.md
              - design/0051-stacks.md
              - design/0052-clients-of-acme-and-aws.md
              - design/0053-user-input.md
              - design/0025-roles-take-orders.md
              - design/0026-a-million-tasks.md
              - design/0049-cost-follows-the-change.md
              - design/0050-idle-hosts.md
              - design/0027-one-table-of-operations.md
              - design/0031-host-scaling.md
              - design/0033-notifications.md
          - Projects and data:
              - design/0023-names-in-raft-blobs-beside-it.md
              - design/0032-log-blocks.md
              - design/0034-projects.md
              - design/0035-volume-snapshots.md
              - design/0038-releases.md
              - design/0048-environments.md
              - design/0046-planning.md
              - design/0041-recipes.md
          - Security:
              - design/0007-certificates-from-a-token.md
              - design/0012-secrets-are-sealed.md
              - design/0036-permissions-at-the-effect.md
              - design/0039-delegation.md
          - Load balancer and network:
              - design/0004-drain-by-complete-reports.md
              - design/0013-two-processes-one-load-balancer.md
              - design/0014-bounds-and-waiting.md
              - design/0015-what-a-fault-costs.md
              - design/0016-http-1-1-on-hyper.md
              - design/0018-load-balancer-cpu.md
              - design/0019-targets-in-tls.md
              - design/0020-a-path-is-read-in-two-ways.md
              - design/0022-one-network-from-raft.md
          - Code and tests:
              - design/0009-a-simulation-below-the-loops.md
              - design/0024-the-console-needs-no-build.md
              - design/0028-build-time.md
              - design/0037-fault-test.md
              - design/0040-layers.md
