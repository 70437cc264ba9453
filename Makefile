# Build, test and release targets, for developers and CI. `make demo` and `make test` install missing dependencies, and print the
# reason for each one.

SHELL := /bin/bash
# `make package ARCH=aarch64` cross-compiles.
native := $(shell uname -m)
ARCH := $(native)
machine := $(ARCH)-unknown-linux-gnu
ifneq ($(native),aarch64)
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER ?= aarch64-linux-gnu-gcc
endif
# Unoptimised binaries, for the demo and the tests.
binaries := $(CURDIR)/target/$(machine)/debug
# Optimised binaries, for packages and benchmarks.
optimised := $(CURDIR)/target/$(machine)/dist

# Link statically, so that one binary runs on every host, and so that the sample service's image needs no other files.
static := -C target-feature=+crt-static
# The compiler is about an eighth faster when its allocator uses huge pages.
environment := MALLOC_CONF=thp:always,metadata_thp:always CARGO_BUILD_TARGET=$(machine)
cargo-optimised := $(environment) RUSTFLAGS="$(static)" cargo
# Tests start `ctl` thousands of times, and an unoptimised `ctl` has half a million relocations. Only packages are position-independent.
unoptimised := $(environment) RUSTFLAGS="$(static) -C relocation-model=static"
cargo := $(unoptimised) cargo
# Incremental compilation slows a first build down. Only `make test-server` and `make test-e2e` use it.
export CARGO_INCREMENTAL ?= 0
programs := -p roadstead-cli --bin ctl -p roadstead-tests --bin load --bin sample-service
build-tests := $(cargo) build --locked --workspace --bins
# The weights in .config/nextest.toml assume six slots for each core.
slots := --test-threads $$((6 * $$(nproc)))
# A mirror of Terraform's AWS provider; see tests/tools/skipped.sh.
export TERRAFORM_PROVIDERS ?= /opt/tf-plugins

.PHONY: build client build-optimised demo demo-down docs package package-macos release release-packages release-site advisories test test-extended test-server test-e2e test-long test-faults test-applications test-bootstrap test-install test-systemd test-distribution test-arm64 test-vm test-containerd2 test-nfs test-full-host test-vagrant screenshots fuzz simulate check lint bench bench-lb bench-logs bench-network bench-volumes bench-server

# Builds the binaries for the demo and the tests. Naming an example makes Cargo enable the test-only features, so `make test` does not
# have to recompile anything.
build:
	$(cargo) build --locked --workspace --bin ctl --bin load --bin sample-service --example table_file

# Builds `ctl` without the server, the agent and the load balancer. This also works on macOS.
client:
	CARGO_PROFILE_DEV_PANIC=abort $(if $(filter Linux,$(shell uname -s)),$(cargo),cargo) build --locked --target-dir target/client -p roadstead-cli --no-default-features

build-optimised:
	$(cargo-optimised) build --locked --profile dist $(programs) $(more)

demo:
	@tests/tools/preflight.sh $@
	tests/setup.sh build run
	$(MAKE) build
	packaging/demo.sh "$(binaries)"

demo-down:
	packaging/demo-down.sh "$(binaries)"

# `test` runs the unit, in-process and simulation tests, and the main end-to-end tests. `test-extended` runs the tests that need more
# tools or time. PART=1/3 runs the first third of the tests, and also works with `make test-long`.
test test-extended:
	@tests/tools/preflight.sh $@
	tests/setup.sh build
	$(unoptimised) PROPTEST_RNG_SEED=16 ROADSTEAD_CTL="$(binaries)/ctl" tests/run.sh $@

# Runs the server's in-process tests, or only those whose name contains TEST. This is the quickest check while you edit a handler.
test-server:
	tests/setup.sh compile
	CARGO_INCREMENTAL=1 cargo test --locked --target-dir target/server -p roadstead-server --lib $(TEST)

# Runs the end-to-end tests whose name contains TEST, one at a time, without building the unit tests.
test-e2e:
	@tests/tools/preflight.sh $@
	tests/setup.sh build run test extended
	CARGO_INCREMENTAL=1 $(build-tests) --test e2e
	CARGO_INCREMENTAL=1 ROADSTEAD_CTL="$(binaries)/ctl" $(cargo) nextest run --locked --workspace --test e2e --test-threads 1 \
	    --run-ignored all -E "not $$(tests/tools/tests-of.sh test-long)" $(TEST)

