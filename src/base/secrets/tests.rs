#![allow(clippy::unwrap_used)]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::credential::BadCredential;
use super::*;

const SALTS: [[u8; 16]; 2] = [[7; 16], [8; 16]];

fn base64(text: &str) -> Vec<u8> {
    STANDARD.decode(text).unwrap()
}

fn xor(a: &[u8], b: &[u8]) -> Vec<u8> {
    a.iter().zip(b).map(|(a, b)| a ^ b).collect()
}

/// Checks the credential for the password `pencil` against an RFC test vector.
fn check_vector(hash: ScramHash, salt: &str, auth: &str, proof: &str, signature: &str) {
    let salt = base64(salt);
    let salted = hash.salted(b"pencil", &salt, 4096);
    let stored_key = hash.digest(&hash.hmac(&salted, b"Client Key"));
    let server_key = hash.hmac(&salted, b"Server Key");
    let credential = Credential::new(&salt, 4096, &stored_key, &server_key).unwrap();
    assert!(credential.verify("pencil") && !credential.verify("pencils"));
    assert_eq!((credential.hash(), credential.salt()), (hash, &salt[..]));
    let client_key = xor(
        &hash.hmac(credential.stored_key(), auth.as_bytes()),
        &base64(proof),
    );
    assert_eq!(hash.digest(&client_key), credential.stored_key());
    assert_eq!(
        hash.hmac(credential.server_key(), auth.as_bytes()),
        base64(signature)
    );
}

#[test]
fn keys_match_the_rfc_5802_example() {
    let auth = "n=user,r=fyko+d2lbbFgONRv9qkxdawL,\
        r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j,s=QSXCR+Q6sek8bf92,i=4096,\
        c=biws,r=fyko+d2lbbFgONRv9qkxdawL3rfcNHYJY1ZVvWVs7j";
    let (proof, signature) = (
        "v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=",
        "rmF9pqV8S7suAoZWja4dJRkFsKQ=",
    );
    check_vector(ScramHash::Sha1, "QSXCR+Q6sek8bf92", auth, proof, signature);
}

#[test]
fn keys_match_the_rfc_7677_example() {
    let auth = "n=user,r=rOprNGfwEbeRWgbNEkqO,\
        r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,\
        c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let proof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    let signature = "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
    check_vector(
        ScramHash::Sha256,
        "W22ZaJ0SNY7soEsUEjb6gQ==",
        auth,
        proof,
        signature,
    );
}

#[test]
fn only_the_password_verifies() {
    let verifier = Verifier::derive("pencil", SALTS, DEFAULT_ITERATIONS);
    assert!(verifier.verify("pencil"));
    assert!(!verifier.verify("pencil "));
    assert!(!verifier.verify(""));
    assert!(!Verifier::dummy(4096).verify(""));
}

#[test]
fn only_the_strongest_hash_verifies_a_password() {
    let right = Verifier::derive("right", SALTS, DEFAULT_ITERATIONS);
    let wrong = Verifier::derive("wrong", SALTS, DEFAULT_ITERATIONS);
    let of = |verifier: &Verifier, hash| verifier.credential(hash).cloned().unwrap();
    let (weak, strong) = (of(&wrong, ScramHash::Sha1), of(&right, ScramHash::Sha256));
    for mixed in [
        Verifier::new(weak.clone(), Some(strong.clone())),
        Verifier::new(strong, Some(weak.clone())),
    ] {
        assert!(mixed.verify("right") && !mixed.verify("wrong"));
        assert_eq!(mixed.credential(ScramHash::Sha1), Some(&weak));
    }
    let old = Verifier::new(weak, None);
    assert!(old.verify("wrong") && old.credential(ScramHash::Sha256).is_none());
}

#[test]
fn passwords_are_prepared_and_prohibited_ones_still_work() {
    let verifier = Verifier::derive("I\u{ad}X", SALTS, DEFAULT_ITERATIONS);
    assert!(verifier.verify("\u{2168}"));
    let prohibited = Verifier::derive("a\u{7}", SALTS, DEFAULT_ITERATIONS);
    assert!(prohibited.verify("a\u{7}") && !prohibited.verify("a"));
}

/// A credential from a server that hashes passwords without SASLprep.
fn imported(text: &str) -> Credential {
    let (hash, salt) = (ScramHash::Sha1, [9; 24]);
    let salted = hash.salted(text.as_bytes(), &salt, 4096);
    let stored_key = hash.digest(&hash.hmac(&salted, b"Client Key"));
    Credential::new(&salt, 4096, &stored_key, &hash.hmac(&salted, b"Server Key")).unwrap()
}

