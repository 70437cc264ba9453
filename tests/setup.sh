#!/bin/bash
# Installs what is missing on a Debian machine, and says what and why. Run as root:
#
#   tests/setup.sh MODE...      MODE is any of  compile  build  package  release  macos  run  test  extended  long  fuzz
#                                               aarch64  emulator  nfs  vagrant  check  bench  applications
#
# What is there already is left alone, also when it came from elsewhere (Docker's containerd, for one). The packages
# start no daemon, now or at the next boot: Roadstead starts its own containerd, and the tests their own registry.
#
# Only `long`, `bench` and `applications` require programs from conda-forge. The other modes install them if micromamba is on the path.
set -euo pipefail

export PATH="$PATH:/usr/sbin:/sbin:${CARGO_HOME:-$HOME/.cargo}/bin"
packages=()
tools=()
modules=()
programs=()
optional_programs=()
libraries=()
here=$(dirname "$(realpath "$0")")
javascript=$here/../target/javascript
conda=$here/../target/conda
python=$here/../target/python
clients=$here/../target/clients
client_requirements=
docker_root=

# need_command COMMAND PACKAGE WHY: COMMAND must be on the path.
need_command() { command -v "$1" >/dev/null || add "$2" "$3"; }

# need_package PACKAGE WHY: this very package must be installed.
need_package() {
    [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$1" 2>/dev/null)" = installed ] || add "$1" "$2"
}

# need_tool TOOL VERSION WHY: a command that cargo builds. A later version may need a newer Rust than ours.
need_tool() {
    command -v "$1" >/dev/null && return
    echo "missing: $1 ($3)"
    tools+=("$1@$2")
}

