//! This node's copy of each provider's metadata and signing keys.
//!
//! Unauthenticated callers can cause a fetch, so fetches are rate-limited, and there is at most one
//! at a time for each issuer. The cache holds only issuers that are configured.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::State;
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::jwt::KeySet;
use super::provider::{Client, Metadata};
use crate::common::properties::OIDC_ISSUER;

/// The age at which a copy that is in use is refreshed in the background.
const REFRESH_AFTER: Duration = Duration::from_secs(5 * 60);
/// The age from which callers wait for a new copy, so that withdrawn keys stop working.
const STALE_AFTER: Duration = Duration::from_secs(10 * 60);
/// The age up to which a copy is used while the provider cannot be reached.
const MAX_AGE: Duration = Duration::from_secs(24 * 3600);
/// The pause after a failed fetch.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum time between two fetches for tokens with an unknown key.
const UNKNOWN_KEY_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Provider {
    pub metadata: Metadata,
    pub keys: KeySet,
}

pub(super) struct ProviderCache {
    client: Client,
    by_issuer: Mutex<HashMap<String, Arc<CachedProvider>>>,
}

impl ProviderCache {
    pub(super) fn new(client: Client) -> Self {
        let by_issuer = Mutex::default();
        Self { client, by_issuer }
    }

    /// The entry for an issuer that is configured in `state`.
    pub(super) fn of(&self, state: &State, issuer: &str) -> Arc<CachedProvider> {
        let mut all = self.entries();
        if let Some(cached) = all.get(issuer) {
            return Arc::clone(cached);
        }

        all.retain(|issuer, _| is_configured(state, issuer));
        let cached = Arc::new(CachedProvider {
            issuer: issuer.to_owned(),
            client: self.client.clone(),
            fetches: Mutex::default(),
            fetching: Arc::default(),
        });
        all.insert(issuer.to_owned(), Arc::clone(&cached));
        cached
    }

    /// Describes a configured provider whose last fetch has failed, and retries all such fetches.
    pub(super) fn retry_failures(&self, state: &State) -> Option<String> {
        let mut problem = None;
        for (issuer, cached) in self.entries().iter() {
            let failure = cached.fetches().failure.clone();
            if let Some((_, error)) = failure.filter(|_| is_configured(state, issuer)) {
                problem = Some(format!("cannot fetch the keys of {issuer}: {error}"));
                if let Ok(fetch_lock) = Arc::clone(&cached.fetching).try_lock_owned() {
                    drop(cached.start_fetch(fetch_lock));
                }
            }
        }
        problem
    }

    fn entries(&self) -> MutexGuard<'_, HashMap<String, Arc<CachedProvider>>> {
        self.by_issuer.lock()
    }
}

fn is_configured(state: &State, issuer: &str) -> bool {
    OIDC_ISSUER.get(state) == Some(issuer)
        || state.keys.with_jwt().any(|(.., jwt)| jwt.issuer == issuer)
}

/// The results of the latest fetches.
#[derive(Default)]
struct Fetches {
    copy: Option<(Instant, Arc<Provider>)>,
    failure: Option<(Instant, String)>,
    for_unknown_key: Option<Instant>,
}

impl Fetches {
    fn younger_than(&self, age: Duration) -> Option<Arc<Provider>> {
        let (at, provider) = self.copy.as_ref()?;
        (at.elapsed() < age).then(|| Arc::clone(provider))
    }

    /// The copy, unless it is stale and the provider may be reachable.
    fn usable(&self) -> Option<Arc<Provider>> {
        self.younger_than(if self.failure.is_some() {
            MAX_AGE
        } else {
            STALE_AFTER
        })
    }

    fn recent_failure(&self) -> Option<String> {
        let (at, error) = self.failure.as_ref()?;
        (at.elapsed() < RETRY_INTERVAL).then(|| error.clone())
    }
}

pub(super) struct CachedProvider {
    issuer: String,
    client: Client,
    fetches: Mutex<Fetches>,
    /// Held during a fetch.
    fetching: Arc<tokio::sync::Mutex<()>>,
}

impl CachedProvider {
    fn fetches(&self) -> MutexGuard<'_, Fetches> {
        self.fetches.lock()
    }

    /// Waits for the provider only if there is no usable copy.
    pub(super) async fn get(self: &Arc<Self>) -> Result<Arc<Provider>, String> {
        let usable = self.fetches().usable();
        if let Some(provider) = usable {
            self.refresh_if_due();
            return Ok(provider);
        }

        // Another caller may have fetched, or failed to, while this one waited for the lock.
        let fetch_lock = Arc::clone(&self.fetching).lock_owned().await;
        let known = {
            let fetches = self.fetches();
            let failure = || fetches.recent_failure().map(Err);
            fetches.usable().map(Ok).or_else(failure)
        };
        let fetched = match known {
            Some(result) => result,
            None => self
                .start_fetch(fetch_lock)
                .await
                .map_err(|error| error.to_string())?,
        };

        // After a failure, a stale copy counts until `MAX_AGE`.
        fetched.or_else(|error| self.fetches().usable().ok_or(error))
    }

    /// The newest copy, fetched again unless an unknown key has caused that within the last minute.
    pub(super) async fn after_unknown_key(self: &Arc<Self>) -> Option<Arc<Provider>> {
        let fetch_lock = Arc::clone(&self.fetching).lock_owned().await;
        let last = self.fetches().for_unknown_key;
        if last.is_none_or(|at| at.elapsed() >= UNKNOWN_KEY_INTERVAL) {
            self.fetches().for_unknown_key = Some(Instant::now());
            let _ = self.start_fetch(fetch_lock).await; // a failure is logged, and leaves the old copy
        }
        self.fetches().younger_than(MAX_AGE)
    }

    pub(super) fn store(&self, provider: Provider) -> Arc<Provider> {
        let provider = Arc::new(provider);
        let mut fetches = self.fetches();
        fetches.copy = Some((Instant::now(), Arc::clone(&provider)));
        fetches.failure = None;
        provider
    }

    fn refresh_if_due(self: &Arc<Self>) {
        let is_due = {
            let fetches = self.fetches();
            fetches.younger_than(REFRESH_AFTER).is_none() && fetches.recent_failure().is_none()
        };
        if is_due && let Ok(fetch_lock) = Arc::clone(&self.fetching).try_lock_owned() {
            drop(self.start_fetch(fetch_lock));
        }
    }

    /// Fetches in a task of its own, so that the result is kept even if the caller disconnects.
    fn start_fetch(
        self: &Arc<Self>,
        fetch_lock: OwnedMutexGuard<()>,
    ) -> JoinHandle<Result<Arc<Provider>, String>> {
        let cached = Arc::clone(self);
        tokio::spawn(async move {
            let _fetch_lock = fetch_lock;
            let fetched = cached.fetch().await;
            fetched
                .map(|provider| cached.store(provider))
                .inspect_err(|error| {
                    tracing::warn!(
                        issuer = cached.issuer,
                        error,
                        "cannot fetch the keys of an identity provider"
                    );
                    cached.fetches().failure = Some((Instant::now(), error.clone()));
                })
        })
    }

    async fn fetch(&self) -> Result<Provider, String> {
        let metadata = self.client.discover(&self.issuer).await?;
        metadata.check_issuer(&self.issuer)?;
        let keys = self.client.keys(&metadata).await?;
        Ok(Provider { metadata, keys })
    }
}
