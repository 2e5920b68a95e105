//! The parameters of a request, from its query and its form.

use hearth_base::secrets::Secret;
use hearth_macros::Parameters;

use crate::entities::Charset;
use crate::error::Result;
use crate::request::dry_run::is_requested;
use crate::request::{QueryString, QueryValue};
use crate::routes::ValueType;
use crate::spelling::Misspelling;

// It holds secrets, so it has no `Debug`. The doc comments are in the OpenAPI document.
#[derive(Parameters)]
pub(crate) struct UserServiceParameters {
    /// What to do.
    pub r#type: Option<Operation>,
    /// The user; needed unless `type` is `grouplist`.
    pub username: Option<String>,
    /// The password of the user.
    pub password: Option<Secret>,
    /// The name of the user or contact.
    pub name: Option<String>,
    /// The email address of the user.
    pub email: Option<String>,
    /// Names of groups, separated by commas.
    pub groups: GroupNames,
    /// The JID of the contact.
    #[name = "item_jid"]
    pub item_jid: Option<String>,
    /// -1 remove, 0 none, 1 to, 2 from, 3 both.
    pub subscription: Option<String>,
    /// The shared secret.
    pub secret: String,
}

/// The query and the form of a request.
pub(super) struct RawParameters {
    query: QueryString,
    form: QueryString,
}

impl RawParameters {
    /// `None` if either is not valid text. The query is UTF-8, and so is a form that names no known `charset`.
    pub(super) fn parse(query: &str, form: &[u8], charset: Option<&str>) -> Option<Self> {
        let charset = charset.and_then(Charset::named).unwrap_or(Charset::DEFAULT);
        Some(Self {
            query: QueryString::parse(query).ok()?,
            form: QueryString::parse_form(form, charset).ok()?,
        })
    }

    /// See [`QueryString::correct_case`].
    pub(super) fn correct_case(&mut self) -> std::result::Result<(), Misspelling> {
        let known = <UserServiceParameters as crate::request::Parameters>::ALL;
        let names = Vec::from_iter(known.iter().map(|parameter| parameter.name));

        let in_query = self.query.correct_case(&names);
        let in_form = self.form.correct_case(&names);
        in_query.and(in_form)
    }

    /// The query takes precedence over the form. No value is refused here, because a wrong secret is reported first.
    pub(super) fn typed(&self) -> Result<UserServiceParameters> {
        let defaults = self.form.iter();
        let both = defaults.fold(self.query.clone(), |both, (name, value)| {
            both.with_default(name, Some(value))
        });
        crate::request::Parameters::read(&both)
    }

    /// # Errors
    /// The `dryRun` parameter is malformed.
    pub(super) fn is_dry_run(&self) -> Result<bool> {
        Ok(is_requested(&self.query)? | is_requested(&self.form)?)
    }
}

/// Declares the values of `type` once, for the parser and for the OpenAPI document.
macro_rules! operations {
    ($($variant:ident = $name:literal),+ $(,)?) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Operation {
            $($variant),+
        }

        /// `None` for an unknown value, too.
        impl QueryValue for Option<Operation> {
            const TYPE: ValueType = ValueType::OneOf(&[$($name),+]);

            fn read(query: &QueryString, name: &str) -> Result<Self> {
                Ok(match query.get(name) {
                    $(Some($name) => Some(Operation::$variant),)+
                    _ => None,
                })
            }
        }
    };
}

operations! {
    Add = "add",
    Delete = "delete",
    Disable = "disable",
    Enable = "enable",
    Update = "update",
    AddContact = "add_roster",
    UpdateContact = "update_roster",
    DeleteContact = "delete_roster",
    ListGroups = "grouplist",
    ListUserGroups = "usergrouplist",
}

impl QueryValue for Option<Secret> {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(query.get(name).map(Secret::new))
    }
}

/// Names that are separated by commas, or `None` without the parameter. Empty names are dropped, and whitespace is kept.
pub(crate) struct GroupNames(pub Option<Vec<String>>);

impl QueryValue for GroupNames {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let split = |value: &str| {
            let names = value.split(',').filter(|name| !name.is_empty());
            names.map(str::to_owned).collect()
        };
        Ok(Self(query.get(name).map(split)))
    }
}
