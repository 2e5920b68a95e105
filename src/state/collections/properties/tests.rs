//! Tests of the property commands.
#![allow(clippy::unwrap_used)]

use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::{Domain, Localpart};

use super::*;

pub(super) fn cx() -> Context {
    Context::new(
        1,
        Timestamp(0),
        Domain::parse("example.org").unwrap(),
        formats::NEWEST,
    )
}

fn execute(properties: &mut Properties, command: Command) -> Result<Output, Refusal> {
    properties.execute(&cx(), command, &State::default())
}

fn set(properties: &mut Properties, key: &str, value: &str) -> Output {
    execute(
        properties,
        Command::Set {
            key: key.into(),
            value: value.into(),
        },
    )
    .unwrap()
}

fn delete(properties: &mut Properties, key: &str, lenient: bool) -> Result<Output, Refusal> {
    let refill = vec![("a.secret".into(), "fresh".into())];
    execute(
        properties,
        Command::Delete {
            key: key.into(),
            lenient,
            refill,
        },
    )
}

fn keys(properties: &Properties) -> Vec<&str> {
    properties.iter().map(|(key, _)| key.as_str()).collect()
}

#[test]
fn keys_are_stripped_of_one_trailing_dot_and_surrounding_whitespace() {
    let mut properties = Properties::default();
    for (raw_key, stored) in [
        ("a.", "a"),
        ("b..", "b."),
        (" c .", "c"),
        ("d. ", "d."),
        ("e", "e"),
    ] {
        set(&mut properties, raw_key, "1");
        assert_eq!(properties.value(stored), Some("1"), "{raw_key}");
    }
}

#[test]
fn deleting_a_key_deletes_its_children_but_not_its_siblings() {
    let mut properties = Properties::default();
    for key in ["a", "a.b", "a.b.c", "a.secret", "a-b", "ab", "b.a"] {
        set(&mut properties, key, "1");
    }
    let done = delete(&mut properties, "a", false).unwrap();
    assert_eq!(done.reply, Some(Reply::Count(4)));
    assert_eq!(
        done.note.as_deref(),
        Some("also deleted: a.b, a.b.c, a.secret")
    );
    assert_eq!(keys(&properties), ["a-b", "a.secret", "ab", "b.a"]);
    assert_eq!(properties.value("a.secret"), Some("fresh"));
}

#[test]
fn a_parent_key_without_a_value_is_not_found() {
    let mut properties = Properties::default();
    set(&mut properties, "a.b", "1");
    assert_eq!(
        delete(&mut properties, "a", false).unwrap_err(),
        Refusal::PropertyNotFound("a".into())
    );
    assert_eq!(keys(&properties), ["a.b"]);
    assert_eq!(
        delete(&mut properties, "a", true).unwrap().reply,
        Some(Reply::Count(1))
    );
    assert_eq!(
        delete(&mut properties, "a", true).unwrap().reply,
        Some(Reply::Count(0))
    );
}

#[test]
fn an_unset_property_can_only_be_updated_if_it_is_registered() {
    let mut properties = Properties::default();
    let update = |registered| Command::Update {
        key: "a".into(),
        value: "1".into(),
        registered,
    };
    assert_eq!(
        execute(&mut properties, update(false)).unwrap_err(),
        Refusal::PropertyNotFound("a".into())
    );
    execute(&mut properties, update(true)).unwrap();
    execute(&mut properties, update(false)).unwrap();
    assert_eq!(properties.value("a"), Some("1"));
}

#[test]
fn the_audit_note_shows_values_but_hides_secrets() {
    let mut properties = Properties::default();
    assert_eq!(
        set(&mut properties, "a", "1").note.as_deref(),
        Some("old value = not set\nnew value = '1'")
    );
    assert_eq!(
        set(&mut properties, "a", "2").note.as_deref(),
        Some("old value = '1'\nnew value = '2'")
    );
    set(&mut properties, "my.Password", "hunter2");
    assert_eq!(
        set(&mut properties, "my.Password", "hunter3")
            .note
            .as_deref(),
        Some("old value = (hidden)\nnew value = (hidden)")
    );
    assert!(
        set(&mut properties, "b", &"x".repeat(5000))
            .note
            .unwrap()
            .len()
            < 1100
    );
}

#[test]
fn the_number_of_properties_is_limited() {
    let mut properties = Properties::default();
    for n in 0..MAX_PROPERTIES {
        set(&mut properties, &format!("k{n}"), "");
    }
    let one_more = Command::Set {
        key: "more".into(),
        value: String::new(),
    };
    assert_eq!(
        execute(&mut properties, one_more).unwrap_err(),
        Refusal::TooManyProperties
    );
    set(&mut properties, "k0", "changed");
}

#[test]
fn seeds_do_not_overwrite() {
    let mut properties = Properties::default();
    set(&mut properties, "a", "1");
    execute(
        &mut properties,
        Command::Seed(vec![("a".into(), "2".into()), ("b".into(), "3".into())]),
    )
    .unwrap();
    assert_eq!(
        (properties.value("a"), properties.value("b")),
        (Some("1"), Some("3"))
    );
}

