# shellcheck shell=sh
# The parts of `ctl drill installation` that run in BusyBox. `ctl` appends a call of one function.
fail() { echo "error: $*"; exit 1; }
get() { timeout 10 wget -qO- "http://$1" 2>&1; }

# The large file needs full packets, so it finds a wrong MTU.
serve() {
    mkdir -p /tmp/www
    echo "$VERSION" >/tmp/www/index.html
    head -c 200000 /dev/zero >/tmp/www/large
    httpd -f -p 8080 -h /tmp/www &
    trap 'sleep 2; exit' TERM
    wait $!
}

address() { hostname -i; }

reach() {
    get "$1:8080/" >/dev/null || fail "no connection; run \`ctl network describe\` and \`ctl doctor\`"
    [ "$(get "$1:8080/large" | wc -c)" = 200000 ] || fail "large packets are lost; check the MTU of the hosts' network"
}

resolve() { answer=$(get web:8080/) || fail "cannot reach a service by name: ${answer:-timeout}"; }

limits() {
    grep -qs '^[0-9]' /sys/fs/cgroup/cpu.max /sys/fs/cgroup/cpu/cpu.cfs_quota_us || fail "the task has no CPU quota; check the cgroup's cpu controller"
    hundredths=$(command time -f %U timeout 2 sh -c 'while :; do :; done' 2>&1 | tail -n 1 | tr -d .)
    [ "$hundredths" -lt 100 ] || fail "the CPU limit is not enforced; check the cgroup's cpu controller"
    dd if=/dev/zero of=/dev/null bs=256M count=1
    [ $? = 137 ] || fail "the memory limit is not enforced; check the cgroup's memory controller and swap accounting"
}

# Prints the first of these addresses that answers.
choose() {
    for target; do
        if get "$target/" >/dev/null; then echo "$target"; return; fi
    done
    fail "a task cannot reach a load balancer at $*; allow that port between the hosts, or pass --port"
}

# Sends requests until /tmp/stop exists, and prints their number.
load() {
    count=0
    until [ -e /tmp/stop ]; do
        answer=$(get "$1/") || fail "a request failed after $count successes: ${answer:-timeout}"
        count=$((count + 1))
        usleep 50000
    done
    [ "$(get "$1/")" = 2 ] || fail "the new version does not answer"
    echo $count
}

role() {
    [ -z "$AWS_ENDPOINT_URL" ] || fail "the role is Roadstead's own; see the setting aws-accounts"
    get "169.254.170.2$AWS_CONTAINER_CREDENTIALS_RELATIVE_URI" | grep -q SecretAccessKey ||
        fail "the task gets no credentials; check the setting aws-accounts, and the cause in \`ctl status\`"
}

secret() { [ -n "$SECRET" ] || fail "the secret is empty"; }
