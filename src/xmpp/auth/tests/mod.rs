#![allow(clippy::unwrap_used, clippy::panic)]

mod channel;
mod extensible;
mod token;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::secrets::{DEFAULT_ITERATIONS, Verifier};
use hearth_xml::ns;

use super::*;

const BOTH: [ScramHash; 2] = [ScramHash::Sha256, ScramHash::Sha1];
const HASHES: [(ScramHash, &str); 2] = [
    (ScramHash::Sha1, "SCRAM-SHA-1"),
    (ScramHash::Sha256, "SCRAM-SHA-256"),
];

fn of(offer: Offer) -> Login {
    Login::new(Domain::parse("example.org").unwrap(), offer)
}

fn login() -> Login {
    of(Offer::new(&BOTH, Vec::new(), true))
}

fn auth(mechanism: &str, message: &str) -> Element {
    let element = Element::new("auth", ns::SASL).with_attr("mechanism", mechanism);
    element.with_text(STANDARD.encode(message))
}

fn response(message: &str) -> Element {
    Element::new("response", ns::SASL).with_text(STANDARD.encode(message))
}

/// The decoded data that is sent to the client, or the name of the failure condition.
fn said(next: &Next) -> String {
    let (Next::Send(element) | Next::End(element, _) | Next::Done(_, element)) = next else {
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
    Credential::of_nobody(hash, name, b"secret", DEFAULT_ITERATIONS)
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
    let said = format!("{bare},{challenge},{last}");
    let signature = hash.hmac(&hash.digest(&client_key), said.as_bytes());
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
fn scram(login: &mut Login, shown: Credential, password: &str, header: &str, name: &str) -> Next {
    let hash = shown.hash();
    let mechanism = HASHES.iter().find(|(other, _)| *other == hash).unwrap().1;
    let bare = format!("n={name},r=abc,x=ignored");
    let next = login.receive(&auth(mechanism, &format!("{header}{bare}")));
    assert!(
        matches!(&next, Next::Credential { hash: asked, .. } if *asked == hash),
        "{next:?}"
    );
    let challenge = said(&login.credential(shown, [9; 18]));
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
    let (exchange, challenge) = Exchange::begin(first, credential, server);
    assert_eq!(challenge, format!("r={client}{server},s={salt},i=4096"));
    let last = format!("c=biws,r={client}{server},p={proof}");
    assert_eq!(exchange.finish(&last), Ok(format!("v={signature}")));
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
                matches!(&next, Next::Locked(user) if user.as_str() == "ann"),
                "{next:?}"
            );
            let Next::Done(user, success) = login.locked(false) else {
                panic!()
            };
            assert!(user.as_str() == "ann" && success.is("success", ns::SASL));
            assert!(said(&Next::Send(success)).starts_with("v="));
        }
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
        let Next::Password { name, password } = next else {
            panic!("{next:?}")
        };
        assert_eq!((name.as_str(), password.expose()), ("ann", "pencil"));
        assert!(matches!(login.password(true), Next::Locked(_)));
        assert!(matches!(login.locked(false), Next::Done(user, _) if user.as_str() == "ann"));
    }
}

#[test]
fn the_first_message_can_come_later() {
    let mut login = login();
    let auth = Element::new("auth", ns::SASL).with_attr("mechanism", "PLAIN");
    let Next::Send(challenge) = login.receive(&auth) else {
        panic!()
    };
    assert_eq!(
        challenge.to_string(),
        "<challenge xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>"
    );
    assert!(matches!(
        login.receive(&response("\0ann\0pencil")),
        Next::Password { .. }
    ));
}

/// Both get the same challenge each time, and the same failure.
#[test]
fn an_unknown_user_looks_like_a_wrong_password() {
    for (hash, _) in HASHES {
        for (shown, name) in [(credential(hash), "ann"), (nobody(hash, "eve"), "eve")] {
            let next = scram(&mut login(), shown, "wrong", "n,,", name);
            assert_eq!(said(&next), "not-authorized");
        }
        // Even an invalid username is indistinguishable.
        let next = scram(&mut login(), nobody(hash, "a b"), "wrong", "n,,", "a b");
        assert_eq!(said(&next), "not-authorized");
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
            Next::Password { .. }
        ));
        assert_eq!(said(&login.password(false)), "not-authorized");
    }
}

/// An invalid username never authenticates, whatever the storage reports.
#[test]
fn an_impossible_name_is_nobody() {
    let mut login = login();
    login.receive(&auth("PLAIN", "\0a b\0pencil"));
    assert_eq!(said(&login.password(true)), "not-authorized");
    let next = scram(
        &mut login,
        credential(ScramHash::Sha1),
        "pencil",
        "n,,",
        "a b",
    );
    assert_eq!(said(&next), "not-authorized");
}

