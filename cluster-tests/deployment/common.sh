#!/usr/bin/env bash
# Helpers for compose.sh and systemd.sh. They need curl and jq.

secret='' users=0

step() { printf '[%3d s] %s\n' "$SECONDS" "$*"; }

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# expect WHAT EXPECTED ACTUAL
expect() { [ "$2" = "$3" ] || fail "$1: expected '$2', got '$3'"; }

# Repeats a command until it succeeds, for at most two minutes.
eventually() {
    local deadline=$((SECONDS + 120)) output
    until output=$("$@" 2>&1); do
        [ "$SECONDS" -lt "$deadline" ] || fail "timed out waiting for '$*': $output"
        sleep 1
    done
}

# Takes the API secret from the contents of secrets.toml on standard input.
read_secret() {
    secret=$(sed -n 's/^api_secret = "\(.*\)"$/\1/p')
    [ -n "$secret" ] || fail "secrets.toml has no api_secret"
}

# api PORT PATH [CURL_OPTION...]
api() {
    curl --silent --show-error --fail-with-body --noproxy '*' --max-time 40 --header "Authorization: $secret" \
        --header 'Accept: application/json' --header 'Content-Type: application/json' \
        "http://127.0.0.1:$1/plugins/restapi/v1/$2" "${@:3}"
}

# Creates one more user through each given port. A request during a leader election is retried with the same idempotency key.
write() {
    local port
    for port; do
        users=$((users + 1))
        api "$port" users --retry 5 --header "Idempotency-Key: deployment-test-$users" \
            --data "{\"username\": \"user$users\", \"password\": \"deployment-test\"}" || fail "cannot create a user on port $port"
    done
}

# Checks that each given port returns every user that `write` has created.
check_data() {
    local port
    for port; do
        expect "users on port $port" "$(seq -f 'user%g' "$users" | xargs)" \
            "$(api "$port" users | jq -r '.users[].username | select(. != "admin")' | sort -V | xargs)"
    done
}

# check_domain PORT DOMAIN
check_domain() { expect "domain on port $1" "$2" "$(api "$1" system/properties/xmpp.domain | jq -r .value)"; }

# is_healthy NODES VERSION_LINE HEARTH_COMMAND...
# Succeeds if `cluster status` passes and NODES voters are up, all with the version that `hearth --version` gave as VERSION_LINE.
is_healthy() {
    local status
    status=$("${@:3}" cluster status --checksum --json) || { echo "$status"; return 1; }
    jq -c .health,.nodes <<<"$status"
    jq -e --argjson nodes "$1" --arg version "$(cut -d' ' -f2 <<<"$2")" \
        '[.nodes[] | select(.up and .voter and (.version | startswith($version)))] | length == $nodes' <<<"$status"
}
