#![allow(clippy::unwrap_used, clippy::panic)]

mod channel;
mod extensible;
mod token;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::secrets::{DEFAULT_ITERATIONS, Verifier};
use hearth_xml::ns;

use super::*;
use crate::foundations::connection::channel_binding::{BindingType, ChannelBinding};

const BOTH: [ScramHash; 2] = [ScramHash::Sha256, ScramHash::Sha1];
const HASHES: [(ScramHash, &str); 2] = [
    (ScramHash::Sha1, "SCRAM-SHA-1"),
    (ScramHash::Sha256, "SCRAM-SHA-256"),
];

fn of(offer: SaslOffer) -> Login {
    Login::new(Domain::parse("example.org").unwrap(), offer)
}

fn login() -> Login {
    of(SaslOffer::new(&BOTH, Vec::new(), true))
}

fn auth(mechanism: &str, message: &str) -> Element {
    let element = Element::new("auth", ns::SASL).with_attr("mechanism", mechanism);
    element.with_text(STANDARD.encode(message))
}

fn response(message: &str) -> Element {
    Element::new("response", ns::SASL).with_text(STANDARD.encode(message))
}

/// The decoded data that is sent to the client, or the name of the failure condition.
fn reply_text(next: &SaslAction) -> String {
    let (SaslAction::Send(element) | SaslAction::End(element, _) | SaslAction::Done(_, element)) =
        next
    else {
        panic!("{next:?}")
    };
    match element.children().next() {
        Some(condition) => condition.name().to_owned(),
        None => String::from_utf8(STANDARD.decode(element.text().as_ref()).unwrap()).unwrap(),
    }
}

/// The account `ann`, whose password is `pencil`.
fn credential(hash: ScramHash) -> Credential {
    let verifier = Verifier::derive("pencil", [[1; 16], [2; 16]], DEFAULT_ITERATIONS);
    verifier.credential(hash).unwrap().clone()
}

fn nobody(hash: ScramHash, name: &str) -> Credential {
    Credential::decoy(hash, name, b"secret", DEFAULT_ITERATIONS)
}

/// The value of an attribute in a SCRAM message.
fn value<'m>(message: &'m str, name: &str) -> &'m str {
    message
        .split(',')
        .find_map(|one| one.strip_prefix(name))
        .unwrap()
}

/// The `client-final-message-without-proof` of a conforming client.
fn last(header: &str, challenge: &str) -> String {
    format!("c={},r={}", STANDARD.encode(header), value(challenge, "r="))
}

/// The `client-final-message` with its proof, computed as in RFC 5802 §3.
fn prove(hash: ScramHash, password: &str, bare: &str, challenge: &str, last: &str) -> String {
    let salt = STANDARD.decode(value(challenge, "s=")).unwrap();
    let client_key = client_key(
        hash,
        password,
        &salt,
        value(challenge, "i=").parse().unwrap(),
    );
    let auth_message = format!("{bare},{challenge},{last}");
    let signature = hash.hmac(&hash.digest(&client_key), auth_message.as_bytes());
    let proof: Vec<u8> = client_key
        .iter()
        .zip(signature)
        .map(|(a, b)| a ^ b)
        .collect();
    format!("{last},p={}", STANDARD.encode(proof))
}

fn client_key(hash: ScramHash, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
    hash.hmac(&salted(hash, password, salt, iterations), b"Client Key")
}

fn salted(hash: ScramHash, password: &str, salt: &[u8], iterations: u32) -> Vec<u8> {
    let password = password.as_bytes();
    match hash {
        ScramHash::Sha1 => {
            pbkdf2::pbkdf2_hmac_array::<sha1::Sha1, 20>(password, salt, iterations).into()
        }
        ScramHash::Sha256 => {
            pbkdf2::pbkdf2_hmac_array::<sha2::Sha256, 32>(password, salt, iterations).into()
        }
    }
}

/// Runs a SCRAM exchange up to the response to the proof.
fn scram(
    login: &mut Login,
    stored: Credential,
    password: &str,
    header: &str,
    name: &str,
) -> SaslAction {
    let hash = stored.hash();
    let mechanism = HASHES.iter().find(|(other, _)| *other == hash).unwrap().1;
    let bare = format!("n={name},r=abc,x=ignored");
    let next = login.receive(&auth(mechanism, &format!("{header}{bare}")));
    assert!(
        matches!(&next, SaslAction::LookUpCredentials { hash: requested, .. } if *requested == hash),
        "{next:?}"
    );
    let challenge = reply_text(&login.credential(stored.into(), [9; 18]));
    let last = last(header, &challenge);
    login.receive(&response(&prove(hash, password, &bare, &challenge, &last)))
}

