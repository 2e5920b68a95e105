//! A shared pointer that hides its content from the compiler's `Send` and `Sync` checks.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

/// Like [`Arc`], but `T` is proved to be `Send` and `Sync` only once, in [`Shared::new`].
///
/// The compiler repeats that proof, through all fields, for every future that holds an `Arc<T>`.
/// With openraft's types inside, this doubles the build time of the crates above. The price is one
/// virtual call per access.
pub struct Shared<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Shared<T> {
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Shared<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
