//! `Idempotency-Key`: a client-chosen id that makes a write safe to retry.

use actix_web::HttpRequest;
use actix_web::http::Method;
use actix_web::http::header::HeaderName;
use hearth_service::IdempotencyKey;
use hearth_state::{Refusal, RequestId, State};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::error::{ErrorKind, Result};

const HEADER: HeaderName = HeaderName::from_static("idempotency-key");
/// Maximum key length, in bytes.
const MAX_KEY_BYTES: usize = 255;
/// UUID namespace of the request ids derived from keys.
const NAMESPACE: Uuid = Uuid::from_u128(0x7d2b_54b1_4c7e_4f0d_9a53_6f0c_5d0e_8a11);

/// The idempotency key of a write request. Keys are scoped to the caller.
pub(crate) fn key(
    state: &State,
    request: &HttpRequest,
    caller: &str,
    body: &[u8],
) -> Result<Option<IdempotencyKey>> {
    match *request.method() {
        Method::GET | Method::HEAD => Ok(None),
        _ => key_of_any_method(state, request, caller, body),
    }
}

/// For the User Service, which also writes with GET.
pub(crate) fn key_of_any_method(
    state: &State,
    request: &HttpRequest,
    caller: &str,
    body: &[u8],
) -> Result<Option<IdempotencyKey>> {
    let Some(value) = request.headers().get(HEADER) else {
        return Ok(None);
    };
    if value.is_empty() || value.len() > MAX_KEY_BYTES {
        return Err(ErrorKind::IllegalArgument.with(
            format!("An Idempotency-Key must have 1 to {MAX_KEY_BYTES} bytes"),
            "Idempotency-Key",
        ));
    }

    let scoped_key = [caller.as_bytes(), b"\0", value.as_bytes()].concat();
    let plain = IdempotencyKey {
        id: Uuid::new_v5(&NAMESPACE, &scoped_key),
        fingerprint: fingerprint(request, body),
    };
    if !state.rules().salts_fingerprints() || is_remembered(state, plain) {
        return Ok(Some(plain));
    }

    // Backups have the fingerprint but not the key. Without it, guesses at a password in the request cannot be tested.
    let salted = Sha256::new()
        .chain_update(plain.fingerprint)
        .chain_update(scoped_key)
        .finalize();
    Ok(Some(IdempotencyKey {
        fingerprint: std::array::from_fn(|at| salted[at]),
        ..plain
    }))
}

/// Whether the request, or its first action, was applied with this fingerprint, as it was before format 8.
fn is_remembered(state: &State, key: IdempotencyKey) -> bool {
    [key, key.nth(0), key.nth(1)].iter().any(|key| {
        let outcome = state
            .requests
            .recall(RequestId(key.id), Some(key.fingerprint));
        !matches!(outcome, None | Some(Err(Refusal::RequestMismatch)))
    })
}

/// Distinguishes this request from others that reuse the same key.
fn fingerprint(request: &HttpRequest, body: &[u8]) -> [u8; 16] {
    let target = request.uri().to_string();
    let parts = [
        request.method().as_str().as_bytes(),
        target.as_bytes(),
        body,
    ];
    let conditions = ["if-match", "if-none-match"].map(|name| {
        let values = request.headers().get_all(name);
        values.flat_map(move |value| [name.as_bytes(), value.as_bytes()])
    });

    // The length prefix keeps the boundaries between the parts unambiguous.
    let mut digest = Sha256::new();
    for part in parts.into_iter().chain(conditions.into_iter().flatten()) {
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }

    let digest = digest.finalize();
    std::array::from_fn(|at| digest[at])
}
