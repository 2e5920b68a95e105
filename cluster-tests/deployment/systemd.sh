#!/usr/bin/env bash
# Installs the Debian package, upgrades it, starts its units, and kills the node.
#
# Usage: systemd.sh OLD_PACKAGE NEW_PACKAGE
#
# Needs root and systemd. The test ends by deleting the package, its user and its data, so it refuses a machine that has any of them.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 OLD_PACKAGE NEW_PACKAGE" >&2; exit 2; }
# shellcheck source=cluster-tests/deployment/common.sh
. "$(dirname "$0")/common.sh"
old_package=$1 new_package=$2 config=/etc/hearth/hearth.toml
directories=(/etc/hearth /var/lib/hearth /var/lib/hearth-backups)
export HEARTH_DATA_DIR=/var/lib/hearth

[ "$(id -u)" = 0 ] || fail "run this test as root"
[ -d /run/systemd/system ] || fail "systemd is not running"
for directory in "${directories[@]}"; do
    [ ! -e "$directory" ] || fail "$directory exists; run this test on a machine without Hearth"
done
if getent passwd hearth >/dev/null || systemctl cat hearth >/dev/null 2>&1; then
    fail "the user or the unit hearth exists; run this test on a machine without Hearth"
fi

property() { systemctl show --value --property "$1" hearth; }
wait_healthy() { eventually is_healthy 1 "$(hearth --version)" hearth; }
watchdog_is_reset() { (($(property WatchdogTimestampMonotonic) > $(property ActiveEnterTimestampMonotonic) + 1000000)); }
set_domain() { sed -i 's/^# domain = .*/domain = "example.org"/' "$config"; }

start() {
    timeout 120 systemctl enable --quiet --now hearth
    # The unit is of Type=notify, so the node must be ready without further waiting.
    hearth health --ready
    read_secret </var/lib/hearth/secrets.toml
    users=0
    check_domain 9090 example.org
}

remove() {
    dpkg --purge hearth
    rm -rf "${directories[@]}"
}

clean_up() {
    local status=$?
    [ "$status" = 0 ] || journalctl --no-pager --lines 60 --unit hearth --unit hearth-backup || true
    remove
    ! getent passwd hearth >/dev/null || userdel hearth
    exit "$status"
}
trap clean_up EXIT

# A cluster of one node, so that the unit also has to pass the cluster secret.
step "install $old_package and start a cluster"
dpkg --install "$old_package"
hearth secret /etc/hearth/cluster-secret
printf '%s\n' 'data_dir = "/var/lib/hearth"' 'domain = "example.org"' \
    '[cluster]' 'listen = "127.0.0.1:5275"' 'seeds = ["127.0.0.1:5275"]' 'bootstrap_expect = 1' >"$config"
start
wait_healthy
write 9090 9090 9090

step "upgrade the package, which must leave the node running"
pid=$(property MainPID)
dpkg --force-confold --install "$new_package"
expect "process after the upgrade" "$pid" "$(property MainPID)"
write 9090

step "restart the node"
timeout 120 systemctl restart hearth
write 9090
check_data 9090
wait_healthy
hearth cluster status

step "remove the package, which must stop the node and keep its data"
dpkg --purge hearth
expect "state after the removal" inactive "$(property ActiveState)"
[ -e /var/lib/hearth/node.json ] || fail "purging the package deleted the data"
remove

step "install $new_package"
dpkg --install "$new_package"
expect "state after the installation" inactive "$(property ActiveState)"

step "start without a domain, which must fail"
since=$(date +%s)
! timeout 120 systemctl start hearth || fail "the node has started without a domain"
eventually journalctl --unit hearth --since "@$since" --grep "set \`domain\`"
expect "state without a domain" failed "$(property ActiveState)"
for name in node.json log tables secrets.toml; do
    [ ! -e "/var/lib/hearth/$name" ] || fail "a start without a domain created /var/lib/hearth/$name"
done

step "start a standalone node"
set_domain
start
write 9090 9090 9090
[[ $(journalctl --unit hearth) != *"$secret"* ]] || fail "the journal contains the API secret"

step "kill the node, which systemd must restart"
pid=$(property MainPID)
kill -KILL "$pid"
eventually api 9090 system/readiness
[ "$(property MainPID)" != "$pid" ] || fail "the node was not restarted"
wait_healthy
check_data 9090

step "run hearth-backup.service"
timeout 120 systemctl start hearth-backup
hearth backup verify /var/lib/hearth-backups/*

step "wait for a watchdog notification"
eventually watchdog_is_reset

step "stop the node"
systemctl stop hearth
expect "result of the stop" success "$(property Result)"
step "passed"
