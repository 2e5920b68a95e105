//! Maps CSV headers to user fields.

use csv::StringRecord;

/// The meaning of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Column {
    Username,
    /// First and last name.
    FullName,
    /// The last name where another column has the first one, else both.
    Name,
    FirstName,
    LastName,
    Email,
    Password,
    /// A list of groups.
    Groups,
    /// One group, whatever punctuation its name contains.
    Department,
    /// A word such as `Deactivated`.
    Status,
    /// A boolean that is false for an inactive user.
    Enabled,
    /// A boolean that is true for an inactive user.
    Disabled,
    /// The address that the username was derived from. Written by [`super::CsvUserList::write`].
    DerivedFrom,
}

impl Column {
    fn label(self) -> &'static str {
        match self {
            Self::Username => "username",
            Self::FullName | Self::Name => "name",
            Self::FirstName => "first name",
            Self::LastName => "last name",
            Self::Email => "email",
            Self::Password => "password",
            Self::Groups => "groups",
            Self::Department => "one group",
            Self::Status | Self::Enabled | Self::Disabled => "account status",
            Self::DerivedFrom => "source of the username",
        }
    }
}

/// The login of Active Directory and Microsoft 365, in the form of an email address.
const PRINCIPAL_NAME: &str = "userprincipalname";

/// Known headers, most specific first, in lower case and without separators.
const KNOWN_HEADERS: &[(Column, &[&str])] = &[
    (
        Column::Username,
        &[
            "username",
            "samaccountname",
            "login",
            "loginname",
            "logonname",
            "userlogin",
            "benutzername",
            "anmeldename",
            "nomdutilisateur",
            "nombredeusuario",
            "nomeutente",
            "gebruikersnaam",
            "uid",
            PRINCIPAL_NAME,
            // These often hold an employee number or a full name instead of a login.
            "userid",
            "account",
            "accountname",
            "jid",
            "user",
            "benutzerkennung",
            "benutzer",
            "kennung",
            "identifiant",
            "utilisateur",
            "usuario",
            "utente",
        ],
    ),
    (
        Column::FullName,
        &[
            "fullname",
            "displayname",
            "commonname",
            "cn",
            "vollständigername",
            "anzeigename",
            "nomcomplet",
            "nombrecompleto",
            "nomecompleto",
            "volledigenaam",
        ],
    ),
    (Column::Name, &["name", "employee", "mitarbeiter", "naam"]),
    (
        Column::FirstName,
        &[
            "firstname",
            "givenname",
            "forename",
            "vorname",
            "rufname",
            "prénom",
            "prenom",
            "nombre",
            "nome",
            "voornaam",
        ],
    ),
    (
        Column::LastName,
        &[
            "lastname",
            "surname",
            "familyname",
            "sn",
            "nachname",
            "familienname",
            "zuname",
            "nom",
            "nomdefamille",
            "apellido",
            "apellidos",
            "cognome",
            "achternaam",
        ],
    ),
    (
        Column::Email,
        &[
            "email",
            "emailaddress",
            "mail",
            "mailaddress",
            "emailadresse",
            "mailadresse",
            "adressemail",
            "adresseemail",
            "courriel",
            "correo",
            "correoelectrónico",
            "correoelectronico",
            "emailadres",
            "workemail",
        ],
    ),
    (
        Column::Password,
        &[
            "password",
            "initialpassword",
            "passwort",
            "kennwort",
            "motdepasse",
            "contraseña",
            "contrasena",
            "wachtwoord",
        ],
    ),
    (
        Column::Groups,
        &[
            "groups",
            "group",
            "usergroups",
            "gruppen",
            "gruppe",
            "groupes",
            "groupe",
            "grupos",
            "grupo",
            "gruppi",
            "groepen",
        ],
    ),
    (
        Column::Department,
        &[
            "department",
            "team",
            "abteilung",
            "département",
            "departement",
            "departamento",
            "reparto",
            "afdeling",
        ],
    ),
    (
        Column::Status,
        &[
            "accountstatus",
            "userstatus",
            "status",
            "employmentstatus",
            "statut",
            "estado",
            "stato",
        ],
    ),
    (
        Column::Enabled,
        &[
            "enabled",
            "accountenabled",
            "isenabled",
            "active",
            "isactive",
            "aktiv",
            "aktiviert",
            "actif",
            "activo",
            "attivo",
            "actief",
        ],
    ),
    (
        Column::Disabled,
        &[
            "disabled",
            "accountdisabled",
            "isdisabled",
            "deactivated",
            "inactive",
            "suspended",
            "blockcredential",
            "blocked",
            "locked",
            "deaktiviert",
            "gesperrt",
        ],
    ),
    (Column::DerivedFrom, &["usernamederivedfrom"]),
];

