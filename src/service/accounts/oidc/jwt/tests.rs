use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::json;

use super::*;
use crate::common::oidc_settings::tests::settings;

/// A key set, and a token for each algorithm that Node.js has signed with its keys.
const VECTORS: &str = include_str!("vectors.json");
const ISSUER: &str = "https://id.example.org";
const NOW: Timestamp = Timestamp(1_000_000);

fn encode(value: &Value) -> String {
    BASE64URL_NOPAD.encode(value.to_string().as_bytes())
}

fn key_pair(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn merged(mut object: Value, changes: &Value) -> Value {
    let fields = object.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    object
}

fn jwk(seed: u8, changes: &Value) -> Value {
    let x = BASE64URL_NOPAD.encode(key_pair(seed).public_key().as_ref());
    merged(
        json!({"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": x}),
        changes,
    )
}

fn key_set(keys: &[Value]) -> KeySet {
    KeySet::parse(json!({ "keys": keys }).to_string().as_bytes()).unwrap()
}

fn signed(seed: u8, header: &Value) -> String {
    let header = merged(json!({"alg": "EdDSA", "kid": "one"}), header);
    let message = format!("{}.{}", encode(&header), encode(&json!({"sub": "ann"})));
    let signature = key_pair(seed).sign(message.as_bytes());
    format!("{message}.{}", BASE64URL_NOPAD.encode(signature.as_ref()))
}

fn verify(token: &str, keys: &KeySet) -> Result<(), TokenError> {
    Token::parse(token)?.verify(keys).map(drop)
}

fn claims(changes: &Value) -> Claims {
    let valid = json!({"iss": ISSUER, "sub": "ann", "aud": "hearth", "exp": 1100, "nonce": "n"});
    Claims::parse(merged(valid, changes).to_string().as_bytes()).unwrap()
}

#[test]
fn each_accepted_algorithm_verifies_and_detects_changed_claims() {
    let keys = KeySet::parse(VECTORS.as_bytes()).unwrap();
    let vectors: Value = serde_json::from_str(VECTORS).unwrap();
    for (name, _) in ALGORITHMS {
        let token = vectors["tokens"][name].as_str().unwrap();
        assert_eq!(verify(token, &keys), Ok(()), "{name}");
        let [ann, bob] = ["ann", "bob"].map(|name| encode(&json!({ "sub": name })));
        let forged = token.replace(&ann, &bob);
        assert_eq!(verify(&forged, &keys), Err(TokenError::Signature), "{name}");
    }
}

#[test]
fn other_algorithms_are_refused() {
    let keys = key_set(&[jwk(1, &json!({}))]);
    for name in ["none", "None", "HS256", "RS512", "eddsa", ""] {
        let refused = verify(&signed(1, &json!({ "alg": name })), &keys);
        assert_eq!(refused, Err(TokenError::Algorithm(quoted(name))));
    }
    let other_type = verify(&signed(1, &json!({"alg": "ES256"})), &keys);
    assert_eq!(other_type, Err(TokenError::UnknownKey));
}

#[test]
fn only_a_key_of_the_set_can_sign() {
    let keys = key_set(&[jwk(1, &json!({})), jwk(2, &json!({"kid": "two"}))]);
    for (seed, header, expected) in [
        (1, json!({}), Ok(())),
        (2, json!({"kid": null}), Ok(())),
        (2, json!({}), Err(TokenError::Signature)),
        (3, json!({"kid": "three"}), Err(TokenError::UnknownKey)),
        (3, json!({"kid": null}), Err(TokenError::UnknownKey)),
        (
            3,
            json!({"jwk": jwk(3, &json!({}))}),
            Err(TokenError::Signature),
        ),
        (
            1,
            json!({"crit": ["unknown"], "unknown": 1}),
            Err(TokenError::Signature),
        ),
    ] {
        assert_eq!(verify(&signed(seed, &header), &keys), expected, "{header}");
    }
}

#[test]
fn keys_that_are_not_for_accepted_signatures_are_ignored() {
    let ignored = [
        jwk(1, &json!({"use": "enc"})),
        jwk(1, &json!({"key_ops": ["encrypt"]})),
        jwk(1, &json!({"alg": "ES256"})),
        jwk(1, &json!({"crv": "X25519"})),
        json!({"kty": "oct", "k": "c2VjcmV0"}),
        json!({"kty": "RSA", "n": "AQAB", "e": "AQAB"}),
        json!("text"),
    ];
    assert_eq!(key_set(&ignored).len(), 0);
    let usable = jwk(
        1,
        &json!({"use": "sig", "key_ops": ["verify"], "alg": "EdDSA"}),
    );
    assert_eq!(key_set(&vec![usable; 100]).len(), 32);
    assert!(KeySet::parse(b"[]").is_none());
}

#[test]
fn malformed_tokens_are_refused() {
    let valid = signed(1, &json!({}));
    let too_long = format!("{valid}{}", "A".repeat(MAX_TOKEN_BYTES));
    for text in [
        "",
        "..",
        "a.b.c",
        "e30.e30.",
        &format!("{valid}.x.y"),
        &too_long,
    ] {
        assert_eq!(Token::parse(text).err(), Some(TokenError::Malformed));
    }
}

#[test]
fn issuer_subject_audience_and_times_are_checked() {
    for (changes, is_valid) in [
        (json!({}), true),
        (json!({"aud": ["account", "hearth"]}), true),
        (json!({"exp": 970.5, "nbf": 1030}), true),
        (json!({"iss": "https://id.example.org/"}), false),
        (json!({"iss": [ISSUER]}), false),
        (json!({"iss": null}), false),
        (json!({"sub": ""}), false),
        (json!({"sub": 7}), false),
        (json!({"aud": "account"}), false),
        (json!({"aud": []}), false),
        (json!({"aud": null}), false),
        (json!({"exp": 970}), false),
        (json!({"exp": "1100"}), false),
        (json!({"exp": null}), false),
        (json!({"nbf": 1031}), false),
        (json!({"nbf": "soon"}), false),
    ] {
        let checked = claims(&changes).check(ISSUER, "hearth", NOW);
        assert_eq!(checked.is_ok(), is_valid, "{changes}: {checked:?}");
    }
}

#[test]
fn an_id_token_belongs_to_this_client_and_this_login() {
    for (changes, is_valid) in [
        (json!({}), true),
        (json!({"aud": ["other", "hearth"], "azp": "hearth"}), true),
        (json!({"aud": ["other", "hearth"]}), false),
        (json!({"azp": "other"}), false),
        (json!({"nonce": "m"}), false),
        (json!({"nonce": null}), false),
    ] {
        let checked = claims(&changes).check_id_token("hearth", "n");
        assert_eq!(checked.is_ok(), is_valid, "{changes}: {checked:?}");
    }
}

#[test]
fn every_required_claim_must_have_its_value() {
    let settings = settings(&[(
        "oidc.requiredClaims",
        "hd=example.org, groups=chat, email_verified=true",
    )]);
    let missing = |json: &str| {
        let claims = Claims::parse(json.as_bytes()).unwrap();
        claims
            .first_missing(&settings.required_claims)
            .map(|(name, _)| name.as_str())
    };
    assert_eq!(
        missing(r#"{"hd":"example.org","groups":["x","chat"],"email_verified":true}"#),
        None
    );
    assert_eq!(
        missing(r#"{"groups":"chat","email_verified":true}"#),
        Some("hd")
    );
    assert_eq!(
        missing(r#"{"hd":"example.org.evil","groups":"chat"}"#),
        Some("hd")
    );
    assert_eq!(
        missing(r#"{"hd":"example.org","groups":["chats"]}"#),
        Some("groups")
    );
    assert_eq!(
        missing(r#"{"hd":"example.org","groups":"chat","email_verified":false}"#),
        Some("email_verified")
    );
}
