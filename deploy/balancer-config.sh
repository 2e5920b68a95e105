#!/bin/sh
# Prints haproxy.cfg or nginx.conf, from this script's directory, for any number of nodes:
#
#   balancer-config.sh haproxy 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5
#
# Neither format has loops, so each line about node 1 is repeated for every host.
set -eu

usage() {
    echo "$1. Usage: $0 haproxy|nginx HOST..." >&2
    exit 2
}

case ${1-} in
haproxy) file=haproxy.cfg ;;
nginx) file=nginx.conf ;;
*) usage "Name the load balancer" ;;
esac
shift
[ $# -gt 0 ] || usage "Name the nodes"
for host; do
    echo "$host" | grep -Eqx '[A-Za-z0-9][A-Za-z0-9._-]*|\[[0-9A-Fa-f:]+\]' ||
        usage "'$host' is not a host name, an IPv4 address or an IPv6 address in brackets, without a port"
done

awk -v hosts="$*" '
    BEGIN { count = split(hosts, host) }
    / (node|first)[23]/ { next }
    / (node|first)1/ {
        for (n = 1; n <= count; n++) {
            line = $0
            sub(/node1:/, "@HOST@:", line)
            gsub(/node1/, "node" n, line)
            gsub(/first1/, "first" n, line)
            sub(/_1/, "_" n, line)
            sub(/@HOST@/, host[n], line)
            print line
        }
        next
    }
    { sub(/HEARTH_NODE_4/, "HEARTH_NODE_" (count + 1)); print }
' "$(dirname "$0")/$file"
