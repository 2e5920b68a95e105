//! Raises the limit on open file descriptors, since each connection needs one.
//!
//! Containers start processes with a soft limit of 1024 and expect those that need more to raise
//! it.

use hearth_base::config::Config;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Descriptors reserved for the store, its index and the connections to other nodes.
const RESERVED_FDS: usize = 512;
/// Descriptors per HTTP connection: the second is used to close it when it is idle.
const FDS_PER_HTTP_CONNECTION: usize = 2;

/// Raises the soft limit to the hard limit, and lowers the connection limits if that is not enough.
/// A node without free descriptors cannot answer probes or write its log.
pub(crate) fn raise_limit(config: &mut Config) {
    let hard = getrlimit(Resource::Nofile).maximum;
    let all = Rlimit {
        current: hard,
        maximum: hard,
    };
    if let Err(error) = setrlimit(Resource::Nofile, all) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    let Some(files) = getrlimit(Resource::Nofile).current else {
        return;
    };
    let files = usize::try_from(files).unwrap_or(usize::MAX);
    if fit(config, files) {
        tracing::warn!(
            files,
            requests = config.limits.connections,
            clients = config.xmpp.connections,
            "the open file limit is too low for the configured connections, so fewer are accepted: \
             raise its hard limit (LimitNOFILE of systemd, `nofile` of containers), or lower limits.connections and xmpp.connections"
        );
    }
}

/// Lowers the connection limits to fit within `files` descriptors. Returns whether it had to.
fn fit(config: &mut Config, files: usize) -> bool {
    let (requests, clients) = (&mut config.limits.connections, &mut config.xmpp.connections);
    let wanted = if config.xmpp.enabled { *clients } else { 0 };
    let available = files.saturating_sub(RESERVED_FDS).max(files / 4);
    if requests
        .saturating_mul(FDS_PER_HTTP_CONNECTION)
        .saturating_add(wanted)
        <= available
    {
        return false;
    }
    *requests = (available / 2 / FDS_PER_HTTP_CONNECTION).clamp(1, *requests);
    let left = available.saturating_sub(*requests * FDS_PER_HTTP_CONNECTION);
    *clients = left.clamp(1, *clients);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_files_for_the_node_itself() {
        let fitted = |files| {
            let mut config = Config::default();
            let is_lowered = fit(&mut config, files);
            (
                is_lowered,
                config.limits.connections,
                config.xmpp.connections,
            )
        };
        assert_eq!(fitted(262_144), (false, 10_000, 100_000));
        assert_eq!(fitted(100_000), (true, 10_000, 79_488));
        assert_eq!(fitted(4096), (true, 896, 1792));
        assert_eq!(fitted(1024), (true, 128, 256));
        assert_eq!(fitted(64), (true, 4, 8));
    }
}
