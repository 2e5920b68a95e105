//! IP address lists, and client address resolution behind proxies (`X-Forwarded-For`).

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;

use ipnet::IpNet;

/// The address by which a client's use of a limit is counted. One client usually has a whole IPv6 /64.
///
/// The state machine counts guests by it, so a change needs a new store format.
pub fn client_network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => (address.to_bits() >> 64 << 64).to_be_bytes().into(),
    }
}

/// Where a request comes from. A list of allowed clients takes only this type, so that it cannot mistake a proxy for its
/// clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAddress {
    /// The peer of the connection, or the client that a trusted proxy names.
    Known(IpAddr),
    /// Any client of the proxy at this address, which is not trusted or has not named the client.
    BehindProxy(IpAddr),
    /// There is no connection, as for a webhook or a user of another server.
    Absent,
}

impl ClientAddress {
    /// For the local socket, and for what a node does by itself.
    pub const LOCALHOST: Self = Self::Known(IpAddr::V4(Ipv4Addr::LOCALHOST));

    /// The address for logs and limits, which a proxy's unknown clients share. It must not decide about access.
    pub fn ip(self) -> IpAddr {
        match self {
            Self::Known(address) | Self::BehindProxy(address) => address,
            Self::Absent => Ipv4Addr::UNSPECIFIED.into(),
        }
    }

    pub fn is_behind_proxy(self) -> bool {
        matches!(self, Self::BehindProxy(_))
    }
}

impl fmt::Display for ClientAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.ip().fmt(f)
    }
}

/// What a client that is [behind a proxy](ClientAddress::BehindProxy) is told when it is refused.
pub const PROXY_ADVICE: &str = "A proxy has forwarded this request, and its client is unknown, so it matches no list of \
    allowed addresses. If the proxy is yours, list it in proxies.trusted and have it send X-Forwarded-For.";

/// A list of addresses and ranges, as in `plugin.restapi.allowedIPs`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AddressList {
    networks: Vec<IpNet>,
    invalid_entries: Vec<String>,
}

impl AddressList {
    /// Parses addresses and ranges (`10.0.0.0/8`), separated by commas. Spaces and empty entries
    /// are ignored.
    ///
    /// An invalid entry is kept in [`invalid_entries`](Self::invalid_entries) and matches nothing.
    /// Otherwise a typo could empty the list, and an empty list allows every address.
    pub fn parse(text: &str) -> Self {
        let mut list = Self::default();
        for entry in text
            .split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty())
        {
            match network(entry) {
                Some(network) => list.networks.push(network),
                None => list.invalid_entries.push(entry.to_owned()),
            }
        }
        list
    }

    /// The entries that could not be parsed.
    pub fn invalid_entries(&self) -> &[String] {
        &self.invalid_entries
    }

    /// True if there is no entry, not even an invalid one.
    pub fn is_empty(&self) -> bool {
        self.networks.is_empty() && self.invalid_entries.is_empty()
    }

    /// An IPv4 address equals its IPv6-mapped form.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.networks
            .iter()
            .any(|network| network.contains(&address))
    }

    /// Whether this list allows every address that the other one allows.
    pub fn covers(&self, other: &Self) -> bool {
        let is_within = |one: &IpNet| self.networks.iter().any(|own| own.contains(one));
        self.is_empty() || !other.is_empty() && other.networks.iter().all(is_within)
    }

    /// True if the list is empty, or the client is known and on it.
    pub fn allows(&self, client: ClientAddress) -> bool {
        self.is_empty() || matches!(client, ClientAddress::Known(address) if self.contains(address))
    }
}

/// Ranges that are not on the public internet (IANA special-purpose registries), or that translate
/// from IPv6 to arbitrary IPv4 addresses.
const SPECIAL_PURPOSE_RANGES: &str = "0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 169.254.0.0/16, \
    172.16.0.0/12, 192.0.0.0/24, 192.0.2.0/24, 192.88.99.0/24, 192.168.0.0/16, 198.18.0.0/15, \
    198.51.100.0/24, 203.0.113.0/24, 224.0.0.0/3, \
    2001::/23, 2001:db8::/32, 2002::/16, 3fff::/20";
/// The global unicast range, which contains all public IPv6 addresses.
const IPV6_GLOBAL_UNICAST: &str = "2000::/3";