#[test]
fn a_password_hashed_without_saslprep_verifies() {
    for (text, wrong) in [("soft\u{ad}hyphen", "softhypen"), ("I\u{ad}X", "\u{2168}")] {
        let verifier = Verifier::new(imported(text), None);
        assert!(verifier.verify(text) && !verifier.verify(wrong));
        let better = verifier.upgraded(text, SALTS[0], 4096).unwrap();
        let of_text = Credential::derive_verbatim(ScramHash::Sha256, text, SALTS[0], 4096);
        assert_eq!(better.credential(ScramHash::Sha256), Some(&of_text));
        assert!(better.verify(text));
    }
}

#[test]
fn a_hash_upgrade_keeps_the_weak_credential() {
    let old = Verifier::new(imported("pencil"), None);
    assert!(!old.has(ScramHash::Sha256));
    assert_eq!(old.upgraded("pencils", SALTS[0], 4096), None);
    let new = old.upgraded("pencil", SALTS[0], 1).unwrap();
    let sha1 = ScramHash::Sha1;
    assert_eq!(new.credential(sha1), old.credential(sha1));
    let better = new.credential(ScramHash::Sha256).unwrap();
    assert!(better.verify("pencil") && better.iterations() == DEFAULT_ITERATIONS);
}

#[test]
fn a_decoy_has_the_shape_of_a_real_verifier() {
    let shape = |verifier: &Verifier| {
        [ScramHash::Sha1, ScramHash::Sha256].map(|hash| {
            let credential = verifier.credential(hash)?;
            Some((credential.salt().len(), credential.iterations()))
        })
    };
    let long = Credential::new(&[7; 64], 10_000, &[1; 32], &[1; 32]).unwrap();
    for model in [
        Verifier::new(imported("pencil"), None),
        Verifier::new(imported("pencil"), Some(long)),
        Verifier::derive("pencil", SALTS, DEFAULT_ITERATIONS),
    ] {
        let eve = model.decoy_like("eve", b"secret");
        assert_eq!(shape(&eve), shape(&model));
        assert_eq!(eve, model.decoy_like("eve", b"secret"));
        assert_ne!(eve, model.decoy_like("bob", b"secret"));
        assert!(!eve.verify("pencil") && !eve.verify(""));
    }
}

#[test]
fn own_iterations_are_bounded_and_nothing_is_printed() {
    let verifier = Verifier::derive("pencil", SALTS, 1);
    assert_eq!(
        format!("{verifier:?}"),
        "Verifier[Sha256(***, 4096 iterations), Sha1(***, 4096 iterations)]"
    );
}

#[test]
fn credentials_from_other_servers_are_accepted_within_bounds() {
    let keys = |size: usize| (vec![1; size], vec![2; size]);
    let new = |salt: usize, iterations, (stored, server): (Vec<u8>, Vec<u8>)| {
        Credential::new(&vec![3; salt], iterations, &stored, &server)
            .map(|credential| credential.hash())
    };
    assert_eq!(new(1, 1, keys(20)), Ok(ScramHash::Sha1));
    assert_eq!(new(64, 1_000_000, keys(32)), Ok(ScramHash::Sha256));
    for salt in [0, 65, 300] {
        assert_eq!(new(salt, 1, keys(20)), Err(BadCredential::Salt));
    }
    for iterations in [0, 1_000_001] {
        assert_eq!(
            new(16, iterations, keys(20)),
            Err(BadCredential::Iterations)
        );
    }
    for keys in [keys(0), keys(21), keys(64), (vec![1; 20], vec![2; 32])] {
        assert_eq!(new(16, 1, keys), Err(BadCredential::Keys));
    }
}

#[test]
fn an_unknown_user_has_a_constant_salt() {
    let of = |name, secret: &[u8], hash| Credential::decoy(hash, name, secret, 5000);
    let one = of("ann", b"secret", ScramHash::Sha1);
    let own = Verifier::derive("pencil", SALTS, 5000);
    let own = own.credential(ScramHash::Sha1).unwrap();
    assert_eq!(one, of("ann", b"secret", ScramHash::Sha1));
    assert_eq!(
        (one.salt().len(), one.iterations()),
        (own.salt().len(), own.iterations())
    );
    let others = [
        of("bob", b"secret", ScramHash::Sha1),
        of("ann", b"other", ScramHash::Sha1),
        of("ann", b"secret", ScramHash::Sha256),
    ];
    assert!(others.iter().all(|other| other.salt() != one.salt()));
}

#[test]
fn the_stored_form_is_small_and_checked() {
    let verifier = Verifier::derive("pencil", SALTS, DEFAULT_ITERATIONS);
    assert_eq!(size_of::<Verifier>(), 48);
    let bytes = postcard::to_stdvec(&verifier).unwrap();
    assert_eq!(
        bytes.len(),
        (2 + 1 + 1 + 16 + 64) + 1 + (2 + 1 + 1 + 16 + 40)
    );
    assert_eq!(postcard::from_bytes::<Verifier>(&bytes).unwrap(), verifier);
    let mut bad_salt = bytes;
    bad_salt[2] = 65;
    assert!(postcard::from_bytes::<Verifier>(&bad_salt).is_err());
}