# Runs the slow tests, and continues after a failure: thousands of random histories, an upgrade from the last release, AWS's other
# clients, Terraform and more. It first builds the last release, and the release before that, which servers must reject. To use existing
# binaries instead, set ROADSTEAD_RELEASED_CTL and ROADSTEAD_UNSUPPORTED_CTL.
long := $(cargo) nextest run --workspace --locked --test-threads $$((2 * $$(nproc))) --profile long $(if $(PART),--partition hash:$(PART) --no-tests warn)
ROADSTEAD_RELEASED_CTL ?= $$(tests/tools/released.sh 67f2570 $(release-build))
ROADSTEAD_UNSUPPORTED_CTL ?= $$(tests/tools/released.sh 2e0c941)
test-long:
	@tests/tools/preflight.sh $@
	tests/setup.sh build run test extended long applications release
	$(build-tests) --tests
	released="$(ROADSTEAD_RELEASED_CTL)" && unsupported="$(ROADSTEAD_UNSUPPORTED_CTL)" || exit; status=0; \
	ROADSTEAD_CTL="$(binaries)/ctl" ROADSTEAD_RELEASED_CTL="$$released" ROADSTEAD_UNSUPPORTED_CTL="$$unsupported" \
	    $(long) --run-ignored only -E "($$(tests/tools/skipped.sh)) & $$(tests/tools/tests-of.sh test-long)" || status=$$?; \
	PROPTEST_CASES=1024 $(long) -E 'package(roadstead-core) & test(/^properties::/)' || status=$$?; \
	exit $$status

# Runs a random workload with random faults on eight hosts. See docs/design/0037-fault-test.md.
# SEED and MINUTES choose the schedule. Every third seed starts with an upgrade from the last release, and the seed after it runs on
# full hosts. CTL tests another binary. SOAK=1 restarts no role and checks for leaks. POSTGRES=1 runs only the PostgreSQL recipe.
test-faults:
	@tests/tools/preflight.sh $@
	tests/setup.sh build run test extended $(if $(POSTGRES),long)
	$(build-tests) --test faults
	$(if $(CTL),,released="$(ROADSTEAD_RELEASED_CTL)" &&) ROADSTEAD_CTL="$(abspath $(or $(CTL),$(binaries)/ctl))" ROADSTEAD_RELEASED_CTL="$${released-}" \
	    $(cargo) nextest run --workspace --locked --profile long --test faults --run-ignored only --no-capture

# Rolls out the real applications in tests/e2e/applications, and counts failures at their clients. TEST, WAYS and SCENARIOS select a
# subset, and CTL tests another binary.
test-applications:
	@tests/tools/preflight.sh $@
	tests/setup.sh build run test extended applications
	$(build-tests) --test applications
	ROADSTEAD_CTL="$(abspath $(or $(CTL),$(binaries)/ctl))" $(cargo) nextest run --workspace --locked --profile long --test applications \
	    --run-ignored only --test-threads $$((3 * $$(nproc))) --success-output immediate $(TEST)

# Tests `ctl cluster bootstrap`, `ctl host add` and address changes on four Debian 13 hosts with sshd.
test-bootstrap:
	tests/setup.sh build run test extended
	$(MAKE) build client
	ROADSTEAD_CLIENT="$(CURDIR)/target/client/$(machine)/debug/ctl" tests/systemd/run.sh "$(binaries)" --suite trixie --scenario bootstrap

# Runs `cargo install --git`, and then tests the users' workflow with the installed client. FLAGS=--debug is quicker.
test-install:
	tests/setup.sh build run test extended release
	tests/package/cargo-install.sh $(FLAGS)
	$(MAKE) build
	ROADSTEAD_CLIENT="$(CURDIR)/target/install/client/bin/ctl" ROADSTEAD_CTL="$(binaries)/ctl" \
	    $(long) --test e2e --run-ignored all the_workflow_for_users

# Builds a .deb, an .rpm and a tarball of optimised binaries in target/packages.
host-ctl := "$(or $(HOST_CTL),target/$(native)-unknown-linux-gnu/debug/ctl)"
package:
	tests/setup.sh build package
ifneq ($(ARCH),$(native))
	tests/setup.sh $(ARCH)
	$(if $(HOST_CTL),,$(MAKE) build ARCH=$(native))
endif
	$(MAKE) build-optimised
	! grep --quiet ROADSTEAD_TEST_FAULTS "$(optimised)/ctl"
	$(if $(filter-out $(native),$(ARCH)),HOST_CTL=$(host-ctl)) packaging/package.sh "$(optimised)" target/packages

# Cross-compiles the macOS client on Linux, and packs it as a tarball.
package-macos:
	tests/setup.sh build package macos
	$(if $(HOST_CTL),,$(MAKE) build ARCH=$(native))
	packaging/macos/build.sh $(ARCH) --release
	HOST_CTL=$(host-ctl) packaging/package.sh target/$(ARCH)-apple-darwin/release target/packages

# Builds the manual as a static site in target/docs.
docs:
	packaging/docs/build.sh target/docs