/// A bug in ejabberd before 26.07: PLAIN authenticated one user, but the session belonged to
/// another.
#[test]
fn nobody_acts_for_somebody_else() {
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
            assert_eq!(said(&next), "invalid-authzid", "{mechanism} {authzid}");
        }
    }
}

#[test]
fn a_locked_account_is_told_to_its_owner_alone() {
    let mut login = login();
    scram(
        &mut login,
        credential(ScramHash::Sha256),
        "pencil",
        "n,,",
        "ann",
    );
    assert_eq!(said(&login.locked(true)), "account-disabled");
    let next = scram(
        &mut login,
        credential(ScramHash::Sha256),
        "wrong",
        "n,,",
        "ann",
    );
    assert_eq!(said(&next), "not-authorized");
}

/// The response to a final message that was tampered with before the proof was computed, or after.
fn changed(before: impl Fn(&str) -> String, after: impl Fn(&str) -> String) -> Next {
    let (hash, bare) = (ScramHash::Sha256, "n=ann,r=abc");
    let mut login = login();
    login.receive(&auth("SCRAM-SHA-256", &format!("n,,{bare}")));
    let challenge = said(&login.credential(credential(hash), [9; 18]));
    let last = before(&last("n,,", &challenge));
    login.receive(&response(&after(&prove(
        hash, "pencil", bare, &challenge, &last,
    ))))
}

#[test]
fn header_and_nonce_have_to_be_repeated() {
    let same = str::to_owned;
    assert!(matches!(changed(same, same), Next::Locked(_)));
    assert!(matches!(
        changed(|last| format!("{last},x=ignored"), same),
        Next::Locked(_)
    ));
    // The first message had the flag `n` and the final one has `y`, which indicates a man in the
    // middle.
    let other_header = |last: &str| last.replace("c=biws", "c=eSws");
    let other_nonce = |last: &str| last.replace("r=abc", "r=abd");
    let own_nonce_alone = |last: &str| last.split("r=").next().unwrap().to_owned() + "r=abc";
    assert_eq!(said(&changed(other_header, same)), "not-authorized");
    assert_eq!(said(&changed(other_nonce, same)), "not-authorized");
    assert_eq!(said(&changed(own_nonce_alone, same)), "not-authorized");
}

#[test]
fn the_proof_has_to_be_whole() {
    let cut = |proof: &str, size: usize| {
        let (last, proof) = proof.split_once(",p=").unwrap();
        let mut proof = STANDARD.decode(proof).unwrap();
        proof.resize(size, 0);
        format!("{last},p={}", STANDARD.encode(proof))
    };
    for size in [0, 1, 31, 33, 64] {
        let next = changed(str::to_owned, |proof| cut(proof, size));
        assert_eq!(said(&next), "not-authorized", "{size}");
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
            said(&login().receive(&auth("SCRAM-SHA-1", message))),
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
            said(&login().receive(&auth("PLAIN", message))),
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
        login.credential(credential(ScramHash::Sha1), [9; 18]);
        assert_eq!(
            said(&login.receive(&response(last))),
            "malformed-request",
            "{last}"
        );
    }
}

#[test]
fn the_frame_of_sasl_is_checked() {
    let auth = |mechanism: &str, text: &str| {
        let element = Element::new("auth", ns::SASL).with_attr("mechanism", mechanism);
        said(&login().receive(&element.with_text(text)))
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
fn names_with_commas_are_read() {
    let first = ClientFirst::parse("n,,n=a=2Cb=3D=3D2C,r=abc").unwrap();
    assert_eq!(first.name, "a,b==2C");
}

#[test]
fn the_third_failure_ends_the_stream() {
    let mut login = login();
    assert_eq!(
        said(&login.receive(&Element::new("abort", ns::SASL))),
        "aborted"
    );
    assert_eq!(said(&login.receive(&response("n,,"))), "malformed-request");
    login.receive(&auth("PLAIN", "\0ann\0wrong"));
    let Next::End(failure, error) = login.password(false) else {
        panic!()
    };
    assert!(failure.child("not-authorized", ns::SASL).is_some());
    assert_eq!(error.condition, StreamCondition::PolicyViolation);
}

#[test]
fn a_login_can_be_stopped_and_begun_again() {
    let mut login = login();
    login.receive(&auth("SCRAM-SHA-1", "n,,n=ann,r=abc"));
    login.credential(credential(ScramHash::Sha1), [9; 18]);
    assert_eq!(
        said(&login.receive(&Element::new("abort", ns::SASL))),
        "aborted"
    );
    let next = scram(
        &mut login,
        credential(ScramHash::Sha256),
        "pencil",
        "n,,",
        "ann",
    );
    assert!(matches!(next, Next::Locked(_)));
    // An unrequested lookup result does not authenticate the client.
    assert_eq!(said(&login.password(true)), "temporary-auth-failure");
}
