//! Fuzzes the CSV reader for user lists.

use hearth_migrate::csv_users::CsvUserList;

/// The CLI reads a file and sends it in canonical form. The server may refuse that, but must never
/// read other users or values from it.
pub(crate) fn any(bytes: &[u8]) {
    let Ok(list) = CsvUserList::read(bytes, None) else {
        return;
    };
    assert!(list.sample().len() <= list.users.len());
    assert!(!list.description().is_empty());
    assert!(list.users.is_sorted_by(|a, b| a.line < b.line));
    let Ok(again) = CsvUserList::read(&CsvUserList::write(&list.users), None) else {
        return;
    };
    assert_eq!(again.users.len(), list.users.len());
    for (new, old) in again.users.iter().zip(&list.users) {
        let [new, old] = [new, old].map(|person| {
            let password = person.password.as_ref().map(|secret| secret.expose());
            let texts = (&person.username, &person.name, &person.email, password);
            (person.line, texts, &person.groups, person.is_inactive)
        });
        assert_eq!(new, old);
    }
}
