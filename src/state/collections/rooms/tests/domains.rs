//! The affiliations of whole domains.

use super::*;
use crate::FormatRules;

fn grant_to(jid: &str, affiliation: Affiliation) -> Command {
    Command::Grant(Grant {
        address: address(),
        affiliation,
        names: vec![UserOrGroup::Jid(Jid::parse(jid).unwrap())],
        replace: false,
        invite: false,
    })
}

fn effective(fixture: &Fixture, jid: &str) -> Option<Affiliation> {
    let user = BareJid::parse(jid).unwrap();
    fixture
        .tea()
        .affiliations
        .effective(&user, std::iter::empty())
}

#[test]
fn a_domain_gives_its_affiliation_to_the_users_who_have_none() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    for (jid, affiliation) in [
        ("spam.example", Outcast),
        ("friend@spam.example", Member),
        ("partner.example", Member),
        ("foe@partner.example", Outcast),
    ] {
        fixture.execute(grant_to(jid, affiliation)).unwrap();
    }
    let users = [
        "any@spam.example",
        "friend@spam.example",
        "any@partner.example",
        "foe@partner.example",
        "any@sub.partner.example",
    ];
    let expected = [
        Some(Outcast),
        Some(Member),
        Some(Member),
        Some(Outcast),
        None,
    ];
    assert_eq!(users.map(|jid| effective(&fixture, jid)), expected);
}

#[test]
fn an_upgrade_enforces_the_bans_of_domains_and_removes_their_other_affiliations() {
    let mut fixture = with(definition(&[(Owner, "ann")]));
    fixture.execute(grant_to("spam.example", Outcast)).unwrap();
    fixture
        .execute(grant_to("partner.example", Member))
        .unwrap();
    let mut old = fixture.tea().clone();
    old.affiliations.covers_domains = false;
    fixture.world.state.rooms.insert(&address(), old);
    assert_eq!(effective(&fixture, "any@spam.example"), None);

    let (from, to) = (FormatRules::of(3), FormatRules::of(4));
    let output = fixture.on_effect(Effect::FormatRaised { from, to });
    assert_eq!(effective(&fixture, "any@spam.example"), Some(Outcast));
    assert_eq!(effective(&fixture, "any@partner.example"), None);
    let is_reported = |effect: &Effect| matches!(effect, Effect::Audited(entry) if entry.details.as_deref() == Some("member = partner.example"));
    assert!(output.effects.iter().any(is_reported));
}