# Debian's Node.js is too old, so this script cannot install it.
need_node() {
    local required installed
    required=$(cat "$here/../.node-version")
    installed=$(node --version 2>/dev/null) || installed=none
    [[ $installed =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$required" ] && return
    fail "the tests and linters need Node.js $required or later, but the path has $installed" "install it from https://nodejs.org"
}

# need_module MODULE@VERSION WHY: a module for Node.js, in target/javascript.
need_module() {
    need_node
    ! grep --quiet --no-messages --fixed-strings "\"${1%@*}\": \"${1##*@}\"" "$javascript/package.json" || return 0
    echo "missing: $1 ($2)"
    modules+=("$1")
}

need_target() { [ -d "$("${RUSTC:-rustc}" --print target-libdir --target "$1")" ] || rustup target add "$1"; }

need_cdk() {
    need_module aws-cdk@2.1152.0 "deploys stacks"
    need_module aws-cdk-lib@2.280.0 "describes them"
    need_module constructs@10.8.1 "CDK's base library"
}

need_browser() {
    need_command chromium chromium "shows the console"
    need_package fonts-inter "the type in its pictures"
    need_module playwright-core@1.66.1 "drives Chromium"
    need_module axe-core@4.14.2 "checks that everybody can use the console"
}

# need_program COMMAND PACKAGE WHY: a program that Debian 12 lacks, on the path or from conda-forge in target/conda.
need_program() {
    PATH=$PATH:$conda/bin command -v "$1" >/dev/null && return
    echo "missing: $1 ($3)"
    programs+=("$2")
}

# add_optional PACKAGE WHY: a missing program from conda-forge, without which its tests are reported as skipped.
add_optional() {
    if command -v micromamba >/dev/null; then
        echo "missing: $1 ($2)"
        optional_programs+=("$1")
    else
        echo "optional, not installed: $1 ($2)"
    fi
}

# need_library MODULE REQUIREMENT WHY: a Python package from PyPI, in the virtual environment target/python.
need_library() {
    "$python/bin/python" -c "import $1" 2>/dev/null && return
    python3 -c 'import ensurepip' 2>/dev/null || need_package python3-venv "creates virtual environments for Python"
    echo "missing: $2 ($3)"
    libraries+=("$2")
}

# need_aws_provider VERSION: Terraform's AWS provider, in the mirror target/conda/plugins.
need_aws_provider() {
    command -v terraform >/dev/null && [ ! -d "$conda/plugins/registry.terraform.io/hashicorp/aws/$1" ] || return 0
    echo "missing: terraform-provider-aws $1 (the second major version in the Terraform tests)"
    programs+=("terraform-provider-aws=$1")
}

# These need an older boto3 than the other tests, so they have their own virtual environment, target/clients.
need_python_clients() {
    local requirements
    requirements=$here/e2e/real_clients/requirements.txt
    cmp --silent "$requirements" "$clients/requirements.txt" && return
    need_package python3 "runs inside tasks, which mount /usr"
    need_program uv uv "installs Python packages quickly"
    echo "missing: Airflow, Ansible, Dagster, Dask, OpenTelemetry and watchtower (clients of the AWS APIs)"
    client_requirements=$requirements
}

need_docker_root() {
    local root
    root=$here/../target/roots/docker
    [ ! -d "$root" ] || return 0
    need_command mmdebstrap mmdebstrap "installs Debian 13 in a directory"
    echo "missing: Debian 13's Docker (has BuildKit and the containerd image store)"
    docker_root=$root
}

add() {
    [[ " ${packages[*]-} " != *" $1 "* ]] || return 0
    echo "missing: $1 ($2)"
    packages+=("$1")
}

for_mode() {
    case $1 in
        compile)
            need_command cc gcc "links what cargo compiles"
            cc -E - <<<'#include <stdio.h>' >/dev/null 2>&1 || add libc6-dev "the C library"
            need_command protoc protobuf-compiler "containerd's API is generated from its protobuf files"
            ;;
        build)
            for_mode compile
            [ -f "$(cc -print-file-name=libc.a 2>/dev/null)" ] || add libc6-dev "the static C library, which Fedora calls glibc-static"
            need_command make make "runs the Makefile"
            need_command strip binutils "makes the binaries of a package smaller"
            ;;
        fuzz)
            need_command g++ g++ "has the C++ library that libFuzzer needs"
            compgen -G '/usr/lib/llvm-*/lib/libFuzzer.a' >/dev/null ||
                add "$(apt-cache pkgnames libfuzzer- | sort --version-sort | tail -n 1)" "generates the inputs of fuzz targets"
            ;;
        package)
            need_command rpmbuild rpm "builds the rpm"
            need_command python3 python3 "writes the bill of materials"
            ;;
        release)
            need_command openssl openssl "signs the checksums"
            need_command gpg-agent gnupg "signs the repositories"
            need_command rpmsign rpm "signs the rpm"
            need_command apt-ftparchive apt-utils "indexes the apt repository"
            need_command createrepo_c createrepo-c "indexes the dnf repository"
            ;;
        macos)
            need_library ziglang ziglang==0.15.2 "compiles C and links for macOS"
            [ -x "$python/bin/cargo-zigbuild" ] || need_library cargo_zigbuild cargo-zigbuild==0.24.1 "makes Cargo use it"
            need_target x86_64-apple-darwin
            need_target aarch64-apple-darwin
            ;;
        run)
            need_command containerd containerd "keeps images and containers"
            need_command runc runc "starts containers"
            need_command nft nftables "forwards the host ports of tasks in bridge mode"
            ;;
        test)
            # With `build` and `run`, at most ten packages: anything else belongs to `extended`.
            need_command ip iproute2 "makes the tests' hosts: network namespaces and a bridge"
            need_command curl curl "sends the tutorial's requests"
            need_tool cargo-nextest 0.9.143 "runs the tests, each in a process of its own with a time limit"
            ;;
        extended)
            "$here/tools/has-crun.sh" || add_optional crun=1.27 "starts containers faster than runc"
            need_command unpigz pigz "containerd unpacks images faster with it"
            need_command strace strace "slows a server's disk"
            need_command wg wireguard-tools "sets up the encrypted links between hosts"
            need_command wireguard-go wireguard-go "carries them where the kernel does not"
            need_command mkfs.ext4 e2fsprogs "makes a disk that can be filled"
            need_package busybox-static "the container of the agent's tests"
            need_command openssl openssl "makes the certificates of the load balancer's guide"
            need_command pebble pebble "an ACME authority, on loopback"
            need_command dig bind9-dnsutils "asks load balancers for names"
            need_command nginx nginx-light "servers of others, which must read requests as the load balancer does"
            need_command apache2 apache2-bin "the second of them"
            need_command gunicorn gunicorn "the third"
            need_command haproxy haproxy "the fourth"
            need_package python3-websockets "WebSockets of others, which must pass through the load balancer"
            need_module ws@8.23.4 "the second of them"
            need_command slowhttptest slowhttptest "attacks the load balancer with slow clients"
            need_command testssl testssl.sh "looks for weaknesses of its TLS"
            need_command valgrind valgrind "counts the instructions of a request"
            need_command docker-registry docker-registry "a real registry to pull from, on loopback"
            need_command htpasswd apache2-utils "makes the registry's password file"
            need_command dockerd docker.io "builds an image and pushes it to the cluster's registry"
            [[ $(cat /etc/debian_version 2>/dev/null) != 1[3-9].* ]] || need_command docker docker-cli "is a separate package since Debian 13"
            need_command buildah buildah "does the same without a daemon"
            "$here/tools/docker-compose.sh" version >/dev/null 2>&1 || add_optional 'docker-compose>=5.5' "the reference for Compose files"
            need_command podman podman "a third client of the registry"
            need_command skopeo skopeo "the fourth"
            need_command umoci umoci "makes an image for the test of backups"
            need_command age age "must open a backup"
            need_command restic restic "must read volume snapshots"
            need_command mkfs.xfs xfsprogs "makes a disk that has reflinks"
            need_command rpmbuild rpm "makes package databases, which the scanner must read as rpm does"
            need_package perl "writes one of them in Berkeley DB's format"
            need_command systemd-nspawn systemd-container "starts the hosts of the provisioning script's test"
            need_package systemd-sysv "what those hosts boot"
            need_package dbus "through which systemd tells those hosts' units"
            need_command mmdebstrap mmdebstrap "makes the Debian in which the package is tried"
            need_package debian-archive-keyring "verifies the packages of the test images"
            need_command dnf dnf "installs the rpm"
            need_command ssh openssh-client "bootstraps a cluster"
            need_command rsyslogd rsyslog "receives forwarded logs"
            need_library boto3 boto3==1.45.5 "calls the AWS APIs; Debian 12's lacks their newer fields"
            need_library awscli awscli==1.46.3 "the AWS CLI; Debian 12's ignores AWS_ENDPOINT_URL"
            need_library botocore botocore==1.45.5 "has the API model from which tests are generated"
            need_library yaml PyYAML==6.0.5 "reads the examples of the generated API tests"
            need_library aiosmtpd aiosmtpd==1.4.6 "receives mail"
            need_library standardwebhooks standardwebhooks==1.4.2 "verifies the signatures of webhooks"
            need_library opentelemetry.proto opentelemetry-proto==1.46.2 "decodes OTLP"
            need_browser
            ;;
        long)
            need_command git git "extracts the source of earlier releases"
            need_command /usr/bin/aws awscli "the AWS CLI 2, which must run services"
            need_command promtool prometheus "Prometheus, whose answers to queries ours must equal"
            need_module "@aws-sdk/client-ecs@3.1196.0" "AWS's SDK for JavaScript, which must run services too"
            need_module "@aws-sdk/client-sts@3.1200.0" "and say who it is"
            need_cdk
            need_module oidc-provider@9.17.0 "an identity provider for ctl login"
            need_command firefox-esr firefox-esr "a second browser for the console"
            need_module puppeteer-core@26.3.0 "drives Firefox"
            need_command mkfs.btrfs btrfs-progs "makes a second kind of disk that has reflinks"
            need_command keepalived keepalived "moves an address between load balancers"
            need_program minio minio-server "a bucket that verifies session tokens"
            need_program weed seaweedfs=4.18 "stands in for the bucket recipe's later version"
            need_program valkey-server valkey-server=9.1.0 "the Valkey recipe's server"
            need_program otel-tui otel-tui=0.7.1 "receives traces in place of Jaeger"
            need_program cosign 'cosign>=3' "signs them"
            compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || add postgresql "stands in for RDS"
            need_docker_root
            need_command jq jq "reads the registry's certificate in the workflow for users"
            need_library moto.server 'moto[server]==5.2.7' "simulates AWS for the import and Terraform tests"
            need_library cfnlint cfn-lint==1.64.0 "has the schemas of CloudFormation's resource types"
            need_aws_provider 6.46.0
            need_program session-manager-plugin aws-session-manager-plugin=1.2.398.0 "opens the sessions of aws ecs execute-command"
            need_program traefik traefik=3.7.1 "discovers tasks through the ECS API"
            need_python_clients
            ;;
        applications)
            command -v micromamba >/dev/null || fail "the Node.js image is built from conda-forge's package" "put micromamba on the path"
            need_program valkey-server valkey-server=9.1.0 "Celery's broker"
            need_module vite@8.4.6 "builds a site with hashed assets"
            need_module socket.io-client@4.8.4 "opens chat sessions"
            need_module eventsource@5.1.9 "reads event streams as a browser does"
            need_library psycopg2 psycopg2-binary==2.9.10 "runs long queries"
            ;;
        aarch64)
            need_command aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu "links arm64 binaries"
            need_package libc6-dev-arm64-cross "the C library that they contain"
            need_target aarch64-unknown-linux-gnu
            ;;
        emulator)
            need_command qemu-system-aarch64 qemu-system-arm "emulates an arm64 host"
            need_command depmod kmod "indexes its kernel modules"
            ;;
        nfs)
            need_command qemu-system-x86_64 qemu-system-x86 "emulates a host whose kernel has NFS, cgroup v2 and AppArmor"
            need_command depmod kmod "indexes its kernel modules"
            ;;
        vagrant)
            need_command vagrant vagrant "starts the virtual machines"
            need_package vagrant-libvirt "by libvirt"
            need_command libvirtd libvirt-daemon "the daemon that runs them"
            need_command virsh libvirt-clients "cuts the power of one"
            need_command dnsmasq dnsmasq-base "gives them addresses"
            need_command iptables iptables "and libvirt a network"
            need_command qemu-system-x86_64 qemu-system-x86 "is the machines"
            need_command qemu-img qemu-utils "makes their disks"
            need_command mmdebstrap mmdebstrap "makes the Debian that they boot"
            need_command ssh-keygen openssh-client "makes the key to them"
            need_command mkfs.ext4 e2fsprogs "makes a file system of a directory"
            need_command curl curl "asks their load balancers"
            need_command python3 python3 "is their identity provider"
            need_command haproxy haproxy "chooses a load balancer while they reboot"
            need_command dig bind9-dnsutils "queries their name servers"
            need_command dpkg-scanpackages dpkg-dev "indexes an update for them"
            need_package busybox-static "serves a release, and is the drill's image"
            need_command openssl openssl "signs its tokens"
            ;;
        check)
            # Building cargo-deny takes minutes.
            if command -v micromamba >/dev/null; then
                need_program cargo-deny cargo-deny "checks licences and sources of the dependencies"
                need_program ruff ruff "checks Python scripts"
            else
                need_tool cargo-deny 0.19.0 "checks licences and sources of the dependencies"
                command -v ruff >/dev/null || need_library ruff ruff "checks Python scripts"
            fi
            PATH=$PATH:$conda/bin command -v actionlint >/dev/null || add_optional actionlint "checks the workflows"
            need_command mypy mypy "checks the types of the recipes' scripts"
            need_command shellcheck shellcheck "checks the scripts"
            need_module prettier@3.10.3 "checks the formatting of the console"
            need_module eslint@10.17.0 "lints the console"
            need_module @eslint/js@10.0.1 "ESLint's recommended rules"
            need_module globals@17.16.0 "lists the globals of browsers for ESLint"
            need_module typescript@7.1.2 "checks the console's JSDoc types"
            need_module @types/node@26.6.13 "types for the browser tests"
            need_module playwright-core@1.66.1 "types for the browser tests"
            [ "${VAGRANT-}" = no ] || need_command vagrant vagrant "checks vagrant/Vagrantfile; it runs no machine"
            ;;
        bench)
            need_command nginx nginx-light "the load balancer to compare with"
            need_command haproxy haproxy "the other load balancer to compare with"
            need_command wrk wrk "the load on all of them"
            need_command h2load nghttp2-client "the same in HTTP/2"
            need_command openssl openssl "makes the certificate that they show"
            need_command python3 python3 "holds idle connections, and tells how far ratios may be by chance"
            need_command slowhttptest slowhttptest "attacks while others are served"
            need_command rg ripgrep "the peer for log searches"
            need_command zstd zstd "the peer for the size of logs"
            need_command iperf3 iperf3 "measures the links between hosts"
            need_command tc iproute2 "limits their rate"
            need_command podman podman "builds and pushes the image that is deployed"
            need_command docker-registry docker-registry "the registry of the deployment to compare with"
            need_command ctr containerd "pulls and starts its containers"
            need_library pip pip "downloads the image's Python packages"
            need_docker_root
            need_cdk
            need_program weed seaweedfs=4.18 "stores the PostgreSQL recipe's backups"
            need_browser
            ;;
        *)
            echo "usage: $0 compile|build|package|release|macos|run|test|extended|long|fuzz|aarch64|emulator|nfs|vagrant|check|bench|applications ..." >&2
            exit 2
            ;;
    esac
}

