//! Carries changes between a vcard-temp document and a vCard4 document.
//!
//! Only fields that changed are rewritten, so whatever one format cannot express survives.

use std::collections::BTreeSet;

use hearth_xml::{Element, ns};

use super::field::{Field, property_name};

fn legacy_fields(legacy: &Element) -> impl Iterator<Item = Field> {
    legacy.children().filter_map(Field::from_legacy)
}

fn vcard4_fields(vcard4: &Element) -> impl Iterator<Item = Field> {
    vcard4.children().filter_map(Field::from_vcard4)
}

pub(crate) fn empty_legacy() -> Element {
    Element::new("vCard", ns::VCARD)
}

pub(crate) fn empty_vcard4() -> Element {
    Element::new("vcard", ns::VCARD4)
}

/// The profile as vCard4: the published document, and the fields of `legacy` that it lacks. With
/// `is_read_only`, published fields that `legacy` does not confirm are left out.
pub(crate) fn view(legacy: &Element, mut published: Element, is_read_only: bool) -> Element {
    if is_read_only {
        let confirmed: BTreeSet<Field> = legacy_fields(legacy).collect();
        let is_confirmed = |field: Field| confirmed.contains(&field);
        published.retain_children(|one| Field::from_vcard4(one).is_none_or(is_confirmed));
    }
    let mut seen: BTreeSet<Field> = vcard4_fields(&published).collect();
    // vCard4 allows several formatted names, but only one structured name and one birthday.
    let unique = seen.iter().filter(|one| one.is_singular()).map(Field::name);
    let taken: BTreeSet<&str> = unique.filter(|name| *name != "fn").collect();
    let missing = legacy_fields(legacy)
        .filter(|field| !taken.contains(field.name()) && seen.insert(field.clone()));
    empty_vcard4()
        .with_children(missing.map(|field| field.to_vcard4()))
        .with_children(published.children().cloned())
}

/// Converts a vCard4 document. `None` if it is no such document, or has no field with a mapping.
pub fn to_legacy(vcard4: &Element) -> Option<Element> {
    update_legacy(&empty_legacy(), vcard4).filter(|_| vcard4.is("vcard", ns::VCARD4))
}

/// `legacy` with the fields of `published` in place of its own. `None` if nothing changes.
pub(crate) fn update_legacy(legacy: &Element, published: &Element) -> Option<Element> {
    with_fields(legacy, vcard4_fields(published))
}

/// `legacy` with the fields of `published` in addition to its own. `None` if nothing changes.
pub(crate) fn extend_legacy(legacy: &Element, published: &Element) -> Option<Element> {
    with_fields(
        legacy,
        legacy_fields(legacy).chain(vcard4_fields(published)),
    )
}

fn with_fields(legacy: &Element, fields: impl Iterator<Item = Field>) -> Option<Element> {
    let old: BTreeSet<Field> = legacy_fields(legacy).collect();
    let (mut new, mut names, mut added) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for field in fields {
        let is_allowed = names.insert(field.name()) || !field.is_singular();
        if is_allowed && new.insert(field.clone()) && !old.contains(&field) {
            added.push(field);
        }
    }
    if new == old {
        return None;
    }
    let added_names: BTreeSet<&str> = added.iter().map(Field::name).collect();
    let (mut updated, mut units) = (legacy.clone(), Vec::new());
    updated.retain_children(|child| {
        let is_kept = match Field::from_legacy(child) {
            Some(field) => new.contains(&field),
            // An empty element would hide the new one from clients that read only the first.
            None => property_name(child).is_none_or(|name| !added_names.contains(name)),
        };
        if !is_kept {
            units.extend(
                child
                    .children()
                    .filter(|one| one.name() == "ORGUNIT")
                    .cloned(),
            );
        }
        is_kept
    });
    // XEP-0292 has no mapping for departments, so they outlive the name of the organisation.
    for field in added {
        let mut element = field.to_legacy();
        if field.name() == "org" {
            element = element.with_children(std::mem::take(&mut units));
        }
        updated.push(element);
    }
    if !units.is_empty() {
        updated.push(Element::new("ORG", ns::VCARD).with_children(units));
    }
    Some(updated)
}

/// `published` without the fields that a change from `old` to `new` has removed or replaced. `None` if
/// there are none.
pub(crate) fn prune(published: &Element, old: &Element, new: &Element) -> Option<Element> {
    let old: BTreeSet<Field> = legacy_fields(old).collect();
    let new: BTreeSet<Field> = legacy_fields(new).collect();
    let changed: BTreeSet<&str> = old.symmetric_difference(&new).map(Field::name).collect();
    let is_outdated = |field: Field| {
        let is_replaced = field.is_singular() && changed.contains(field.name());
        (is_replaced || old.contains(&field)) && !new.contains(&field)
    };
    let mut pruned = published.clone();
    pruned.retain_children(|one| !Field::from_vcard4(one).is_some_and(is_outdated));
    (pruned != *published).then_some(pruned)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn legacy(children: &str) -> Element {
        Element::stored(&format!("<vCard xmlns='vcard-temp'>{children}</vCard>")).unwrap()
    }

    fn vcard4(children: &str) -> Element {
        Element::stored(&format!("<vcard xmlns='{}'>{children}</vcard>", ns::VCARD4)).unwrap()
    }

    #[test]
    fn an_unchanged_view_changes_nothing() {
        let stored = legacy(
            "<FN> Juliet &amp; Co </FN><N><GIVEN>Juliet</GIVEN></N><BDAY>in July</BDAY><URL/>\
            <TEL><MSG/><PREF/><NUMBER>(0) 12</NUMBER></TEL><EMAIL>j@example.org</EMAIL>\
            <NOTE>a</NOTE><DESC>a</DESC><GEO><LAT>1.5</LAT><LON>2</LON></GEO><MAILER>m</MAILER>",
        );
        let shown = view(&stored, empty_vcard4(), false);
        assert_eq!(shown.children().count(), 7);
        assert_eq!(update_legacy(&stored, &shown), None);
    }

    #[test]
    fn a_read_only_profile_hides_published_fields_that_it_lacks() {
        let published = vcard4("<fn><text>Old</text></fn><gender><sex>F</sex></gender>");
        assert_eq!(
            view(&legacy("<FN>New</FN>"), published, true).to_string(),
            vcard4("<fn><text>New</text></fn><gender><sex>F</sex></gender>").to_string()
        );
    }

    #[test]
    fn only_vcard4_documents_are_converted() {
        let converted = to_legacy(&vcard4(
            "<fn><text>A</text></fn><fn><text>B</text></fn><x/>",
        ));
        assert_eq!(
            converted.unwrap().to_string(),
            legacy("<FN>A</FN>").to_string()
        );
        assert_eq!(to_legacy(&legacy("<FN>A</FN>")), None);
    }
}
