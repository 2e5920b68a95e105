//! Tests of the offered mechanisms and of channel binding.

use super::*;

/// A login on a connection that supports channel binding.
fn bound() -> Login {
    let binding = |kind, data: &[u8]| ChannelBinding {
        kind,
        data: data.to_vec(),
    };
    let bindings = vec![
        binding(BindingType::Exporter, b"secret, \xff"),
        binding(BindingType::ServerEndPoint, b"hash"),
    ];
    of(SaslOffer::new(&BOTH, bindings, true))
}

#[test]
fn offered_mechanisms_depend_on_the_account_and_the_connection() {
    let offered = |hashes: &[ScramHash], is_bound: bool, is_secure| {
        let binding = ChannelBinding {
            kind: BindingType::Exporter,
            data: vec![1],
        };
        let bindings = if is_bound { vec![binding] } else { Vec::new() };
        let offer = SaslOffer::new(hashes, bindings, is_secure);
        offer.mechanisms().collect::<Vec<_>>()
    };
    let [sha256, sha1] = BOTH;
    assert_eq!(offered(&[sha1], false, false), ["SCRAM-SHA-1"]);
    assert_eq!(offered(&[sha256], false, true), ["SCRAM-SHA-256", "PLAIN"]);
    assert_eq!(
        offered(&[sha1], true, true),
        ["SCRAM-SHA-1-PLUS", "SCRAM-SHA-1", "PLAIN"]
    );
    let all = Mechanism::ALL.iter().map(|one| one.name());
    assert_eq!(offered(&BOTH, true, true), all.collect::<Vec<_>>());
    let mut login = of(SaslOffer::new(&[sha1], Vec::new(), false));
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-1-PLUS"] {
        let next = login.receive(&auth(mechanism, "\0ann\0pencil"));
        assert_eq!(reply_text(&next), "invalid-mechanism");
    }
}

/// The response to a login that uses `data` as its channel binding data.
fn login_with_binding(mechanism: &str, header: &str, data: &[u8]) -> SaslAction {
    let (mut login, bare) = (bound(), "n=ann,r=abc");
    let next = login.receive(&auth(mechanism, &format!("{header}{bare}")));
    let SaslAction::LookUpCredentials { hash, .. } = next else {
        return next;
    };
    let challenge = reply_text(&login.credential(credential(hash).into(), [9; 18]));
    let channel = STANDARD.encode([header.as_bytes(), data].concat());
    let last = format!("c={channel},r={}", value(&challenge, "r="));
    login.receive(&response(&prove(hash, "pencil", bare, &challenge, &last)))
}

/// The error's name from RFC 5802 §7, which is the text of the failure.
fn scram_error(next: &SaslAction) -> String {
    let SaslAction::Send(failure) = next else {
        panic!("{next:?}")
    };
    failure.child("text", ns::SASL).unwrap().text().into_owned()
}

#[test]
fn a_login_is_bound_to_its_connection() {
    for (mechanism, header, data) in [
        (
            "SCRAM-SHA-256-PLUS",
            "p=tls-exporter,,",
            &b"secret, \xff"[..],
        ),
        ("SCRAM-SHA-1-PLUS", "p=tls-server-end-point,,", b"hash"),
        ("SCRAM-SHA-1", "n,,", b""),
    ] {
        let next = login_with_binding(mechanism, header, data);
        assert!(
            matches!(next, SaslAction::CheckLockout(_)),
            "{mechanism} {next:?}"
        );
    }
    for (header, data) in [
        ("p=tls-exporter,,", &b"secret of another connection"[..]),
        ("p=tls-exporter,,", b"hash"),
        ("p=tls-exporter,,", b""),
    ] {
        let next = login_with_binding("SCRAM-SHA-256-PLUS", header, data);
        assert_eq!(reply_text(&next), "not-authorized");
        assert_eq!(scram_error(&next), "channel-bindings-dont-match");
    }
}

#[test]
fn channel_binding_downgrades_are_detected() {
    for mechanism in ["SCRAM-SHA-256", "SCRAM-SHA-1", "SCRAM-SHA-256-PLUS"] {
        let next = login_with_binding(mechanism, "y,,", b"");
        assert_eq!(scram_error(&next), "server-does-support-channel-binding");
    }
    let next = login_with_binding("SCRAM-SHA-256-PLUS", "p=tls-unique,,", b"");
    assert_eq!(scram_error(&next), "unsupported-channel-binding-type");
    for (mechanism, header) in [
        ("SCRAM-SHA-256-PLUS", "n,,"),
        ("SCRAM-SHA-256", "p=tls-exporter,,"),
        ("SCRAM-SHA-256-PLUS", "p,,"),
    ] {
        assert_eq!(
            reply_text(&login_with_binding(mechanism, header, b"")),
            "malformed-request"
        );
    }
}