# Builds all packages, their signatures, the repositories and the manual in target/site. CONTRIBUTING.md lists the parameters.
release: docs release-packages
	$(MAKE) release-site

release-packages:
	packaging/release/build.sh

release-site:
	tests/setup.sh release
	rm -rf target/site
	packaging/release/site.sh target/packages target/site target/docs

# Tests the provisioning script on three hosts that run systemd. `make test-extended` includes this test.
test-systemd:
	tests/setup.sh build run test extended
	$(MAKE) build
	tests/systemd/run.sh "$(binaries)"

# Runs the same test on another Debian release, once with each firewall, and includes a containerd upgrade. The root file system is
# cached in target/roots.
SUITE ?= trixie
test-distribution:
	tests/setup.sh build run test extended
	$(MAKE) build
	tests/systemd/run.sh "$(binaries)" --suite $(SUITE) --firewall firewalld
	tests/systemd/run.sh "$(binaries)" --suite $(SUITE) --firewall ufw

# Tests the arm64 package in an emulated machine: first with `ctl dev`, and then in a cluster with this machine.
test-arm64:
	tests/setup.sh build package run test extended aarch64 emulator
	$(MAKE) build
	$(MAKE) build ARCH=aarch64
	tests/arm64/run.sh "$(binaries)" target/aarch64-unknown-linux-gnu/debug

# Tests AppArmor, `ctl drill installation`, a rollout and the agent in an emulated Debian 13 with cgroup v2 and crun. ONLY selects parts.
test-vm:
	tests/setup.sh build run test extended nfs
	$(build-tests) --examples --test containerd
	tests=$$($(build-tests) --examples --test containerd --message-format json | sed -n 's|.*"executable":"\([^"]*/containerd-[^"/]*\)".*|\1|p') && \
	    tests/vm/run.sh "$(binaries)" "$$tests" $(ONLY)

# Runs the agent's tests and the end-to-end tests on containerd 2, except the slow ones. TEST selects tests by name.
test-containerd2:
	tests/setup.sh build run test extended
	$(build-tests) --examples --test containerd --test e2e
	ROADSTEAD_CTL="$(binaries)/ctl" $(unoptimised) tests/tools/with-containerd2.sh cargo nextest run --locked --workspace --test containerd --test e2e \
	    $(slots) --run-ignored all -E "($$(tests/tools/skipped.sh)) - $$(tests/tools/tests-of.sh test-long)" $(TEST)

# Tests EFS file systems on the kernel's NFS server, and volume snapshots under cgroup v2, in an emulated x86-64 machine.
test-nfs:
	tests/setup.sh build run test extended nfs
	$(MAKE) build
	tests/nfs/run.sh "$(binaries)"

# Tests memory leaks, a fork bomb and a full connection table under cgroup v2, in the same emulated machine with 1 GiB of memory.
test-full-host:
	tests/setup.sh build run test extended nfs
	$(MAKE) build
	tests/nfs/run.sh "$(binaries)" full-host

# Starts three virtual machines with `vagrant up`, as a user would. It tests resource limits, killed processes, a rollout, a reboot, a
# lost host, an upgrade and a restore. UPGRADE=1 starts from the last release.
# tests/vagrant/run.sh explains how to keep the machines and run single steps.
# The binaries are optimised, because unoptimised servers overload machines that run without KVM.
test-vagrant: release-build := --optimised
test-vagrant:
	tests/setup.sh build vagrant
	$(MAKE) build-optimised
	$(if $(UPGRADE),released="$(ROADSTEAD_RELEASED_CTL)" && UPGRADE_FROM="$$(realpath "$$released")") tests/vagrant/run.sh "$(optimised)"

# Captures every page of the console at three widths by running its tests, and updates the screenshots in the docs.
screenshots:
	tests/setup.sh build run test extended
	$(build-tests) --tests
	SCREENSHOTS="$(CURDIR)/target/screenshots" ROADSTEAD_CTL="$(binaries)/ctl" $(cargo) nextest run --workspace --locked --run-ignored all -E 'binary(=e2e) & test(/^console::/)'
	for name in overview deployment; do cp target/screenshots/$$name-1280.png docs/guides/console/$$name.png; done

# Runs each fuzz target whose name contains TEST under libFuzzer, for MINUTES minutes. See tests/fuzz/src/lib.rs. It also runs the load
# balancer's property tests, with CASES inputs each instead of 256.
CASES := 200000
fuzzed := $(addprefix -p roadstead-,agent compose fuzz lb logs scan tests wire) --lib
fuzz:
	tests/setup.sh build test extended fuzz
	FUZZ_DIRECTORY=$(CURDIR)/target/fuzz FUZZ_SECONDS=$$((60 * $(or $(MINUTES),10))) PROPTEST_CASES=$(CASES) \
	    RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/tests/fuzz/rustc.sh $(cargo) nextest run --locked $(fuzzed) --features roadstead-fuzz/libfuzzer \
	    --profile fuzz $(slots) --run-ignored all -E '(test(fuzz_) | test(::fuzz::)) & test(/$(or $(TEST),.)/)'

