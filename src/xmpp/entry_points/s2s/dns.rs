//! Finds the servers of a domain (RFC 6120 §3.2, XEP-0368), and connects to one.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hearth_base::addresses::{AddressList, is_public};
use hearth_base::ids;
use hearth_state::federation::Step;
use hickory_resolver::TokioResolver;
use hickory_resolver::net::NetError;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::dial::DialError;

const DEFAULT_PORT: u16 = 5269;
/// How many SRV targets are tried, and how many addresses of each.
const MAX_TARGETS: usize = 8;
const MAX_ADDRESSES: usize = 8;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between attempts at the addresses of one host (RFC 8305 §5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// An operator who has just added a record should not have to wait for the zone's negative TTL.
const MAX_NEGATIVE_TTL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    host: Name,
    port: u16,
    pub is_direct_tls: bool,
    priority: u16,
    weight: u16,
}

impl std::fmt::Display for Target {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let tls = if self.is_direct_tls {
            "direct TLS"
        } else {
            "STARTTLS"
        };
        write!(f, "{}:{} ({tls})", text(&self.host), self.port)
    }
}

fn text(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_owned()
}

/// The A-label form of a domain, as DNS and certificates have it.
pub(super) fn ascii(domain: &str) -> Option<String> {
    Name::from_utf8(domain).ok().as_ref().map(text)
}

pub(super) struct Resolver {
    dns: TokioResolver,
    /// The addresses that may be dialled although they are not public.
    allowed: AddressList,
}

impl Resolver {
    pub(super) fn new(allowed: AddressList) -> Result<Self, NetError> {
        let mut builder = TokioResolver::builder_tokio()?;
        builder.options_mut().negative_max_ttl = Some(MAX_NEGATIVE_TTL);
        let dns = builder.build()?;
        Ok(Self { dns, allowed })
    }

    /// The hosts to try, in order. Without SRV records, or if their query fails, it is the domain itself.
    pub(super) async fn targets(&self, domain: &str) -> Result<Vec<Target>, DialError> {
        let invalid = |_| DialError::permanent(Step::Dns, format!("{domain} is not a DNS name"));
        // With the final dot, so that the resolver's search list does not apply.
        let host = Name::from_utf8(format!("{domain}.")).map_err(invalid)?;

        let found = tokio::join!(self.services(&host, false), self.services(&host, true));
        let fallback = Target {
            host: host.clone(),
            port: DEFAULT_PORT,
            is_direct_tls: false,
            priority: 0,
            weight: 0,
        };
        let mut targets = match found {
            (Ok(starttls), Ok(direct)) => [starttls, direct].concat(),
            (Ok(some), Err(_)) | (Err(_), Ok(some)) if !some.is_empty() => some,
            // After a failed query, try the domain itself (RFC 6120 §3.2.1, step 9). If that has no address, report the
            // query's error, which is temporary: the domain may still have SRV records.
            (Err(error), _) | (_, Err(error)) => match self.addresses(&fallback).await {
                Ok(_) => Vec::new(),
                Err(_) => return Err(lookup_failed(&host, &error)),
            },
        };

        // The target "." means that the service is not offered (RFC 2782).
        let declines = |one: &Target| one.host.is_root() && !one.is_direct_tls;
        let is_declined = targets.iter().any(declines);
        targets.retain(|one| !one.host.is_root());
        if targets.is_empty() && is_declined {
            let message = format!("the SRV record of {domain} says that it does not federate");
            return Err(DialError::permanent(Step::Dns, message));
        }

        if targets.is_empty() {
            targets.push(fallback);
        }
        Ok(in_order(targets, || {
            ids::random_bytes().map_or(0, u32::from_le_bytes)
        }))
    }

    async fn services(&self, domain: &Name, is_direct_tls: bool) -> Result<Vec<Target>, NetError> {
        let service = if is_direct_tls {
            "_xmpps-server"
        } else {
            "_xmpp-server"
        };
        let found = match self
            .dns
            .srv_lookup(format!("{service}._tcp.{}", domain.to_ascii()))
            .await
        {
            Err(error) if error.is_no_records_found() => return Ok(Vec::new()),
            found => found?,
        };
        let targets = found
            .answers()
            .iter()
            .filter_map(|record| match &record.data {
                RData::SRV(srv) => Some(Target {
                    host: srv.target.clone(),
                    port: srv.port,
                    is_direct_tls,
                    priority: srv.priority,
                    weight: srv.weight,
                }),
                _ => None,
            });
        Ok(targets.collect())
    }

    async fn lookup(&self, host: &Name, kind: RecordType) -> Result<Vec<IpAddr>, NetError> {
        // An SRV target or a domain can be an IP address, which `lookup` would take for a name.
        if let Ok(address) = text(host).parse::<IpAddr>() {
            return Ok(Vec::from_iter((kind == RecordType::A).then_some(address)));
        }
        let found = self.dns.lookup(host.clone(), kind).await?;
        Ok(found
            .answers()
            .iter()
            .filter_map(|record| record.data.ip_addr())
            .collect())
    }

