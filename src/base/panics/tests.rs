//! What stops the process is tested with real nodes, in `test_panics.py`.
#![allow(clippy::panic, clippy::unwrap_used)]

use std::sync::Arc;

use super::record::source_path;
use super::*;
use crate::sync::Mutex;
use crate::telemetry::trace;

#[tokio::test]
async fn a_panic_becomes_an_error_and_releases_what_the_connection_holds() {
    let held = Arc::new(());
    let copy = Arc::clone(&held);
    let serve = async move {
        let _held = copy;
        tokio::task::yield_now().await;
        panic!("a bug");
    };

    let result: Result<(), _> = contain(Protocol::Component, serve).await;

    assert_eq!(result, Err(Panicked));
    assert_eq!(Arc::strong_count(&held), 1);
    assert_eq!(Protocol::Component.panics(), 1);
    assert_eq!(SERVING.get(), None);
}

#[tokio::test]
async fn blocking_work_is_contained_only_if_a_connection_has_started_it() {
    let fail = async || trace::spawn_blocking(|| panic!("a bug")).await.is_err();

    assert!(fail().await);
    assert_eq!(Protocol::Http.panics(), 0);

    assert_eq!(contain(Protocol::Http, fail()).await, Ok(true));
    assert_eq!(Protocol::Http.panics(), 1);
}

#[tokio::test]
async fn cleanup_may_take_a_lock_while_a_panic_unwinds() {
    struct Registration(Arc<Mutex<bool>>);

    impl Drop for Registration {
        fn drop(&mut self) {
            *self.0.lock() = false;
        }
    }

    let is_registered = Arc::new(Mutex::new(true));
    let serve = async {
        let _registration = Registration(Arc::clone(&is_registered));
        panic!("a bug");
    };

    let result: Result<(), _> = contain(Protocol::Client, serve).await;

    assert_eq!(result, Err(Panicked));
    assert!(!*is_registered.lock());
}

#[test]
fn a_source_path_begins_with_its_crate() {
    assert_eq!(
        source_path("src/xmpp/entry_points/c2s/mod.rs"),
        "src/xmpp/entry_points/c2s/mod.rs"
    );
    assert_eq!(
        source_path("/build/registry/src/index/actix-http-3.25.1/src/h1/decoder.rs"),
        "actix-http-3.25.1/src/h1/decoder.rs"
    );
}
