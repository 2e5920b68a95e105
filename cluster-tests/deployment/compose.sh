#!/usr/bin/env bash
# Starts docker-compose.yml, does a rolling upgrade, and kills nodes.
#
# Usage: compose.sh OLD_IMAGE NEW_IMAGE [OLD_COMPOSE_FILE]
#
# Needs Compose v2, and root on the Docker engine's machine, to kill a node without telling Docker. The test has its own project
# and volumes, but uses the ports and the subnet of docker-compose.yml. BALANCER=1 also starts HAProxy.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 OLD_IMAGE NEW_IMAGE [OLD_COMPOSE_FILE]" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
# shellcheck source=cluster-tests/deployment/common.sh
. "$here/common.sh"
old_image=$1 new_image=$2 new_file=$here/../../docker-compose.yml
old_file=${3:-$new_file}
unset HEARTH_ADMIN_PASSWORD HEARTH_API_SECRET HEARTH_DOMAIN
[ "$(id -u)" = 0 ] || fail "run this test as root"
old_version=$(docker run --rm --pull never "$old_image" --version)
new_version=$(docker run --rm --pull never "$new_image" --version)
scratch=$(mktemp -d)

# use COMPOSE_FILE IMAGE
use() {
    file=$1
    jq -n --arg image "$2" '{$image} | {services: {secret: ., node1: ., node2: ., node3: .}}' >"$scratch/image.yml"
}
compose() { docker compose --progress quiet --project-name hearth-deployment-test --file "$file" --file "$scratch/image.yml" "$@"; }
remove() { compose --profile balancer down --volumes; }
inspect() { docker inspect --format "$2" "$(compose ps --all --quiet "$1")"; }
wait_healthy() { eventually is_healthy 3 "$1" compose exec -T --env HEARTH_DATA_DIR=/data node1 /hearth; }

start() {
    compose up --detach --no-build --wait --wait-timeout 180
    read_secret < <(compose cp node1:/data/secrets.toml - | tar -xO)
    users=0
}

clean_up() {
    local status=$?
    [ "$status" = 0 ] || compose --profile balancer logs --tail 40 || true
    remove
    rm -r "$scratch"
    exit "$status"
}

use "$new_file" "$new_image"
trap clean_up EXIT

step "start a new cluster of $old_version"
use "$old_file" "$old_image"
start
wait_healthy "$old_version"
write 9091 9092 9093

use "$new_file" "$new_image"
for node in node1 node2 node3; do
    step "upgrade $node"
    compose exec -T "$node" /hearth cluster next --wait=120 --data-dir /data >/dev/null
    compose up --detach --no-deps --wait --wait-timeout 180 "$node"
    expect "image of $node" "$new_image" "$(inspect "$node" '{{.Config.Image}}')"
    write 9091 9092 9093
done
wait_healthy "$new_version"
check_data 9091 9092 9093
compose exec -T node1 hearth cluster status --checksum

leader=$(compose exec -T node1 hearth cluster nodes --json | jq -er '.[] | select(.leader) | .host')
step "kill the leader, $leader, and use the other nodes"
compose kill --signal SIGKILL "$leader"
for node in node1 node2 node3; do
    [ "$node" != "$leader" ] || continue
    write "909${node#node}"
    check_data "909${node#node}"
done
compose up --detach --no-deps --wait --wait-timeout 180 "$leader"
wait_healthy "$new_version"
check_data 9091 9092 9093

# The restart policy does not apply after `docker kill`, so this signal goes to the process.
step "kill the process of node2, which Docker must restart"
pid=$(inspect node2 '{{.State.Pid}}')
grep -qs "$(inspect node2 '{{.Id}}')" "/proc/$pid/cgroup" || fail "the Docker engine does not run on this machine"
kill -KILL "$pid"
write 9091 9093
eventually api 9092 system/readiness
expect "restarts of node2" 1 "$(inspect node2 '{{.RestartCount}}')"
wait_healthy "$new_version"
check_data 9091 9092 9093

if [ -n "${BALANCER:-}" ]; then
    step "use the load balancer"
    compose --profile balancer up --detach --no-deps balancer
    eventually api 9090 users
    write 9090
    check_data 9090
fi
remove

step "start a new cluster of $new_version with a domain"
HEARTH_DOMAIN=example.org start
for port in 9091 9092 9093; do check_domain "$port" example.org; done
wait_healthy "$new_version"
write 9091 9092 9093
check_data 9091 9092 9093
step "passed"