# While this file answers 101, Debian's packages start nothing. It is put back as it was, also after a failure.
policy=/usr/sbin/policy-rc.d
forbid_daemons() {
    if [ -e $policy ] && [ ! -e $policy.roadstead ]; then
        mv $policy $policy.roadstead
    fi
    trap allow_daemons EXIT
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
}
allow_daemons() {
    trap - EXIT
    rm -f $policy /etc/apt/{sources.list,preferences}.d/roadstead-backports*
    if [ -e $policy.roadstead ]; then
        mv $policy.roadstead $policy
    fi
}

# QEMU's packages fit together only if they are of one release: where qemu-utils came from Debian's backports, the others
# come from there too. apt is told so for this one run.
allow_backports() {
    local suite
    [[ $(dpkg-query --show --showformat '${Version}' qemu-utils 2>/dev/null) == *~bpo* ]] || return 0
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)-backports
    echo "deb http://deb.debian.org/debian $suite main" >/etc/apt/sources.list.d/roadstead-backports.list
    printf 'Package: qemu-* seabios\nPin: release n=%s\nPin-Priority: 990\n' "$suite" >/etc/apt/preferences.d/roadstead-backports
}

fail() {
    printf 'error: %s\nhint: %s\n' "$1" "$2" >&2
    exit 1
}