/// The columns of a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct Columns {
    /// The recognized columns, each with its index and its header.
    known: Vec<(Column, usize, String)>,
    /// The headers of the unrecognized columns.
    pub ignored: Vec<String>,
    /// The total number of columns.
    pub count: usize,
}

impl Columns {
    /// `None` if this row is not a header: it needs a username or an email column.
    pub(crate) fn of(names: &StringRecord) -> Option<Self> {
        let folded: Vec<String> = names.iter().map(fold_header).collect();
        let index = |name: &&str| folded.iter().position(|own| own == name);
        let known =
            |(column, names): &(Column, &[&str])| Some((*column, names.iter().find_map(index)?));
        let mut known: Vec<_> = KNOWN_HEADERS.iter().filter_map(known).collect();
        if known.iter().any(|(column, _)| *column == Column::Groups) {
            known.retain(|(column, _)| *column != Column::Department);
        }
        let named = |index: usize| names.get(index).unwrap_or_default().trim().to_owned();
        let ignored = (0..names.len()).filter(|at| known.iter().all(|(_, index)| index != at));
        let columns = Self {
            ignored: ignored.map(named).filter(|name| !name.is_empty()).collect(),
            known: known
                .into_iter()
                .map(|(column, at)| (column, at, named(at)))
                .collect(),
            count: names.len(),
        };
        let identifies_users = columns.has(Column::Username) || columns.has(Column::Email);
        identifies_users.then_some(columns)
    }

    /// The number of recognized columns.
    pub(crate) fn len(&self) -> usize {
        self.known.len()
    }

    pub(crate) fn has(&self, column: Column) -> bool {
        self.known.iter().any(|(known, ..)| *known == column)
    }

    /// The raw cell of a row in this column.
    pub(crate) fn get<'r>(&self, line: &'r StringRecord, column: Column) -> Option<&'r str> {
        let (_, index, _) = self.known.iter().find(|(known, ..)| *known == column)?;
        line.get(*index)
    }

    /// Whether the header of the username column is `name`, given in folded form.
    pub(crate) fn username_header_is(&self, name: &str) -> bool {
        let mut known = self.known.iter();
        known.any(|(column, _, header)| *column == Column::Username && fold_header(header) == name)
    }

    pub(crate) fn has_principal_names(&self) -> bool {
        self.username_header_is(PRINCIPAL_NAME)
    }

    /// Each used column with its header and its cell in `row`.
    pub(crate) fn cells<'r>(
        &'r self,
        row: &'r StringRecord,
    ) -> impl Iterator<Item = (Column, &'r str, &'r str)> {
        let known = self.known.iter();
        known.filter_map(|(column, at, header)| Some((*column, header.as_str(), row.get(*at)?)))
    }

    /// Each used column as `header (meaning)`.
    pub(crate) fn mapping(&self) -> Vec<String> {
        let known = self.known.iter();
        known
            .map(|(column, _, header)| format!("{header} ({})", column.label()))
            .collect()
    }

    /// The headers of the recognized columns, as spelled in the file.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.known.iter().map(|(.., name)| name.as_str())
    }
}

/// Whether a cell holds a known column header.
pub(crate) fn is_header(cell: &str) -> bool {
    let cell = fold_header(cell);
    KNOWN_HEADERS
        .iter()
        .any(|(_, names)| names.contains(&cell.as_str()))
}

/// Folds a header without the `[Required]` or `[READ ONLY]` that Google Workspace appends.
fn fold_header(header: &str) -> String {
    match header.rsplit_once('[') {
        Some((name, note)) if ["required", "readonly"].contains(&fold(note).as_str()) => fold(name),
        _ => fold(header),
    }
}

/// Lowercases a text and drops everything but letters and digits.
pub(crate) fn fold(name: &str) -> String {
    let chars = name.chars().filter(|c| c.is_alphanumeric());
    chars.flat_map(char::to_lowercase).collect()
}