/// Checks an RFC's example exchange for the user `user` with the password `pencil`.
fn rfc(hash: ScramHash, salt: &str, nonces: [&str; 2], proof: &str, signature: &str) {
    let bytes = STANDARD.decode(salt).unwrap();
    let salted = salted(hash, "pencil", &bytes, 4096);
    let stored_key = hash.digest(&hash.hmac(&salted, b"Client Key"));
    let server_key = hash.hmac(&salted, b"Server Key");
    let credential = Credential::new(&bytes, 4096, &stored_key, &server_key).unwrap();
    let [client, server] = nonces;
    let first = ClientFirst::parse(&format!("n,,n=user,r={client}")).unwrap();
    let (exchange, challenge) = ScramExchange::begin(first, credential.into(), server);
    assert_eq!(challenge, format!("r={client}{server},s={salt},i=4096"));
    let last = format!("c=biws,r={client}{server},p={proof}");
    assert_eq!(exchange.finish(&last), Ok((format!("v={signature}"), None)));
}

#[test]
fn the_exchange_of_rfc_5802_works() {
    let nonces = ["fyko+d2lbbFgONRv9qkxdawL", "3rfcNHYJY1ZVvWVs7j"];
    let (proof, signature) = (
        "v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=",
        "rmF9pqV8S7suAoZWja4dJRkFsKQ=",
    );
    rfc(
        ScramHash::Sha1,
        "QSXCR+Q6sek8bf92",
        nonces,
        proof,
        signature,
    );
}

#[test]
fn the_exchange_of_rfc_7677_works() {
    let nonces = ["rOprNGfwEbeRWgbNEkqO", "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"];
    let proof = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    let signature = "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
    rfc(
        ScramHash::Sha256,
        "W22ZaJ0SNY7soEsUEjb6gQ==",
        nonces,
        proof,
        signature,
    );
}

#[test]
fn scram_logs_in() {
    for (hash, _) in HASHES {
        for header in ["n,,", "y,,", "n,a=ann@example.org,"] {
            let mut login = login();
            let next = scram(&mut login, credential(hash), "pencil", header, "Ann");
            assert!(
                matches!(&next, SaslAction::CheckLockout(user) if user.as_str() == "ann"),
                "{next:?}"
            );
            let SaslAction::Done(user, success) = login.locked(false) else {
                panic!()
            };
            assert!(user.as_str() == "ann" && success.is("success", ns::SASL));
            assert!(reply_text(&SaslAction::Send(success)).starts_with("v="));
        }
    }
}

#[test]
fn a_throttled_scram_client_can_use_only_a_login_token() {
    let hash = ScramHash::Sha256;
    let token = Verifier::derive("token", [[1; 16], [2; 16]], DEFAULT_ITERATIONS);
    let credentials = ScramCredentials {
        tokens: vec![(7, token.credential(hash).unwrap().clone())],
        ..credential(hash).into()
    };

    let attempt = |password| {
        let mut login = login();
        let bare = "n=ann,r=abc";
        login.receive(&auth("SCRAM-SHA-256", &format!("n,,{bare}")));
        let challenge = reply_text(&login.credential(credentials.clone(), [9; 18]));

        let proof = prove(hash, password, bare, &challenge, &last("n,,", &challenge));
        login.receive_throttled(&response(&proof))
    };

    assert!(matches!(attempt("token"), SaslAction::CheckLockout(_)));
    for password in ["pencil", "wrong"] {
        assert_eq!(reply_text(&attempt(password)), "temporary-auth-failure");
    }
}

#[test]
fn plain_logs_in() {
    for message in [
        "\0ann\0pencil",
        "ann@example.org\0ann\0pencil",
        "\0ann@example.org\0pencil",
    ] {
        let mut login = login();
        let next = login.receive(&auth("PLAIN", message));
        let SaslAction::VerifyPassword { name, password } = next else {
            panic!("{next:?}")
        };
        assert_eq!((name.as_str(), password.expose()), ("ann", "pencil"));
        assert!(matches!(login.password(true), SaslAction::CheckLockout(_)));
        assert!(matches!(login.locked(false), SaslAction::Done(user, _) if user.as_str() == "ann"));
    }
}

#[test]
fn the_initial_response_is_optional() {
    let mut login = login();
    let auth = Element::new("auth", ns::SASL).with_attr("mechanism", "PLAIN");
    let SaslAction::Send(challenge) = login.receive(&auth) else {
        panic!()
    };
    assert_eq!(
        challenge.to_string(),
        "<challenge xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>"
    );
    assert!(matches!(
        login.receive(&response("\0ann\0pencil")),
        SaslAction::VerifyPassword { .. }
    ));
}

