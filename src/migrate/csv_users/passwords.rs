//! Generates passwords for users who have none in the CSV file.

use std::collections::{HashMap, HashSet};

use hearth_base::ids::{NoRandomness, random_secret};
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_service::csv_import::CsvUser;

use super::quoted;

/// A spreadsheet reads these as dates when digits follow.
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// Generated passwords by username.
#[derive(Default)]
pub struct GeneratedPasswords(HashMap<String, String>);

impl GeneratedPasswords {
    /// Generates a password for each user who has none. It is only applied to new users.
    ///
    /// # Errors
    /// The operating system's random number generator fails.
    pub fn fill(users: &mut [CsvUser]) -> Result<Self, NoRandomness> {
        // A user may have several rows, and they must agree on the password.
        let with_password = users.iter().filter(|user| user.password.is_some());
        let with_password: HashSet<String> = with_password.filter_map(username).collect();
        let mut generated: HashMap<String, String> = HashMap::new();
        for user in users {
            let Some(name) = username(user).filter(|name| !with_password.contains(name)) else {
                continue;
            };
            let password = generated.get(&name).cloned().map_or_else(generate, Ok)?;
            user.password = Some(Secret::new(&*password));
            generated.insert(name, password);
        }
        Ok(Self(generated))
    }

    /// A CSV file with the passwords of these new users, or an empty string if there are none.
    pub fn to_csv(&self, new: &[String]) -> String {
        let row = |name: &String| Some(format!("{},{}\r\n", cell(name), cell(self.0.get(name)?)));
        let rows: String = new.iter().filter_map(row).collect();
        if rows.is_empty() {
            return rows;
        }
        // Excel only reads UTF-8 after a byte order mark.
        let bom = if rows.is_ascii() { "" } else { "\u{feff}" };
        format!("{bom}username,password\r\n{rows}")
    }
}

fn username(user: &CsvUser) -> Option<String> {
    let name = user.username.split('@').next()?;
    Some(Localpart::parse(name).ok()?.to_string())
}

/// Generates a password that needs no escaping, so that it can be copied from the file as it is.
fn generate() -> Result<String, NoRandomness> {
    loop {
        let password = random_secret()?;
        if cell(&password) == password {
            return Ok(password);
        }
    }
}

/// Quotes a cell as in RFC 4180. An apostrophe goes before anything that a spreadsheet could evaluate as a
/// formula, number, date or boolean.
fn cell(text: &str) -> String {
    let word = text.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
    let is_date = word != text && MONTHS.contains(&word);
    if !text.starts_with(char::is_alphabetic) || is_date || matches!(text, "true" | "false") {
        return quoted(&format!("'{text}"));
    }
    match text
        .chars()
        .all(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-'))
    {
        true => text.to_owned(),
        false => quoted(text),
    }
}
