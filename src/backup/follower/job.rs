//! Work in a thread of its own.

use std::thread::{self, JoinHandle};

use crate::BoxError;

#[derive(Default)]
pub(super) enum Job<T> {
    #[default]
    Idle,
    Running(JoinHandle<Result<T, BoxError>>),
    Finished(Result<T, BoxError>),
}

impl<T: Send + 'static> Job<T> {
    /// Whether it has ended, and its result has been taken.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self, Self::Idle)
    }

    /// Does nothing unless it is idle.
    pub(super) fn start(
        &mut self,
        name: &str,
        work: impl FnOnce() -> Result<T, BoxError> + Send + 'static,
    ) {
        if self.is_idle() {
            *self = match thread::Builder::new().name(name.into()).spawn(work) {
                Ok(thread) => Self::Running(thread),
                Err(error) => Self::Finished(Err(error.into())),
            };
        }
    }

    /// Takes the result, if there is one.
    pub(super) fn result(&mut self) -> Option<Result<T, BoxError>> {
        if matches!(self, Self::Running(thread) if !thread.is_finished()) {
            return None;
        }

        match std::mem::take(self) {
            Self::Idle => None,
            Self::Running(thread) => Some(
                thread
                    .join()
                    .unwrap_or_else(|_| Err("internal error".into())),
            ),
            Self::Finished(result) => Some(result),
        }
    }

    #[cfg(test)]
    pub(super) fn wait(&mut self) {
        *self = match std::mem::take(self) {
            Self::Running(thread) => Self::Finished(
                thread
                    .join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
            ),
            other => other,
        };
    }
}