# check_installers MODE...: fails before anything is installed, if something cannot be.
check_installers() {
    if [ ${#packages[@]} -gt 0 ]; then
        command -v apt-get >/dev/null ||
            fail "packages are missing, and this system has no apt" "install its equivalents of Debian's ${packages[*]}"
        [ "$(id -u)" = 0 ] || fail "only root can install ${packages[*]}" "run: sudo env \"PATH=\$PATH\" \"HOME=\$HOME\" $0 $*"
    fi
    [ ${#programs[@]} -eq 0 ] || command -v micromamba >/dev/null ||
        fail "Debian does not package ${programs[*]}" "put them on the path, or micromamba, which installs them"
}

install_packages() {
    echo "installing ${packages[*]}"
    forbid_daemons
    export DEBIAN_FRONTEND=noninteractive
    local apt=(apt-get -qq -o DPkg::Lock::Timeout=120)
    [[ " ${packages[*]} " != *" qemu-system-"* ]] || allow_backports
    "${apt[@]}" update
    "${apt[@]}" install --yes --no-install-recommends "${packages[@]}" >/dev/null
    allow_daemons
    command -v systemctl >/dev/null || return 0
    for unit in containerd docker docker-registry nginx haproxy keepalived postgresql prometheus rsyslog; do
        if [[ " ${packages[*]/docker.io/docker} " == *" ${unit/%nginx/nginx-light} "* ]]; then
            systemctl --quiet disable "$unit"
        fi
    done
    [[ " ${packages[*]} " != *" docker.io "* ]] || systemctl --quiet disable docker.socket
    [[ " ${packages[*]} " != *" podman "* ]] || systemctl --quiet disable podman.{service,socket} podman-restart podman-auto-update.{service,timer}
}

install_tools() {
    echo "building ${tools[*]} from source; on two cores that takes a few minutes for each"
    # Without optimisation: they build in half the time and run for seconds.
    env -u RUSTFLAGS -u CARGO_BUILD_TARGET -u RUSTC_WORKSPACE_WRAPPER cargo install --quiet --locked --debug "${tools[@]}"
}

install_modules() {
    echo "installing ${modules[*]}"
    mkdir -p "$javascript"
    npm install --loglevel error --no-audit --no-fund --save-exact --prefix "$javascript" "${modules[@]}"
}

install_programs() {
    echo "installing $*"
    # The Session Manager plugin depends on the AWS CLI, which may need an older Python than the one that ruff installed.
    micromamba "$([ -d "$conda/conda-meta" ] && echo install || echo create)" --quiet --yes --no-py-pin --prefix "$conda" --channel conda-forge "$@"
}

install_libraries() {
    echo "installing ${libraries[*]}"
    python3 -m venv "$python"
    "$python/bin/python" -m pip install --quiet "${libraries[@]}"
}

install_python_clients() {
    local PATH=$PATH:$conda/bin
    echo "installing the Python clients"
    uv venv --quiet --allow-existing --python /usr/bin/python3 "$clients"
    uv pip sync --quiet --python "$clients" "$client_requirements"
    cp "$client_requirements" "$clients/requirements.txt"
}

install_docker_root() {
    echo "installing Debian 13's Docker"
    mkdir -p "$(dirname "$docker_root")"
    rm -rf --one-file-system "$docker_root.new"
    mmdebstrap --quiet --variant=essential --include=docker.io,docker-cli,docker-buildx trixie "$docker_root.new"
    mv "$docker_root.new" "$docker_root"
}

[ $# -gt 0 ] || for_mode none
for mode in "$@"; do
    for_mode "$mode"
done
check_installers "$@"
# Two runs at once would undo each other's policy-rc.d, and share target/conda and target/javascript.
if [ -n "${packages[*]}${tools[*]}${modules[*]}${programs[*]}${optional_programs[*]}${libraries[*]}$client_requirements$docker_root" ]; then
    exec 9<"$0"
    flock 9
fi
[ ${#packages[@]} -eq 0 ] || install_packages
[ ${#tools[@]} -eq 0 ] || install_tools
[ ${#modules[@]} -eq 0 ] || install_modules
[ ${#programs[@]} -eq 0 ] || install_programs "${programs[@]}"
# CI must not lose tests to a failed download.
[ ${#optional_programs[@]} -eq 0 ] || install_programs "${optional_programs[@]}" || [ -z "${CI-}" ]
[ ${#libraries[@]} -eq 0 ] || install_libraries
[ -z "$client_requirements" ] || install_python_clients
[ -z "$docker_root" ] || install_docker_root