# Simulates a million seconds of faults, in runs of one hour. Tests always unwind on a panic, so the binaries use the same setting:
# otherwise Cargo would compile everything twice.
HOURS := 278
simulate:
	tests/setup.sh build
	ROADSTEAD_HOURS=$(HOURS) CARGO_PROFILE_RELEASE_PANIC=unwind \
	    cargo test --release --locked -p roadstead-tests --test simulation -- --ignored --nocapture hours_of_faults

# Checks the dependencies for security advisories. This needs the network, so it is not part of `make check`.
advisories:
	tests/setup.sh check
	PATH=$$PATH:$(CURDIR)/target/conda/bin cargo deny --locked check advisories

check: lint
	$(cargo) clippy --workspace --all-targets --locked -- -D warnings
	$(cargo) clippy -p roadstead-cli --no-default-features --locked -- -D warnings

# Runs every check except Clippy, which needs a build. VAGRANT=no skips the Vagrantfile, because Ubuntu 24.04 does not package Vagrant.
lint:
	tests/setup.sh build check
	cargo fmt --all --check
	PATH=$$PATH:$(CURDIR)/target/conda/bin cargo deny --locked check licenses sources bans
	target/javascript/node_modules/.bin/prettier --check controlplane/console/web packaging/docs/theme/assets/*.{js,css} docs/examples/nextjs tests/e2e/applications tests/e2e/console tests/javascript
	tests/javascript/lint.sh
	PATH=$$PATH:$(CURDIR)/target/conda/bin:$(CURDIR)/target/python/bin ruff check --cache-dir target/ruff
	mypy --strict --no-site-packages --disable-error-code import --cache-dir target/mypy packaging/docs packaging/recipes/postgres/db packaging/release
	mypy --strict --no-site-packages --cache-dir target/mypy/bench tests/bench/deploy
	PATH=$$PATH:$(CURDIR)/target/conda/bin; if command -v actionlint >/dev/null; then actionlint .github/workflows/*.yml packaging/github/*.yml; \
	    else echo "skipping the check of the workflows: install actionlint, or micromamba"; fi
	shellcheck .ci/* .github/actions/*/*.sh cli/src/command/hosts/drill/installation/checks.sh controlplane/console/*.sh tests/*.sh tests/*/*.sh tests/vagrant/steps/*.sh tests/{e2e,images}/*/*.sh packaging/*.sh packaging/*/*.sh
ifneq ($(VAGRANT),no)
	cd vagrant && VAGRANT_HOME=$(CURDIR)/target/vagrant VAGRANT_DOTFILE_PATH=$(CURDIR)/target/vagrant/machines \
	    VAGRANT_CHECKPOINT_DISABLE=1 vagrant validate --ignore-provider
endif

# Measures the figures in docs/benchmarks.md, or only the parts in ONLY. The other bench targets measure one area in more depth.
bench:
	tests/setup.sh build run test extended bench
	$(MAKE) build-optimised more="--bin bench"
	tests/bench/run.sh "$(optimised)" $(ONLY)

# Measures the parts of the server that have no comparable product.
bench-server:
	$(MAKE) bench ONLY="metrics console"
	$(cargo-optimised) run --locked --profile dist -p roadstead-store --example day_of_metrics
	cargo bench --locked -p roadstead-core --bench passes

# Compares the load balancer with nginx and HAProxy on every workload, and counts the CPU instructions of one request.
bench-lb:
	tests/setup.sh build run bench
	$(MAKE) build-optimised
	tests/bench/lb.sh "$(optimised)" all
	tests/bench/instructions.sh "$(optimised)"

# Compares the ingestion, compression and search of container logs with zstd and ripgrep. It needs 12 GB in /tmp.
bench-logs:
	LOG_MEGABYTES=5000 $(MAKE) bench ONLY=logs

# Compares the links between hosts with the plain network, and with Swarm's overlay if SYSTEMS=swarm. The kernel forwards this
# traffic, so unoptimised binaries are enough.
bench-network:
	tests/setup.sh build run test extended bench
	$(MAKE) build
	RATE=1gbit tests/bench/network.sh "$(binaries)"
	RATE=10gbit tests/bench/network.sh "$(binaries)"
	tests/bench/network.sh "$(binaries)"

# Compares snapshots and moves of a 500 MB and a 5 GB PostgreSQL database with restic. It needs 40 GB in /tmp.
bench-volumes:
	VOLUME_SCALES="33 330" $(MAKE) bench ONLY=volumes