/// Whether an address is on the public internet, as opposed to a loopback, link-local, private or
/// other special-purpose address.
pub fn is_public(address: IpAddr) -> bool {
    static RANGES: LazyLock<[AddressList; 2]> =
        LazyLock::new(|| [SPECIAL_PURPOSE_RANGES, IPV6_GLOBAL_UNICAST].map(AddressList::parse));
    let [special, unicast] = &*RANGES;
    let address = address.to_canonical();
    !special.contains(address) && (address.is_ipv4() || unicast.contains(address))
}

/// Parses one address or range. The IPv6-mapped form of IPv4 becomes IPv4.
fn network(entry: &str) -> Option<IpNet> {
    let network = match entry.parse::<IpAddr>() {
        Ok(address) => IpNet::from(address),
        Err(_) => entry.parse::<IpNet>().ok()?,
    };
    match (network.addr().to_canonical(), network.prefix_len()) {
        (IpAddr::V4(mapped), bits @ 96..) => IpNet::new(mapped.into(), bits - 96).ok(),
        _ => Some(network),
    }
}

/// Which `X-Forwarded-For` headers are trusted.
#[derive(Clone, Debug, Default)]
pub struct Forwarding {
    /// Proxies whose headers are trusted.
    pub trusted: AddressList,
    /// Trust the header from any peer. This defeats IP allowlists, so it is for closed networks
    /// only.
    pub trust_anyone: bool,
}

impl Forwarding {
    /// Whether this peer may report a client address.
    pub fn trusts(&self, peer: IpAddr) -> bool {
        self.trust_anyone || self.trusted.contains(peer)
    }

    /// The client of a request that `peer` has forwarded. `headers` are the values of `X-Forwarded-For`, in order.
    ///
    /// Behind a trusted proxy, this is the last hop that is not one, or the first if all are. The hops to its left are
    /// whatever that client has sent, so they count neither for nor against it, and need not even be text.
    pub fn client<'a>(
        &self,
        peer: IpAddr,
        headers: impl DoubleEndedIterator<Item = &'a [u8]>,
    ) -> ClientAddress {
        let mut client = ClientAddress::BehindProxy(peer.to_canonical());
        if !self.trusts(peer) {
            return client;
        }

        let hops = headers
            .rev()
            .flat_map(|header| header.rsplit(|byte| *byte == b','));
        for hop in hops {
            let Some(address) = hop_address(hop) else {
                return ClientAddress::BehindProxy(client.ip());
            };
            client = ClientAddress::Known(address.to_canonical());
            if !self.trusted.contains(address) {
                break;
            }
        }
        client
    }
}

