//! systemd notifications for readiness, the watchdog and shutdown (sd_notify(3)).
//!
//! Without them `systemctl restart` would return before the node is ready, and a hung node would
//! never be restarted.

use std::convert::Infallible;
use std::future::pending;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
#[cfg(target_os = "linux")]
use std::os::unix::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::node::Node;

/// How often to check whether the node is ready.
const READY_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The service manager that started this process, if there is one.
pub(crate) struct ServiceManager {
    socket: Option<UnixDatagram>,
    /// The watchdog timeout, after which systemd kills a silent process.
    watchdog: Option<Duration>,
}

impl ServiceManager {
    pub(crate) fn from_environment() -> Self {
        let socket = std::env::var_os("NOTIFY_SOCKET").and_then(|path| {
            connect(path.as_ref())
                .inspect_err(|error| tracing::warn!(%error, "cannot reach systemd"))
                .ok()
        });
        let microseconds = std::env::var("WATCHDOG_USEC")
            .ok()
            .and_then(|text| text.parse::<u64>().ok());
        Self {
            socket,
            watchdog: microseconds
                .filter(|limit| *limit > 0)
                .map(Duration::from_micros),
        }
    }

    /// Reports readiness once, then pings the watchdog as long as no part of the node is stuck.
    pub(crate) async fn report_status(&self, node: &Node) -> Infallible {
        if self.socket.is_none() {
            return pending().await;
        }
        while !node.is_ready().await {
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
        self.notify("READY=1");
        let Some(limit) = self.watchdog else {
            return pending().await;
        };
        let mut interval = tokio::time::interval(limit / 3);
        loop {
            interval.tick().await;
            if !node.is_stuck() {
                self.notify("WATCHDOG=1");
            }
        }
    }

    pub(crate) fn stopping(&self) {
        self.notify("STOPPING=1");
    }

    fn notify(&self, state: &str) {
        let Some(socket) = &self.socket else { return };
        if let Err(error) = socket.send(state.as_bytes()) {
            tracing::warn!(%error, state, "cannot notify systemd");
        }
    }
}

fn connect(path: &Path) -> std::io::Result<UnixDatagram> {
    let socket = UnixDatagram::unbound()?;
    match path.as_os_str().as_encoded_bytes() {
        // An abstract socket address, not a file.
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => socket.connect_addr(&SocketAddr::from_abstract_name(name)?)?,
        _ => socket.connect(path)?,
    }
    // A manager that does not read must not stop the node.
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// The file of a credential that the unit passes to this process (`LoadCredential=`), unless it is
/// blank.
pub(crate) fn credential(name: &str) -> Option<PathBuf> {
    let file = PathBuf::from(std::env::var_os("CREDENTIALS_DIRECTORY")?).join(name);
    let text = std::fs::read_to_string(&file).ok()?;
    (!text.trim().is_empty()).then_some(file)
}

#[cfg(all(test, target_os = "linux"))]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn the_notify_socket_can_be_abstract() {
        let name = format!("hearth-test-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        let manager = UnixDatagram::bind_addr(&address).unwrap();
        let service = connect(Path::new(&format!("@{name}"))).unwrap();
        service.send(b"READY=1").unwrap();
        let mut received = [0; 7];
        assert_eq!(manager.recv(&mut received).unwrap(), 7);
        assert_eq!(&received, b"READY=1");
    }
}
