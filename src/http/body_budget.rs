//! Limits the bytes that unfinished requests hold, in total and for each client address.
//!
//! A limit for each body does not bound their sum, and a client needs no login to begin one.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actix_web::HttpRequest;
use actix_web::error::PayloadError;
use actix_web::web::Payload;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hearth_base::addresses::client_network;
use hearth_base::telemetry::metrics::Bound;
use tokio::time::sleep;

use super::reading::{self, BodyError};

/// A body of this size that arrives within this time is not counted, so that ordinary requests succeed
/// while the budget is used up.
const FREE_BYTES: usize = 4 << 10;
const FREE_TIME: Duration = Duration::from_millis(500);
/// The buffers of a connection with a small request.
const CONNECTION_BYTES: usize = 32 << 10;

#[derive(Debug)]
pub struct BodyBudget {
    max_total: usize,
    max_per_address: usize,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Usage {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

impl BodyBudget {
    pub fn new(max_total: usize, max_per_address: usize) -> Self {
        Self {
            max_total,
            max_per_address,
            usage: Mutex::default(),
        }
    }

    /// Like [`reading::read`], within the budget. A request that exceeds it is [`BodyError::Broken`].
    ///
    /// # Errors
    /// See [`BodyError`].
    pub async fn read(
        &self,
        address: IpAddr,
        request: &HttpRequest,
        payload: Payload,
        max_bytes: usize,
        time_limit: Duration,
    ) -> Result<Bytes, BodyError> {
        let payload = self.meter(address, payload);
        let overhead = async {
            sleep(FREE_TIME).await;
            let mut reservation = self.reservation(address);
            if reservation.grow_to(overhead(request)) {
                std::future::pending().await
            }
        };
        tokio::select! {
            biased;
            body = reading::read(request, payload, max_bytes, time_limit) => body,
            () = overhead => Err(BodyError::Broken),
        }
    }

    /// Counts the chunks of a body until the returned stream is dropped. A chunk that exceeds the
    /// budget becomes an error.
    fn meter(
        &self,
        address: IpAddr,
        body: impl Stream<Item = Result<Bytes, PayloadError>> + Unpin,
    ) -> impl Stream<Item = Result<Bytes, PayloadError>> + Unpin {
        let mut reservation = self.reservation(address);
        let mut received = 0;
        body.map(move |chunk| {
            let chunk = chunk?;
            received += chunk.len();
            if received > FREE_BYTES && !reservation.grow_to(received - FREE_BYTES) {
                return Err(PayloadError::Overflow);
            }
            Ok(chunk)
        })
    }

    fn reservation(&self, address: IpAddr) -> Reservation<'_> {
        Reservation {
            budget: self,
            address: client_network(address),
            bytes: 0,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What an unfinished request holds beside its counted body. Its head stays in a buffer that may be
/// twice as large.
fn overhead(request: &HttpRequest) -> usize {
    let headers = request.headers().iter();
    let headers: usize = headers
        .map(|(name, value)| name.as_str().len() + value.len())
        .sum();
    CONNECTION_BYTES + 2 * (request.path().len() + request.query_string().len() + headers)
}

/// The share of one body. Dropping it releases it.
struct Reservation<'b> {
    budget: &'b BodyBudget,
    address: IpAddr,
    bytes: usize,
}

impl Reservation<'_> {
    fn grow_to(&mut self, bytes: usize) -> bool {
        let (mut usage, more) = (self.budget.lock(), bytes - self.bytes);
        let of_address = usage.by_address.get(&self.address).unwrap_or(&0) + more;
        if usage.total + more > self.budget.max_total || of_address > self.budget.max_per_address {
            Bound::Body.hit();
            return false;
        }
        usage.total += more;
        usage.by_address.insert(self.address, of_address);
        self.bytes = bytes;
        true
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if self.bytes == 0 {
            return;
        }
        let mut usage = self.budget.lock();
        usage.total -= self.bytes;
        match usage.by_address.get_mut(&self.address) {
            Some(bytes) if *bytes > self.bytes => *bytes -= self.bytes,
            _ => drop(usage.by_address.remove(&self.address)),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, stream};

    use super::*;

    /// An unfinished body with `counted` bytes beyond the free ones, or `None` if it is refused.
    fn begin(budget: &BodyBudget, host: u8, counted: usize) -> Option<impl Sized> {
        let chunks = [FREE_BYTES, counted].map(|size| Ok(Bytes::from(vec![0; size])));
        let mut body = budget.meter(IpAddr::from([127, 0, 0, host]), stream::iter(chunks));
        for _ in 0..2 {
            body.next().now_or_never()??.ok()?;
        }
        Some(body)
    }

    #[test]
    fn an_address_cannot_use_more_than_its_share() {
        let budget = BodyBudget::new(100, 10);
        let held = [begin(&budget, 1, 6), begin(&budget, 1, 4)];
        assert!(held.iter().all(Option::is_some));
        assert!(begin(&budget, 1, 1).is_none());
        assert!(begin(&budget, 2, 10).is_some());
        drop(held);
        assert!(begin(&budget, 1, 10).is_some());
        assert!(budget.lock().by_address.is_empty());
    }

    #[test]
    fn only_small_bodies_are_read_while_the_budget_is_used_up() {
        let budget = BodyBudget::new(20, 10);
        let held = [begin(&budget, 1, 10), begin(&budget, 2, 10)];
        assert!(begin(&budget, 3, 1).is_none());
        assert!(begin(&budget, 1, 0).is_some());
        drop(held);
        assert_eq!(budget.lock().total, 0);
    }
}
