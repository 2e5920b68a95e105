use hearth_state::groups::{Command as Groups, Definition};
use hearth_state::testing::{World, domain, name};

use super::*;

fn world() -> World {
    let mut world = World::with_users(&["ann", "emil.berg", "d\\27arcy", "sales"]);
    for group in ["sales", "Night Shift", "a.b"] {
        let create = Groups::Create {
            name: group.into(),
            definition: Definition::default(),
        };
        world.apply(create).outcome.unwrap();
    }
    world
}

fn account(text: &str) -> Named {
    Named::Account(name(text))
}

fn group(name: &str) -> Named {
    Named::Group(name.into())
}

fn server(text: &str) -> Named {
    Named::Domain(Domain::parse(text).unwrap())
}

#[test]
fn a_group_beats_an_account_and_an_account_beats_a_domain() {
    use Doubt::{MayBeDomain, Unknown};

    let world = world();
    let own = domain();
    let names = StoredNames {
        state: &world.state,
        own: &own,
    };
    let remote = Named::Remote(BareJid::parse("ann@other.org").unwrap());

    for (field, typed, named, doubt) in [
        (Field::Affiliate, "sales", group("sales"), None),
        (Field::Affiliate, "Night Shift ", group("Night Shift"), None),
        (Field::Affiliate, "a.b", group("a.b"), None),
        (Field::Affiliate, "Sales", account("sales"), None),
        (Field::User, "sales", account("sales"), None),
        (
            Field::Affiliate,
            "Emil.Berg",
            account("emil.berg"),
            Some(MayBeDomain),
        ),
        (Field::User, " emil.berg", account("emil.berg"), None),
        (
            Field::Address,
            "emil.berg@example.org/desk",
            account("emil.berg"),
            None,
        ),
        (Field::Affiliate, "emil.berg.", server("emil.berg"), None),
        (Field::Address, "@emil.berg", server("emil.berg"), None),
        (Field::Affiliate, "example.org", server("example.org"), None),
        (
            Field::Affiliate,
            "emil.breg",
            server("emil.breg"),
            Some(Unknown),
        ),
        (
            Field::Invitee,
            "emil.breg",
            account("emil.breg"),
            Some(Unknown),
        ),
        (Field::Affiliate, "zeo", account("zeo"), Some(Unknown)),
        (Field::User, "D'Arcy", account("d\\27arcy"), None),
        (
            Field::User,
            "d'arcy@example.org",
            account("d\\27arcy"),
            None,
        ),
        (Field::User, "ann@other.org", remote, Some(Unknown)),
        (Field::Group, "Sales", group("sales"), None),
        (Field::Group, "Salse", group("Salse"), Some(Unknown)),
    ] {
        let resolved = field.resolve(typed, &names).unwrap();
        assert_eq!(
            (&resolved.named, resolved.doubt),
            (&named, doubt),
            "{typed:?} in {field:?}"
        );

        let exact = Field::Affiliate.resolve(&named.exact(&own), &names);
        assert_eq!(
            exact.unwrap().named,
            named,
            "the exact spelling of {typed:?}"
        );
    }

    for (field, typed) in [
        (Field::Affiliate, " "),
        (Field::User, "@other.org"),
        (Field::User, "ann@"),
    ] {
        assert!(field.resolve(typed, &names).is_err(), "{typed:?}");
    }
}

#[test]
fn a_removal_matches_the_stored_row() {
    let find = |typed, stored: &[Named]| {
        Field::Affiliate.find_stored(typed, &domain(), |named| stored.contains(named))
    };
    let both = [account("emil.berg"), server("emil.berg")];

    assert_eq!(find("emil.berg", &both[1..]), Some(server("emil.berg")));
    assert_eq!(find("emil.berg", &both), Some(account("emil.berg")));
    assert_eq!(find("emil.berg.", &both), Some(server("emil.berg")));
    assert_eq!(find("emil.berg.", &both[..1]), None);
}

#[test]
fn the_nearest_visible_name_is_suggested() {
    let world = world();
    let own = domain();
    let names = StoredNames {
        state: &world.state,
        own: &own,
    };
    let suggest = |typed, field| names.suggest(typed, field, |_| true);

    assert_eq!(
        suggest("emil.breg", Field::Affiliate),
        Some(account("emil.berg"))
    );
    assert_eq!(
        suggest("emil.berg@corp.example", Field::User),
        Some(account("emil.berg"))
    );
    assert_eq!(
        suggest("night shift", Field::Group),
        Some(group("Night Shift"))
    );
    assert_eq!(suggest("night shift", Field::User), None);
    assert_eq!(names.suggest("emil.breg", Field::User, |_| false), None);
}
