//! A caching DNS resolver for node addresses.
//!
//! An unresponsive name server costs five seconds before the next one is tried (resolv.conf(5)),
//! which exceeds the connect timeout. A lookup therefore continues after its caller has given up.
//! Its result serves the next attempt, and is the fallback while no name server responds.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use tokio::net::lookup_host;
use tokio::time::timeout;

/// How long to wait for a name that has no cached address.
const FIRST: Duration = Duration::from_secs(1);
/// How long to wait before falling back to the cached address.
const AGAIN: Duration = Duration::from_millis(200);

type Found = Result<Vec<SocketAddr>, Arc<io::Error>>;
type Lookup = dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync;

/// Resolves `host:port`. Clones share the cache.
#[derive(Clone)]
pub struct Resolver {
    lookup: Arc<Lookup>,
    /// One entry for each node that was ever dialed.
    names: Arc<Mutex<HashMap<String, Name>>>,
}

struct Name {
    /// The last successful result.
    last: Vec<SocketAddr>,
    /// The latest lookup, which may have finished.
    lookup: Shared<BoxFuture<'static, Found>>,
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

impl Resolver {
    /// Uses the system resolver.
    pub fn new() -> Self {
        Self::with(|name| async { Ok(lookup_host(name).await?.collect()) }.boxed())
    }

    fn with(
        lookup: impl Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self {
            lookup: Arc::new(lookup),
            names: Arc::default(),
        }
    }

    /// The addresses of `host:port`; at least one.
    ///
    /// # Errors
    /// The name does not resolve, or the lookup is still pending. A later call may succeed.
    pub async fn find(&self, at: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = at.parse() {
            return Ok(vec![address]);
        }
        let (last, lookup) = self.look_up(at);
        let patience = if last.is_empty() { FIRST } else { AGAIN };
        let found = timeout(patience, lookup).await;
        match found {
            Ok(Ok(found)) if !found.is_empty() => Ok(found),
            _ if !last.is_empty() => Ok(last),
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
    fn look_up(&self, at: &str) -> (Vec<SocketAddr>, Shared<BoxFuture<'static, Found>>) {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        let mut last = Vec::new();
        if let Some(name) = names.get(at) {
            match name.lookup.peek() {
                None => return (name.last.clone(), name.lookup.clone()),
                Some(Ok(found)) if !found.is_empty() => last.clone_from(found),
                Some(_) => last.clone_from(&name.last),
            }
        }
        let lookup = (self.lookup)(at.to_owned());
        let lookup = lookup.map(|found| found.map_err(Arc::new)).boxed().shared();
        tokio::spawn(lookup.clone());
        let name = Name {
            last: last.clone(),
            lookup: lookup.clone(),
        };
        names.insert(at.to_owned(), name);
        (last, lookup)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    /// A resolver that completes one lookup per permit.
    fn slow(answers: &Arc<Semaphore>) -> Resolver {
        let answers = Arc::clone(answers);
        Resolver::with(move |_| {
            let answers = Arc::clone(&answers);
            async move {
                answers.acquire().await.map_err(io::Error::other)?.forget();
                Ok(vec!["192.0.2.1:1".parse().unwrap()])
            }
            .boxed()
        })
    }

    #[tokio::test]
    async fn a_slow_answer_is_there_for_the_next_attempt_and_kept() {
        let answers = Arc::new(Semaphore::new(0));
        let resolver = slow(&answers);
        let error = resolver.find("node:1").await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        answers.add_permits(1);
        let expected: Vec<SocketAddr> = vec!["192.0.2.1:1".parse().unwrap()];
        assert_eq!(resolver.find("node:1").await.unwrap(), expected);
        // Name servers no longer respond.
        assert_eq!(resolver.find("node:1").await.unwrap(), expected);
        assert!(resolver.find("other:1").await.is_err());
    }

    #[tokio::test]
    async fn the_last_address_is_kept_when_lookups_fail() {
        let answers = Arc::new(Semaphore::new(1));
        let resolver = slow(&answers);
        assert!(resolver.find("node:1").await.is_ok());
        answers.close();
        assert!(resolver.find("node:1").await.is_ok());
        let error = resolver.find("other:1").await.unwrap_err();
        assert!(error.to_string().contains("closed"), "{error}");
    }

    #[tokio::test]
    async fn addresses_need_no_name_server() {
        let resolver = slow(&Arc::new(Semaphore::new(0)));
        assert!(resolver.find("[::1]:1").await.is_ok());
    }
}