/// Parses a hop: `192.0.2.1`, `192.0.2.1:4711`, `2001:db8::1`, `[2001:db8::1]` or
/// `[2001:db8::1]:4711`.
fn hop_address(hop: &[u8]) -> Option<IpAddr> {
    let hop = std::str::from_utf8(hop).ok()?.trim();
    if let Ok(address) = hop.parse() {
        return Some(address);
    }
    if let Ok(with_port) = hop.parse::<std::net::SocketAddr>() {
        return Some(with_port.ip());
    }
    hop.strip_prefix('[')?.strip_suffix(']')?.parse().ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn known(text: &str) -> ClientAddress {
        ClientAddress::Known(ip(text))
    }

    fn behind(text: &str) -> ClientAddress {
        ClientAddress::BehindProxy(ip(text))
    }

    #[test]
    fn only_addresses_of_the_internet_are_public() {
        let is_public = |text: &str| super::is_public(text.parse().unwrap());
        for inside in [
            "0.0.0.0",
            "10.1.2.3",
            "100.64.0.1",
            "127.0.0.1",
            "127.255.0.9",
            "169.254.169.254",
            "172.16.0.1",
            "172.31.255.255",
            "192.0.0.8",
            "192.0.2.1",
            "192.168.1.1",
            "198.19.0.1",
            "203.0.113.5",
            "224.0.0.1",
            "240.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::7f00:1",
            "::ffff:127.0.0.1",
            "::ffff:10.0.0.1",
            "::ffff:169.254.169.254",
            "64:ff9b::a00:1",
            "100::1",
            "2001::1",
            "2001:db8::1",
            "2002:a00:1::",
            "3fff::1",
            "fc00::1",
            "fd00:ec2::254",
            "fe80::1",
            "fec0::1",
            "ff02::1",
        ] {
            assert!(!is_public(inside), "{inside}");
        }
        for outside in [
            "8.8.8.8",
            "172.32.0.1",
            "::ffff:8.8.8.8",
            "2606:4700::1111",
            "2a00::1",
        ] {
            assert!(is_public(outside), "{outside}");
        }
    }

    #[test]
    fn addresses_and_ranges_are_compared_parsed() {
        let list = AddressList::parse(
            " 192.0.2.7 ,10.0.0.0/8,, 2001:db8::/32, ::ffff:198.51.100.1,::ffff:172.16.0.0/108",
        );
        let inside = [
            "192.0.2.7",
            "::ffff:192.0.2.7",
            "10.255.0.1",
            "2001:DB8:0::1",
            "198.51.100.1",
            "172.31.255.255",
        ];
        assert!(inside.iter().all(|address| list.contains(ip(address))));
        assert!(
            ["192.0.2.8", "11.0.0.1", "2001:db9::1", "172.32.0.0", "::1"]
                .iter()
                .all(|address| !list.contains(ip(address)))
        );
        assert!(list.invalid_entries().is_empty());
    }

    #[test]
    fn an_empty_list_allows_all_and_an_invalid_one_allows_none() {
        assert!(AddressList::parse("").allows(known("192.0.2.1")));
        assert!(AddressList::parse(" , ").allows(known("192.0.2.1")));
        let broken = AddressList::parse("192.0.2.256, 10.0.0.0/33, *");
        assert!(!broken.allows(known("192.0.2.1")));
        assert_eq!(
            broken.invalid_entries(),
            ["192.0.2.256", "10.0.0.0/33", "*"]
        );
    }

    #[test]
    fn an_unknown_client_is_allowed_only_without_a_list() {
        for client in [behind("192.0.2.1"), ClientAddress::Absent] {
            assert!(AddressList::parse("").allows(client));
            assert!(!AddressList::parse("0.0.0.0/0").allows(client));
        }
    }

    const PROXIES: &str = "10.0.0.0/8, 2001:db8::5";

    fn client(trusted: &str, peer: &str, headers: &[&[u8]]) -> ClientAddress {
        let forwarding = Forwarding {
            trusted: AddressList::parse(trusted),
            trust_anyone: false,
        };
        forwarding.client(ip(peer), headers.iter().copied())
    }

    #[test]
    fn the_client_of_an_untrusted_peer_is_unknown() {
        for trusted in ["", PROXIES] {
            assert_eq!(
                client(trusted, "203.0.113.9", &[b"10.0.0.1"]),
                behind("203.0.113.9")
            );
        }
    }

    #[test]
    fn the_right_most_untrusted_hop_is_the_client() {
        let check = |peer, headers: &[&[u8]], expected| {
            assert_eq!(client(PROXIES, peer, headers), known(expected));
        };
        check(
            "10.0.0.1",
            &[b"6.6.6.6, 203.0.113.7, 10.0.0.2"],
            "203.0.113.7",
        );
        check(
            "10.0.0.1",
            &[b"6.6.6.6", b"203.0.113.7:80,10.0.0.2"],
            "203.0.113.7",
        );
        check("10.0.0.1", &[b"\xff, 203.0.113.7"], "203.0.113.7");
        check("2001:db8::5", &[b"[2001:db8::9]:443"], "2001:db8::9");
        check("::ffff:10.0.0.1", &[b"[2001:db8::9]"], "2001:db8::9");
        check("10.0.0.1", &[b"10.0.0.3, 10.0.0.2"], "10.0.0.3");
    }

    #[test]
    fn a_trusted_proxy_that_names_no_client_is_not_the_client() {
        let client = |headers: &[&[u8]]| client(PROXIES, "10.0.0.1", headers);
        assert_eq!(client(&[]), behind("10.0.0.1"));
        assert_eq!(client(&[b""]), behind("10.0.0.1"));
        assert_eq!(
            client(&[b"203.0.113.7, unknown, 10.0.0.2"]),
            behind("10.0.0.2")
        );
    }

    #[test]
    fn any_peer_is_trusted_only_if_configured() {
        let forwarding = Forwarding {
            trust_anyone: true,
            ..Forwarding::default()
        };
        let headers = [b"192.0.2.1".as_slice()].into_iter();
        assert_eq!(
            forwarding.client(ip("203.0.113.9"), headers),
            known("192.0.2.1")
        );
    }
}
