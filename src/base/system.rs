//! Operating system helpers: TCP listeners, uptime, and the paths of the CA bundle.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The listen backlog. When a node dies, its clients reconnect to the others all at once. The
/// kernel drops connections that overflow the backlog, and those retry only after a second.
const BACKLOG: i32 = 1024;

/// Paths of the system CA bundle on common distributions.
pub const CA_BUNDLE_PATHS: [&str; 3] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/cert.pem",
];

/// The machine's uptime. Unlike [`std::time::Instant`], it includes time spent suspended.
pub fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    const CLOCK: ClockId = ClockId::Monotonic;
    let now = clock_gettime(CLOCK);
    let part = |number: i64| u64::try_from(number).unwrap_or_default();
    Duration::from_secs(part(now.tv_sec)) + Duration::from_nanos(part(now.tv_nsec))
}

/// Listens on a port.
///
/// # Errors
/// The address cannot be used; the message names it.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listen = || {
        let listener = TcpListener::bind(address)?;
        // The standard library uses a backlog of 128. Calling `listen` again changes only the
        // backlog.
        rustix::net::listen(&listener, BACKLOG)?;
        Ok(listener)
    };
    listen().map_err(|error: io::Error| {
        io::Error::new(error.kind(), format!("cannot listen on {address}: {error}"))
    })
}

/// Listens on the `configured` address, or else on `default`. If the default cannot be used, it
/// returns `None` and logs a warning that ends with `purpose`.
///
/// # Errors
/// The configured address cannot be used.
pub fn listen_optional(
    configured: Option<SocketAddr>,
    default: SocketAddr,
    purpose: &str,
) -> io::Result<Option<TcpListener>> {
    match listen(configured.unwrap_or(default)) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if configured.is_some() => Err(error),
        Err(error) => {
            tracing::warn!("{error}: set another port to {purpose}");
            Ok(None)
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::net::TcpStream;

    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn the_uptime_matches_the_kernel() {
        let text = std::fs::read_to_string("/proc/uptime").unwrap();
        let kernel: f64 = text.split(' ').next().unwrap().parse().unwrap();
        let own = uptime().as_secs_f64();
        assert!(
            (kernel - 0.1..kernel + 60.0).contains(&own),
            "{own} {kernel}"
        );
    }

    #[test]
    fn a_burst_of_connections_fits_in_the_backlog() {
        let listener = listen("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = listener.local_addr().unwrap();
        let waiting: Vec<_> = (0..500)
            .map(|_| TcpStream::connect_timeout(&address, Duration::from_millis(900)).unwrap())
            .collect();
        assert_eq!(waiting.len(), 500);
        let taken = listen(address).unwrap_err().to_string();
        assert!(
            taken.starts_with(&format!("cannot listen on {address}: ")),
            "{taken}"
        );
    }
}
