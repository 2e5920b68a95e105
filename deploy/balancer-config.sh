#!/bin/sh
# Prints haproxy.cfg or nginx.conf, from this script's directory, for any number of nodes:
#
#   balancer-config.sh haproxy 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5
#
# Neither format has loops, so each line about node 1 is repeated for every host.
#
# Neither program starts if it is told to listen on IPv6 and the kernel lacks it, so the files have only IPv4. This script adds
# IPv6 if this machine's kernel has it, unless the first argument is --ipv4-only.
set -eu

usage() {
    echo "$1. Usage: $0 [--ipv4-only] haproxy|nginx HOST..." >&2
    exit 2
}

ipv6=0
if [ "${1-}" = --ipv4-only ]; then
    shift
elif [ -e /proc/net/if_inet6 ]; then
    ipv6=1
fi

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

awk -v hosts="$*" -v ipv6=$ipv6 '
    BEGIN { count = split(hosts, host) }
    # A socket for each family, so that the nodes see an IPv4 client under its plain address.
    ipv6 && /setenv HEARTH_[A-Z0-9]+ +:[0-9]+$/ { sub(/:[0-9]+$/, "&,[::]&") }
    ipv6 && match($0, /listen [0-9]+( ssl)?;$/) { $0 = $0 " listen [::]:" substr($0, RSTART + length("listen ")) }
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