/// Both get the same challenge each time, and the same failure.
#[test]
fn an_unknown_user_looks_like_a_wrong_password() {
    for (hash, _) in HASHES {
        for (stored, name) in [(credential(hash), "ann"), (nobody(hash, "eve"), "eve")] {
            let next = scram(&mut login(), stored, "wrong", "n,,", name);
            assert_eq!(reply_text(&next), "not-authorized");
        }
        // Even an invalid username is indistinguishable.
        let next = scram(&mut login(), nobody(hash, "a b"), "wrong", "n,,", "a b");
        assert_eq!(reply_text(&next), "not-authorized");
    }
    for message in [
        "\0ann\0wrong",
        "\0eve\0wrong",
        "\0a b\0wrong",
        "\0ann@other.org\0pencil",
    ] {
        let mut login = login();
        assert!(matches!(
            login.receive(&auth("PLAIN", message)),
            SaslAction::VerifyPassword { .. }
        ));
        assert_eq!(reply_text(&login.password(false)), "not-authorized");
    }
}

/// An invalid username never authenticates, whatever the storage reports.
#[test]
fn an_invalid_username_never_authenticates() {
    let mut login = login();
    login.receive(&auth("PLAIN", "\0a b\0pencil"));
    assert_eq!(reply_text(&login.password(true)), "not-authorized");
    let next = scram(
        &mut login,
        credential(ScramHash::Sha1),
        "pencil",
        "n,,",
        "a b",
    );
    assert_eq!(reply_text(&next), "not-authorized");
}

/// A bug in ejabberd before 26.07: PLAIN authenticated one user, but the session belonged to
/// another.
#[test]
fn an_authzid_of_another_identity_is_rejected() {
    for authzid in [
        "bob@example.org",
        "ann@other.org",
        "ann",
        "example.org",
        "ann@example.org/phone",
        "@",
    ] {
        for (mechanism, message) in [
            ("PLAIN", format!("{authzid}\0ann\0pencil")),
            ("SCRAM-SHA-1", format!("n,a={authzid},n=ann,r=abc")),
            ("SCRAM-SHA-256", format!("y,a={authzid},n=ann,r=abc")),
        ] {
            let next = login().receive(&auth(mechanism, &message));
            assert_eq!(
                reply_text(&next),
                "invalid-authzid",
                "{mechanism} {authzid}"
            );
        }
    }
}

#[test]
fn a_lockout_is_only_revealed_after_authentication() {
    let mut login = login();
    scram(
        &mut login,
        credential(ScramHash::Sha256),
        "pencil",
        "n,,",
        "ann",
    );
    assert_eq!(reply_text(&login.locked(true)), "account-disabled");
    let next = scram(
        &mut login,
        credential(ScramHash::Sha256),
        "wrong",
        "n,,",
        "ann",
    );
    assert_eq!(reply_text(&next), "not-authorized");
}

/// The response to a final message that was tampered with before the proof was computed, or after.
fn tampered(before: impl Fn(&str) -> String, after: impl Fn(&str) -> String) -> SaslAction {
    let (hash, bare) = (ScramHash::Sha256, "n=ann,r=abc");
    let mut login = login();
    login.receive(&auth("SCRAM-SHA-256", &format!("n,,{bare}")));
    let challenge = reply_text(&login.credential(credential(hash).into(), [9; 18]));
    let last = before(&last("n,,", &challenge));
    login.receive(&response(&after(&prove(
        hash, "pencil", bare, &challenge, &last,
    ))))
}

#[test]
fn the_gs2_header_and_nonce_must_be_repeated() {
    let same = str::to_owned;
    assert!(matches!(tampered(same, same), SaslAction::CheckLockout(_)));
    assert!(matches!(
        tampered(|last| format!("{last},x=ignored"), same),
        SaslAction::CheckLockout(_)
    ));
    // The first message had the flag `n` and the final one has `y`, which indicates a man in the
    // middle.
    let other_header = |last: &str| last.replace("c=biws", "c=eSws");
    let other_nonce = |last: &str| last.replace("r=abc", "r=abd");
    let own_nonce_alone = |last: &str| last.split("r=").next().unwrap().to_owned() + "r=abc";
    assert_eq!(reply_text(&tampered(other_header, same)), "not-authorized");
    assert_eq!(reply_text(&tampered(other_nonce, same)), "not-authorized");
    assert_eq!(
        reply_text(&tampered(own_nonce_alone, same)),
        "not-authorized"
    );
}

