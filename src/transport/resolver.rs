//! A caching DNS resolver for node addresses.
//!
//! An unresponsive name server costs five seconds before the next one is tried (resolv.conf(5)),
//! which exceeds the connect timeout. A lookup therefore continues after its caller has given up.
//! Its result serves the next attempt, and is the fallback while no name server responds.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use hearth_base::sync::Mutex;
use tokio::net::lookup_host;
use tokio::time::timeout;

/// How long to wait for a name that has no cached address.
const UNCACHED_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait before falling back to the cached address.
const CACHED_TIMEOUT: Duration = Duration::from_millis(200);

type Resolved = Result<Vec<SocketAddr>, Arc<io::Error>>;
type LookupFn = dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync;

/// Resolves `host:port`. Clones share the cache.
#[derive(Clone)]
pub(crate) struct Resolver {
    lookup: Arc<LookupFn>,
    /// One entry for each node that was ever dialed.
    cache: Arc<Mutex<HashMap<String, CacheEntry>>>,
}

struct CacheEntry {
    /// The last successful result.
    cached: Vec<SocketAddr>,
    /// The latest lookup, which may have finished.
    lookup: Shared<BoxFuture<'static, Resolved>>,
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

impl Resolver {
    /// Uses the system resolver.
    pub(crate) fn new() -> Self {
        Self::with_lookup(|name| async { Ok(lookup_host(name).await?.collect()) }.boxed())
    }

    fn with_lookup(
        lookup: impl Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self {
            lookup: Arc::new(lookup),
            cache: Arc::default(),
        }
    }

    /// The addresses of `host:port`; at least one.
    ///
    /// # Errors
    /// The name does not resolve, or the lookup is still pending. A later call may succeed.
    pub(crate) async fn resolve(&self, host_port: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host_port.parse() {
            return Ok(vec![address]);
        }
        let (cached, lookup) = self.look_up(host_port);
        let limit = if cached.is_empty() {
            UNCACHED_TIMEOUT
        } else {
            CACHED_TIMEOUT
        };
        let found = timeout(limit, lookup).await;
        match found {
            Ok(Ok(found)) if !found.is_empty() => Ok(found),
            _ if !cached.is_empty() => Ok(cached),
            Ok(Ok(_)) => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the name has no address",
            )),
            Ok(Err(error)) => Err(io::Error::new(error.kind(), error)),
            Err(_) => Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "no name server has answered yet",
            )),
        }
    }

    /// Returns the cached addresses and the pending lookup, which it starts if there is none.
    fn look_up(&self, host_port: &str) -> (Vec<SocketAddr>, Shared<BoxFuture<'static, Resolved>>) {
        let mut cache = self.cache.lock();
        let mut cached = Vec::new();
        if let Some(entry) = cache.get(host_port) {
            match entry.lookup.peek() {
                None => return (entry.cached.clone(), entry.lookup.clone()),
                Some(Ok(found)) if !found.is_empty() => cached.clone_from(found),
                Some(_) => cached.clone_from(&entry.cached),
            }
        }
        let lookup = (self.lookup)(host_port.to_owned());
        let lookup = lookup.map(|found| found.map_err(Arc::new)).boxed().shared();
        tokio::spawn(lookup.clone());
        let entry = CacheEntry {
            cached: cached.clone(),
            lookup: lookup.clone(),
        };
        cache.insert(host_port.to_owned(), entry);
        (cached, lookup)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    /// A resolver that completes one lookup per permit.
    fn slow(permits: &Arc<Semaphore>) -> Resolver {
        let permits = Arc::clone(permits);
        Resolver::with_lookup(move |_| {
            let permits = Arc::clone(&permits);
            async move {
                permits.acquire().await.map_err(io::Error::other)?.forget();
                Ok(vec!["192.0.2.1:1".parse().unwrap()])
            }
            .boxed()
        })
    }

    #[tokio::test]
    async fn a_slow_lookup_is_cached_for_later_attempts() {
        let permits = Arc::new(Semaphore::new(0));
        let resolver = slow(&permits);
        let error = resolver.resolve("node:1").await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        permits.add_permits(1);
        let expected: Vec<SocketAddr> = vec!["192.0.2.1:1".parse().unwrap()];
        assert_eq!(resolver.resolve("node:1").await.unwrap(), expected);
        // Name servers no longer respond.
        assert_eq!(resolver.resolve("node:1").await.unwrap(), expected);
        assert!(resolver.resolve("other:1").await.is_err());
    }

    #[tokio::test]
    async fn the_last_address_is_kept_when_lookups_fail() {
        let permits = Arc::new(Semaphore::new(1));
        let resolver = slow(&permits);
        assert!(resolver.resolve("node:1").await.is_ok());
        permits.close();
        assert!(resolver.resolve("node:1").await.is_ok());
        let error = resolver.resolve("other:1").await.unwrap_err();
        assert!(error.to_string().contains("closed"), "{error}");
    }

    #[tokio::test]
    async fn addresses_need_no_name_server() {
        let resolver = slow(&Arc::new(Semaphore::new(0)));
        assert!(resolver.resolve("[::1]:1").await.is_ok());
    }
}