    /// The addresses of a target that may be dialled. Any user can name a domain, so this keeps them
    /// out of the internal network.
    pub(super) async fn addresses(&self, target: &Target) -> Result<Vec<SocketAddr>, DialError> {
        // Separately, because `lookup_ip` reports only one of two errors, and only one may be temporary.
        let (v4, v6) = tokio::join!(
            self.lookup(&target.host, RecordType::A),
            self.lookup(&target.host, RecordType::AAAA)
        );
        let found = either_family(v4, v6).map_err(|error| lookup_failed(&target.host, &error))?;

        let is_allowed = |ip: &IpAddr| is_public(*ip) || self.allowed.contains(*ip);
        let (allowed, refused): (Vec<_>, Vec<_>) = found.into_iter().partition(is_allowed);
        if let (None, Some(ip)) = (allowed.first(), refused.first()) {
            let host = text(&target.host);
            let message = format!(
                "{host} has the address {ip}, which is neither public nor in federation.allow"
            );
            return Err(DialError::permanent(Step::Dns, message));
        }

        // The families alternate, beginning with IPv6 (RFC 8305 §4).
        let (v6, v4): (Vec<_>, Vec<_>) = allowed.into_iter().partition(IpAddr::is_ipv6);
        let alternating = (0..MAX_ADDRESSES / 2).flat_map(|at| [v6.get(at), v4.get(at)]);
        Ok(alternating
            .flatten()
            .map(|ip| (*ip, target.port).into())
            .collect())
    }
}

/// The addresses of both families. Without any, a temporary error takes precedence.
fn either_family(
    v4: Result<Vec<IpAddr>, NetError>,
    v6: Result<Vec<IpAddr>, NetError>,
) -> Result<Vec<IpAddr>, NetError> {
    match (v4, v6) {
        (Ok(v4), Ok(v6)) => Ok([v4, v6].concat()),
        (Ok(some), Err(error)) | (Err(error), Ok(some)) => {
            Some(some).filter(|some| !some.is_empty()).ok_or(error)
        }
        (Err(v4), Err(v6)) => Err(if v4.is_no_records_found() { v6 } else { v4 }),
    }
}

fn lookup_failed(host: &Name, error: &NetError) -> DialError {
    match error.is_no_records_found() {
        true => DialError::permanent(Step::Dns, format!("DNS has no address for {}", text(host))),
        false => DialError::new(Step::Dns, format!("cannot look up {}: {error}", text(host))),
    }
}

/// Sorts by priority, and within one at random in proportion to the weights (RFC 2782).
fn in_order(mut targets: Vec<Target>, mut random: impl FnMut() -> u32) -> Vec<Target> {
    targets.sort_by_key(|one| one.priority);
    let mut ordered = Vec::new();
    while let Some(first) = targets.first().filter(|_| ordered.len() < MAX_TARGETS) {
        let peers = targets
            .iter()
            .take_while(|one| one.priority == first.priority);
        let sums = peers.scan(0_u32, |sum, one| {
            *sum = sum.saturating_add(u32::from(one.weight) + 1);
            Some(*sum)
        });
        let sums: Vec<u32> = sums.collect();
        let drawn = random() % sums.last().copied().unwrap_or(1);
        ordered.push(targets.remove(sums.partition_point(|sum| *sum <= drawn)));
    }
    ordered
}

/// Connects to whichever address answers first.
pub(super) async fn connect(
    addresses: &[SocketAddr],
) -> Result<(TcpStream, SocketAddr), DialError> {
    let attempt = |(nth, address): (u32, &SocketAddr)| {
        let address = *address;
        async move {
            sleep(ATTEMPT_DELAY * nth).await;
            match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
                Ok(Ok(socket)) => Ok((socket, address)),
                Ok(Err(error)) => Err(format!("{address}: {error}")),
                Err(_) => Err(format!("{address}: timed out")),
            }
        }
    };
    let mut attempts: FuturesUnordered<_> = (0..).zip(addresses).map(attempt).collect();
    let mut errors = Vec::new();
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(connected) => return Ok(connected),
            Err(error) => errors.push(error),
        }
    }
    Err(DialError::new(
        Step::Tcp,
        format!("cannot connect to {}", errors.join("; ")),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_query_matters_only_if_the_other_family_has_no_address() {
        let address = IpAddr::from([192, 0, 2, 1]);
        assert_eq!(
            either_family(Ok(vec![address]), Err(NetError::Timeout)).ok(),
            Some(vec![address])
        );
        assert!(matches!(
            either_family(Err(NetError::Timeout), Ok(Vec::new())),
            Err(NetError::Timeout)
        ));
    }

    fn ports(records: &[(u16, u16)], random: u32) -> Vec<u16> {
        let target = |(port, &(priority, weight))| Target {
            host: Name::root(),
            port,
            is_direct_tls: false,
            priority,
            weight,
        };
        let ordered = in_order((0..).zip(records).map(target).collect(), || random);
        ordered.iter().map(|one| one.port).collect()
    }

    #[test]
    fn targets_are_tried_by_priority_and_drawn_by_weight() {
        let records = [(10, 0), (0, 8), (0, 0)];
        let lighter_first = (0..10).filter(|random| ports(&records, *random) == [2, 1, 0]);
        let heavier_first = (0..10).filter(|random| ports(&records, *random) == [1, 2, 0]);
        assert_eq!((lighter_first.count(), heavier_first.count()), (1, 9));
        assert_eq!(ports(&[(0, 0); 100], 7).len(), MAX_TARGETS);
    }

    #[test]
    fn an_international_domain_is_looked_up_by_its_a_labels() {
        assert_eq!(
            ascii("bücher.example").as_deref(),
            Some("xn--bcher-kva.example")
        );
    }
}
