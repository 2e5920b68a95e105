//! The locks for state that threads share.
//!
//! They replace poisoning with a stricter rule: a panic that unwinds through a guard stops the node,
//! even where it would otherwise [end only a connection](crate::panics). Nothing can therefore see
//! half-updated data, and locking cannot fail. Clippy rejects the locks of the standard library.
#![allow(clippy::disallowed_types, reason = "this module wraps them")]

use std::ops::{Deref, DerefMut};
use std::sync::{self, PoisonError, TryLockError, WaitTimeoutResult};
use std::thread;
use std::time::Duration;

pub type MutexGuard<'l, T> = Guard<sync::MutexGuard<'l, T>>;
pub type RwLockReadGuard<'l, T> = sync::RwLockReadGuard<'l, T>;
pub type RwLockWriteGuard<'l, T> = Guard<sync::RwLockWriteGuard<'l, T>>;

#[derive(Debug, Default)]
pub struct Mutex<T>(sync::Mutex<T>);

impl<T> Mutex<T> {
    pub const fn new(value: T) -> Self {
        Self(sync::Mutex::new(value))
    }

    pub fn lock(&self) -> MutexGuard<'_, T> {
        Guard::new(self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// `None` if it is locked.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        match self.0.try_lock() {
            Ok(guard) => Some(Guard::new(guard)),
            Err(TryLockError::Poisoned(poisoned)) => Some(Guard::new(poisoned.into_inner())),
            Err(TryLockError::WouldBlock) => None,
        }
    }

    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn into_inner(self) -> T {
        self.0.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Default)]
pub struct RwLock<T>(sync::RwLock<T>);

impl<T> RwLock<T> {
    pub const fn new(value: T) -> Self {
        Self(sync::RwLock::new(value))
    }

    /// A reader changes nothing, so its panic leaves no doubt.
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        Guard::new(self.0.write().unwrap_or_else(PoisonError::into_inner))
    }
}

#[derive(Debug, Default)]
pub struct Condvar(sync::Condvar);

impl Condvar {
    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    pub fn notify_all(&self) {
        self.0.notify_all();
    }

    pub fn wait_timeout<'l, T>(
        &self,
        guard: MutexGuard<'l, T>,
        timeout: Duration,
    ) -> (MutexGuard<'l, T>, WaitTimeoutResult) {
        let waited = self.0.wait_timeout(guard.inner, timeout);
        let (inner, result) = waited.unwrap_or_else(PoisonError::into_inner);

        (Guard::new(inner), result)
    }

    pub fn wait_timeout_while<'l, T>(
        &self,
        guard: MutexGuard<'l, T>,
        timeout: Duration,
        condition: impl FnMut(&mut T) -> bool,
    ) -> (MutexGuard<'l, T>, WaitTimeoutResult) {
        let waited = self.0.wait_timeout_while(guard.inner, timeout, condition);
        let (inner, result) = waited.unwrap_or_else(PoisonError::into_inner);

        (Guard::new(inner), result)
    }
}

/// Exclusive access to shared state. Data behind an asynchronous lock is wrapped in it while it is changed.
#[derive(Debug)]
#[must_use = "the lock is released at once"]
pub struct Guard<G> {
    /// Dropped first, so that the node stops before the lock is released.
    _tripwire: Tripwire,
    inner: G,
}

impl<G> Guard<G> {
    pub fn new(inner: G) -> Self {
        let _tripwire = Tripwire {
            was_panicking: thread::panicking(),
        };

        Self { _tripwire, inner }
    }
}

impl<G: Deref> Deref for Guard<G> {
    type Target = G::Target;

    fn deref(&self) -> &G::Target {
        &self.inner
    }
}

impl<G: DerefMut> DerefMut for Guard<G> {
    fn deref_mut(&mut self) -> &mut G::Target {
        &mut self.inner
    }
}

#[derive(Debug)]
struct Tripwire {
    /// A destructor may take a lock while a panic unwinds. That panic has not interrupted it.
    was_panicking: bool,
}

impl Drop for Tripwire {
    fn drop(&mut self) {
        if thread::panicking() && !self.was_panicking {
            crate::panics::escalate();
        }
    }
}
