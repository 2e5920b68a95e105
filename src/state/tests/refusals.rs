//! Pins the texts that refusals store. The golden logs hold only accepted commands.
//!
//! Each line of `golden/refusals.txt` has a record in hexadecimal, and the refusal that it stands
//! for. A new limit adds a line; the bytes of a line never change.

use data_encoding::HEXLOWER;
use hearth_base::formats::{NEWEST, OLDEST};

use crate::affiliations::Affiliation::{Admin, Member, Outcast, Owner};
use crate::apply::quotes;
use crate::{Exceeded, Refusal, encoding};

#[test]
fn refusals_are_stored_as_released() {
    let limits = Exceeded::STORED.iter().cloned().map(Refusal::TooMany);
    let affiliations =
        [Owner, Admin, Member, Outcast].map(|one| Refusal::NotAffiliated(one.as_str().into()));
    let mut golden = include_str!("golden/refusals.txt").lines();
    for refusal in limits.chain([Refusal::room_locked()]).chain(affiliations) {
        let record = encoding::encode(OLDEST, &refusal).unwrap();
        let line = format!("{} {refusal:?}", HEXLOWER.encode(&record));
        assert_eq!(Some(line.as_str()), golden.next());
        for format in OLDEST..=NEWEST {
            let later = encoding::encode(format, &refusal).unwrap();
            assert_eq!(later[1..], record[1..]);
            assert_eq!(encoding::decode::<Refusal>(&later).unwrap(), refusal);
        }
    }
    assert_eq!(golden.next(), None);
}

#[test]
fn an_unknown_limit_is_written_back_unchanged() {
    let record = encoding::encode(OLDEST, &"teapots").unwrap();
    let limit: Exceeded = encoding::decode(&record).unwrap();
    assert_eq!(encoding::encode(OLDEST, &limit).unwrap(), record);
    assert_eq!(
        Refusal::TooMany(limit).to_string(),
        "there are too many teapots"
    );
}

/// The size decides when an outcome is forgotten.
#[test]
fn the_size_of_a_refusal_is_that_of_its_stored_form() {
    let size = |refusal| quotes::size(&mut Err(refusal));
    assert_eq!(
        size(Refusal::TooMany(Exceeded::ApiKeys)),
        size(Refusal::TooLate) + "keys".len()
    );
}

#[test]
fn every_message_names_its_limit_or_the_property_that_sets_it() {
    for message in Exceeded::STORED.iter().map(Exceeded::to_string) {
        let (_, limit) = message.split_once(": ").unwrap();
        assert!(
            limit.contains(char::is_numeric) || limit.contains("property xmpp."),
            "{message}"
        );
    }
}