#[test]
fn the_list_of_administrators_follows_accounts() {
    let mut properties = Properties::default();
    set(
        &mut properties,
        ADMINS,
        "ann@example.org, bob@example.org,eve@elsewhere.org",
    );
    let local = |name| Localpart::parse(name).unwrap();
    properties.on_effect(
        &cx(),
        Effect::UserRenamed {
            from: local("ann"),
            to: local("anna"),
        },
    );
    properties.on_effect(&cx(), Effect::UserDeleted(local("bob")));
    properties.on_effect(&cx(), Effect::UserDeleted(local("eve")));
    assert_eq!(
        properties.value(ADMINS),
        Some("anna@example.org,eve@elsewhere.org")
    );
}

#[test]
fn setting_the_administrators_has_an_effect_however_the_key_is_spelled() {
    let mut properties = Properties::default();
    assert!(set(&mut properties, "other", "1").effects.is_empty());
    let output = set(&mut properties, &format!(" {ADMINS}."), "ann@example.org");
    assert!(matches!(output.effects[..], [Effect::AdminsChanged { .. }]));
}

#[test]
fn admin_is_the_default_administrator() {
    let mut properties = Properties::default();
    let admins = |properties: &Properties| -> Vec<String> {
        let all = properties.admins(&cx().domain);
        all.map(|jid| jid.to_string()).collect()
    };
    assert_eq!(admins(&properties), ["admin@example.org"]);
    set(
        &mut properties,
        ADMINS,
        " , Ann@example.org,@,bob@other.org",
    );
    assert_eq!(admins(&properties), ["ann@example.org", "bob@other.org"]);
    set(&mut properties, ADMINS, "@");
    assert_eq!(admins(&properties), [""; 0]);
}

#[test]
fn secrets_are_recognized_by_their_keys() {
    for key in [
        "plugin.restapi.secret",
        "passwordKey",
        "sms.smpp.password",
        "xmpp.muc.masterkey",
        "a.PASSWD",
        "cookieKey",
        "clientSecretX",
        "plugin.push.apiKey",
        "plugin.push.api_key",
        "plugin.bot.ACCESS_TOKEN",
        "xmpp.socket.ssl.keypass",
        "jwt.private.key",
    ] {
        assert!(is_secret(key), "{key}");
    }
    for key in [
        "xmpp.domain",
        "plugin.restapi.enabled",
        "sasl.mechs",
        "sasl.token-days",
        "bot.token.url",
    ] {
        assert!(!is_secret(key), "{key}");
    }
}

#[test]
fn the_audit_log_hides_a_token_from_the_format_that_says_so() {
    let note = |format| {
        let set = Command::Set {
            key: "bot.token".into(),
            value: "sesame".into(),
        };
        let cx = Context { format, ..cx() };
        let output = Properties::default().execute(&cx, set, &State::default());
        output.unwrap().note.unwrap()
    };

    let first = crate::FormatRules::first_format(crate::FormatRules::hides_credential_properties);
    assert!(note(first - 1).ends_with("'sesame'"));
    assert!(note(first).ends_with("(hidden)"));
}

#[test]
fn adding_an_administrator_keeps_the_default_one() {
    let mut properties = Properties::default();
    let mut set_admin = |name: &str, is_admin| {
        let jid = BareJid::parse(&format!("{name}@example.org")).unwrap();
        let command = Command::SetAdminRole(AdminRoleChange { jid, is_admin });
        execute(&mut properties, command).unwrap();
        properties.value(ADMINS).unwrap_or_default().to_owned()
    };
    assert_eq!(set_admin("ann", true), "admin@example.org,ann@example.org");
    assert_eq!(set_admin("ann", true), "admin@example.org,ann@example.org");
    assert_eq!(set_admin("admin", false), "ann@example.org");
}

#[test]
fn the_cluster_key_cannot_be_read_or_changed_as_a_property() {
    let seed = |value: &str| Command::Seed(vec![(CLUSTER_KEY.into(), value.into())]);
    let in_format = |format| Context { format, ..cx() };
    let mut properties = Properties::default();
    let done = properties.execute(&in_format(1), seed("old"), &State::default());
    assert_eq!(done.unwrap().events.len(), 1);
    assert_eq!(properties.value(CLUSTER_KEY), Some("old"));
    let [from, to] = [1, 2].map(|format| in_format(format).rules());
    properties.on_effect(&in_format(2), Effect::FormatRaised { from, to });
    let delete = Command::Delete {
        key: "sasl".into(),
        lenient: true,
        refill: Vec::new(),
    };
    for command in [delete, seed("new")] {
        execute(&mut properties, command).unwrap();
        assert_eq!(properties.value(CLUSTER_KEY), None);
        assert_eq!(properties.cluster_key(), "old");
    }
    let mut again = Properties::default();
    for record in properties.records() {
        again.restore(&record).unwrap();
    }
    assert_eq!(again.cluster_key(), "old");
}
