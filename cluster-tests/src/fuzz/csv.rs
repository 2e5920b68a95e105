//! Fuzzes the CSV reader for user lists.

use hearth_migrate::csv_users::Staff;

/// The CLI reads a file and sends it in canonical form. The server may refuse that, but must never
/// read other users or values from it.
pub fn any(bytes: &[u8]) {
    let Ok(list) = Staff::read(bytes, None) else {
        return;
    };
    assert!(list.sample().len() <= list.people.len());
    assert!(!list.description().is_empty());
    assert!(list.people.is_sorted_by(|a, b| a.line < b.line));
    let Ok(again) = Staff::read(&Staff::write(&list.people), None) else {
        return;
    };
    assert_eq!(again.people.len(), list.people.len());
    for (new, old) in again.people.iter().zip(&list.people) {
        let [new, old] = [new, old].map(|person| {
            let password = person.password.as_ref().map(|secret| secret.expose());
            let texts = (&person.username, &person.name, &person.email, password);
            (person.line, texts, &person.groups, person.is_inactive)
        });
        assert_eq!(new, old);
    }
}
