//! Validates configuration values. The ranges exclude what cannot work, not what is unwise.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use super::Config;
use crate::formats;

/// The key, and what is wrong with its value.
type Violation = (&'static str, String);

const SECONDS: RangeInclusive<u64> = 1..=31_536_000;
const MILLISECONDS: RangeInclusive<u64> = 500..=3_600_000;
const COUNT: RangeInclusive<u64> = 1..=100_000_000;
const COUNT_OR_NONE: RangeInclusive<u64> = 0..=100_000_000;
const THREADS: RangeInclusive<u64> = 0..=1024;
const BYTES: RangeInclusive<u64> = 1024..=1 << 30;
const STORE_BYTES: RangeInclusive<u64> = 1 << 20..=1 << 40;
/// Deeper bodies would need too much stack.
const DEPTH: RangeInclusive<u64> = 8..=512;

impl Config {
    pub(super) fn check(&self) -> Result<(), Violation> {
        self.ranges().into_iter().try_for_each(in_range)?;
        self.check_cluster()?;
        self.telemetry.check()?;
        self.rest.check()?;
        self.notifications.check()?;
        self.check_remaining()
    }

    /// Every numeric setting with its key and valid range.
    #[rustfmt::skip]
    fn ranges(&self) -> Vec<(&'static str, u64, RangeInclusive<u64>)> {
        let (limits, throttle, store, hashing, cluster) = (&self.limits, &self.throttle, &self.store, &self.hashing, &self.cluster);
        vec![
            ("rest.workers", to_u64(self.rest.workers), THREADS),
            ("xmpp.connections", to_u64(self.xmpp.connections), COUNT),
            ("xmpp.logins", to_u64(self.xmpp.logins), COUNT),
            ("xmpp.logins_per_address", to_u64(self.xmpp.logins_per_address), COUNT),
            ("xmpp.sessions_per_user", to_u64(self.xmpp.sessions_per_user), 1..=100),
            ("xmpp.stanzas_per_s", self.xmpp.stanzas_per_s, COUNT_OR_NONE),
            ("xmpp.bytes_per_s", self.xmpp.bytes_per_s, 0..=*BYTES.end()),
            ("xmpp.workers", to_u64(self.xmpp.workers), THREADS),
            ("web.connections", to_u64(self.web.connections), COUNT),
            ("files.scrub_interval_s", self.files.scrub_interval_s, SECONDS),
            ("limits.body_bytes", to_u64(limits.body_bytes), BYTES),
            ("limits.bulk_body_bytes", to_u64(limits.bulk_body_bytes), BYTES),
            ("limits.depth", to_u64(limits.depth), DEPTH),
            ("limits.body_values", to_u64(limits.body_values), COUNT),
            ("limits.audit_entries", to_u64(limits.audit_entries), COUNT),
            ("limits.request_timeout_s", limits.request_timeout_s, SECONDS),
            ("limits.idle_s", limits.idle_s, SECONDS),
            ("limits.connections", to_u64(limits.connections), COUNT),
            ("throttle.window_s", throttle.window_s, SECONDS),
            ("throttle.remembered", to_u64(throttle.remembered), COUNT),
            ("store.cache_bytes", store.page_cache_bytes(), STORE_BYTES),
            ("store.snapshot_log_bytes", store.snapshot_log_bytes, STORE_BYTES),
            ("store.snapshot_log_entries", store.snapshot_log_entries, COUNT),
            ("store.kept_log_bytes", store.kept_log_bytes, 0..=*STORE_BYTES.end()),
            ("cluster.bootstrap_expect", to_u64(cluster.bootstrap_expect), 1..=5),
            ("cluster.down_after_ms", cluster.down_after_ms, MILLISECONDS),
            ("cluster.fence_after_ms", cluster.fence_after_ms, MILLISECONDS),
            ("cluster.transfer_after_ms", cluster.transfer_after_ms, MILLISECONDS),
            ("cluster.swap_after_s", cluster.swap_after_s, SECONDS),
            ("cluster.remove_after_s", cluster.remove_after_s, COUNT_OR_NONE),
            ("cluster.format", cluster.format.into(), 0..=formats::NEWEST.into()),
            ("hashing.threads", to_u64(hashing.threads), THREADS),
            ("hashing.queue", to_u64(hashing.queue), COUNT),
            ("hashing.remembered", to_u64(hashing.remembered), COUNT_OR_NONE),
            ("hashing.remembered_s", hashing.remembered_s, SECONDS),
            ("notifications.delay_s", self.notifications.delay_s, 0..=*SECONDS.end()),
            ("log.slow_request_ms", self.log.slow_request_ms, 0..=*MILLISECONDS.end()),
        ]
    }

    fn check_cluster(&self) -> Result<(), Violation> {
        let cluster = &self.cluster;
        if cluster.fence_after_ms >= cluster.down_after_ms {
            return Err((
                "cluster.fence_after_ms",
                "must be less than cluster.down_after_ms".to_owned(),
            ));
        }
        if cluster.newest_format() < formats::OLDEST_SERVED {
            let reason = format!(
                "must be 0 or at least {}, because this release serves no older format; remove the key, and take a backup first if you may have to downgrade",
                formats::OLDEST_SERVED
            );
            return Err(("cluster.format", reason));
        }
        if let Some(zone) = &cluster.zone {
            super::Cluster::check_zone(zone)
                .map_err(|expected| ("cluster.zone", format!("must be {expected}")))?;
        }
        let Some(listen) = cluster.listen else {
            return Ok(());
        };
        let addresses = cluster
            .advertise
            .iter()
            .map(|at| ("cluster.advertise", at))
            .chain(cluster.seeds.iter().map(|at| ("cluster.seeds", at)));
        addresses
            .into_iter()
            .try_for_each(|(key, at)| check_address(at).map_err(|reason| (key, reason)))?;
        if cluster.advertise.is_none() && listen.ip().is_unspecified() {
            return Err((
                "cluster.advertise",
                format!("is required: other nodes cannot reach {listen}"),
            ));
        }
        let seeds = cluster.sorted_seeds().len();
        if cluster.bootstrap_expect > seeds || cluster.bootstrap_expect * 2 <= seeds {
            return Err((
                "cluster.bootstrap_expect",
                format!("must be more than half of the {seeds} seeds, and not more than all"),
            ));
        }
        Ok(())
    }

    /// Checks that can run only after command-line options are applied, such as whether a cluster
    /// member has a listen address.
    pub(super) fn check_complete(&self) -> Result<(), Violation> {
        let cluster = &self.cluster;
        let is_clustered = cluster.advertise.is_some()
            || !cluster.seeds.is_empty()
            || cluster.bootstrap_expect > 1;
        if is_clustered && cluster.listen.is_none() {
            return Err((
                "cluster.listen",
                "is needed for a node of a cluster; without it this one would stand alone"
                    .to_owned(),
            ));
        }
        self.check_ports()
    }

    /// The key and the address of each configured listener.
    pub fn listeners(&self) -> Vec<(&'static str, SocketAddr)> {
        let xmpp = |address: Option<SocketAddr>| address.filter(|_| self.xmpp.enabled);
        let listeners = [
            ("rest.listen", Some(self.rest.listen)),
            ("rest.tls_listen", self.rest.tls_listen),
            ("xmpp.listen", xmpp(self.xmpp.listen)),
            ("xmpp.tls_listen", xmpp(self.xmpp.tls_listen)),
            ("web.listen", xmpp(self.web.listen)),
            ("web.tls_listen", xmpp(self.web.tls_listen)),
            ("components.listen", xmpp(self.components.listen)),
            ("federation.listen", xmpp(self.federation.listen)),
            ("federation.tls_listen", xmpp(self.federation.tls_listen)),
            ("files.listen", xmpp(self.files.listen)),
            (
                "console.listen",
                self.console.listen.filter(|_| self.console.enabled),
            ),
            (
                "metrics.listen",
                self.metrics.listen.filter(|_| self.metrics.enabled),
            ),
            ("cluster.listen", self.cluster.listen),
        ];
        listeners
            .into_iter()
            .filter_map(|(key, address)| Some((key, address?)))
            .collect()
    }

    /// A default port gives way to a configured one, so only those can conflict.
    fn check_ports(&self) -> Result<(), Violation> {
        let mut taken: Vec<(&str, SocketAddr)> = Vec::new();
        for (key, address) in self
            .listeners()
            .into_iter()
            .filter(|(_, address)| address.port() != 0)
        {
            if let Some((other, _)) = taken.iter().find(|(_, other)| overlap(address, *other)) {
                return Err((
                    key,
                    format!("port {} is also that of {other}", address.port()),
                ));
            }
            taken.push((key, address));
        }
        Ok(())
    }

    fn check_remaining(&self) -> Result<(), Violation> {
        if self.data_dir.as_os_str().is_empty() {
            return Err(("data_dir", "must not be empty".to_owned()));
        }
        if self.xmpp.cert.is_some() != self.xmpp.key.is_some() {
            return Err(("xmpp.cert", "must be set together with xmpp.key".to_owned()));
        }
        if (1..crate::memory::MIN_BUDGET).contains(&self.limits.memory_bytes) {
            return Err((
                "limits.memory_bytes",
                format!("must be 0, or at least {}", crate::memory::MIN_BUDGET),
            ));
        }
        if self.limits.bulk_body_bytes < self.limits.body_bytes {
            return Err((
                "limits.bulk_body_bytes",
                "must not be less than limits.body_bytes".to_owned(),
            ));
        }
        crate::telemetry::parse_filter(&self.log.filter)
            .map_err(|reason| ("log.filter", reason))?;
        if self.federation.tls_listen.is_some() && self.federation.listen.is_none() {
            return Err((
                "federation.tls_listen",
                "needs federation.listen".to_owned(),
            ));
        }
        let lists = [
            ("federation.allow", self.federation.allowed()),
            ("proxies.trusted", self.proxies.forwarding().trusted),
            ("webhooks.allow", self.webhooks.allowed()),
        ];
        lists
            .iter()
            .try_for_each(|(key, list)| match list.invalid_entries() {
                [] => Ok(()),
                [entry, ..] => {
                    let reason = format!("{entry:?} is neither an address nor a range");
                    Err((*key, reason))
                }
            })
    }
}

fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let is_dual_stack =
        || std::fs::read("/proc/sys/net/ipv6/bindv6only").is_ok_and(|flag| flag.starts_with(b"0"));
    let covers = |wide: SocketAddr, narrow: SocketAddr| {
        wide.ip().is_unspecified()
            && (wide.is_ipv4() == narrow.is_ipv4() || wide.is_ipv6() && is_dual_stack())
    };
    one.port() == other.port()
        && (one.ip() == other.ip() || covers(one, other) || covers(other, one))
}

fn check_address(text: &str) -> Result<(), String> {
    let malformed = || format!("{text:?} is not host:port");
    let (host, port) = text.rsplit_once(':').ok_or_else(malformed)?;
    let is_host =
        !host.is_empty() && !host.contains(|c: char| c.is_whitespace() || c == '@' || c == '/');
    if !is_host || !port.parse::<u16>().is_ok_and(|port| port > 0) {
        return Err(malformed());
    }
    let address = host
        .trim_start_matches('[')
        .trim_end_matches(']')
        .parse::<IpAddr>();
    if address.is_ok_and(|address| address.is_unspecified()) {
        Err(format!("{text:?} is no address that others can reach"))
    } else {
        Ok(())
    }
}

fn to_u64(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

fn in_range(
    (key, value, range): (&'static str, u64, RangeInclusive<u64>),
) -> Result<(), Violation> {
    if range.contains(&value) {
        return Ok(());
    }
    Err((
        key,
        format!(
            "must be from {} to {}, not {value}",
            range.start(),
            range.end()
        ),
    ))
}