#[test]
fn a_proof_of_the_wrong_length_is_rejected() {
    let cut = |proof: &str, size: usize| {
        let (last, proof) = proof.split_once(",p=").unwrap();
        let mut proof = STANDARD.decode(proof).unwrap();
        proof.resize(size, 0);
        format!("{last},p={}", STANDARD.encode(proof))
    };
    for size in [0, 1, 31, 33, 64] {
        let next = tampered(str::to_owned, |proof| cut(proof, size));
        assert_eq!(reply_text(&next), "not-authorized", "{size}");
    }
}

#[test]
fn malformed_messages_are_refused() {
    let bad_scram = [
        "n",
        "n,",
        "n,,",
        "n,,n=ann",
        "n,,n=,r=abc",
        "n,,n=ann,r=",
        "n,,r=abc,n=ann",
        "n,,m=x,n=ann,r=abc",
        "x,,n=ann,r=abc",
        "n,b=c,n=ann,r=abc",
        "n,a=,n=ann,r=abc",
        "n,,n=a=2cb,r=abc",
        "n,,n=a=,r=abc",
        "n,,n=ann,r=a b",
        "p=tls-exporter,,n=ann,r=abc",
        "n,,n=ann,r=\u{e9}",
    ];
    for message in bad_scram {
        assert_eq!(
            reply_text(&login().receive(&auth("SCRAM-SHA-1", message))),
            "malformed-request",
            "{message}"
        );
    }
    for message in [
        "ann",
        "\0ann",
        "\0ann\0",
        "\0\0pencil",
        "\0ann\0pencil\0",
        "\0\0\0",
    ] {
        assert_eq!(
            reply_text(&login().receive(&auth("PLAIN", message))),
            "malformed-request",
            "{message}"
        );
    }
    for last in [
        "",
        "c=biws",
        "c=biws,r=abc",
        "r=abc,c=biws,p=AAAA",
        "c=biws,r=abc,p=A",
    ] {
        let mut login = login();
        login.receive(&auth("SCRAM-SHA-1", "n,,n=ann,r=abc"));
        login.credential(credential(ScramHash::Sha1).into(), [9; 18]);
        assert_eq!(
            reply_text(&login.receive(&response(last))),
            "malformed-request",
            "{last}"
        );
    }
}

#[test]
fn encoding_and_mechanism_name_are_validated() {
    let auth = |mechanism: &str, text: &str| {
        let element = Element::new("auth", ns::SASL).with_attr("mechanism", mechanism);
        reply_text(&login().receive(&element.with_text(text)))
    };
    for text in ["AGFubgBwZW5jaWw", "AGFubgBwZW5jaWw= ", "*", "==", "AA=A"] {
        assert_eq!(auth("PLAIN", text), "incorrect-encoding", "{text}");
    }
    assert_eq!(auth("PLAIN", "="), "malformed-request");
    assert_eq!(auth("PLAIN", "/w=="), "malformed-request");
    for mechanism in ["", "plain", "SCRAM-SHA-1-PLUS", "EXTERNAL", "ANONYMOUS"] {
        assert_eq!(auth(mechanism, "="), "invalid-mechanism", "{mechanism}");
    }
}

#[test]
fn escaped_usernames_are_decoded() {
    let first = ClientFirst::parse("n,,n=a=2Cb=3D=3D2C,r=abc").unwrap();
    assert_eq!(first.name, "a,b==2C");
}

#[test]
fn the_third_failure_ends_the_stream() {
    let mut login = login();
    assert_eq!(
        reply_text(&login.receive(&Element::new("abort", ns::SASL))),
        "aborted"
    );
    assert_eq!(
        reply_text(&login.receive(&response("n,,"))),
        "malformed-request"
    );
    login.receive(&auth("PLAIN", "\0ann\0wrong"));
    let SaslAction::End(failure, error) = login.password(false) else {
        panic!()
    };
    assert!(failure.child("not-authorized", ns::SASL).is_some());
    assert_eq!(error.condition, StreamCondition::PolicyViolation);
}

#[test]
fn a_login_can_be_aborted_and_restarted() {
    let mut login = login();
    login.receive(&auth("SCRAM-SHA-1", "n,,n=ann,r=abc"));
    login.credential(credential(ScramHash::Sha1).into(), [9; 18]);
    assert_eq!(
        reply_text(&login.receive(&Element::new("abort", ns::SASL))),
        "aborted"
    );
    let next = scram(
        &mut login,
        credential(ScramHash::Sha256),
        "pencil",
        "n,,",
        "ann",
    );
    assert!(matches!(next, SaslAction::CheckLockout(_)));
    // An unrequested lookup result does not authenticate the client.
    assert_eq!(reply_text(&login.password(true)), "temporary-auth-failure");
}
