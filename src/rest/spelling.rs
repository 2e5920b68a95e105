//! Compares the names of fields and parameters in a request to Openfire's API with the known ones.
//!
//! Real clients send names that the API lacks, so an unknown name cannot be refused. But ignoring a
//! misspelt one gives the request another meaning, such as an open room instead of a private one.

use hearth_service::suggestion::nearest;

/// Shorter names resemble too many others: `id` is no misspelling of `jid`.
const NEAR_MISS_MIN_BYTES: usize = 4;

/// It never quotes a value, which may be a password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Misspelling {
    #[error("{written:?} is not a known name; did you mean {known:?}?")]
    NearMiss {
        written: String,
        known: &'static str,
    },
    #[error("{known:?} is also given as {written:?}, with another value; send only one of them")]
    Conflict {
        written: String,
        known: &'static str,
    },
}

impl Misspelling {
    pub(crate) fn written(&self) -> &str {
        let (Self::NearMiss { written, .. } | Self::Conflict { written, .. }) = self;
        written
    }
}

/// The known name that `written` stands for, in any letter case. `None` if it resembles none.
///
/// # Errors
/// It is a few edits away from a known name, or the beginning of one, such as `service` for `servicename`.
pub(crate) fn resolve(
    written: &str,
    mut known: impl Iterator<Item = &'static str> + Clone,
) -> Result<Option<&'static str>, Misspelling> {
    let same = known
        .clone()
        .find(|name| name.eq_ignore_ascii_case(written));
    if same.is_some() || written.len() < NEAR_MISS_MIN_BYTES {
        return Ok(same);
    }

    let is_abbreviated = |name: &&str| {
        let beginning = name.get(..written.len());
        beginning.is_some_and(|beginning| beginning.eq_ignore_ascii_case(written))
    };
    let similar = nearest(written, known.clone()).map(|(_, name)| name);
    match similar.or_else(|| known.find(is_abbreviated)) {
        Some(known) => Err(Misspelling::NearMiss {
            written: written.to_owned(),
            known,
        }),
        None => Ok(None),
    }
}

/// Checks the names of one object, element or query. An error comes with the value that has the wrong name.
///
/// A near miss is refused even beside the right name, and neither of two spellings wins, because a script that
/// changes a field under the wrong name sends the right one back with its old value.
pub(crate) fn check<'n, V: PartialEq>(
    members: impl Iterator<Item = (&'n str, V)> + Clone,
    names: impl Iterator<Item = &'static str> + Clone,
) -> Result<(), (Misspelling, V)> {
    // Each name is compared only once, so that repeating it cannot make the check quadratic.
    let mut compared = Vec::new();

    for (written, value) in members.clone() {
        let known = match resolve(written, names.clone()) {
            Ok(Some(known)) if known != written && !compared.contains(&known) => known,
            Ok(_) => continue,
            Err(near_miss) => return Err((near_miss, value)),
        };
        compared.push(known);

        let mut others = members.clone();
        if others.any(|(name, other)| name.eq_ignore_ascii_case(known) && other != value) {
            let written = written.to_owned();
            return Err((Misspelling::Conflict { written, known }, value));
        }
    }
    Ok(())
}
