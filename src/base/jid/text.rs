//! The parts of a JID, as reference-counted strings in prepared form.

use super::{BadJid, prep};

/// Declares a reference-counted string type in prepared form, with the traits that map keys need.
macro_rules! canonical_text {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
        #[serde(transparent)]
        pub struct $name(std::sync::Arc<str>);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        // The derived implementation would copy the text twice, and log entries have many of them.
        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                #[derive(serde::Deserialize)]
                struct Text<'a>(#[serde(borrow)] std::borrow::Cow<'a, str>);
                let Text(text) = Text::deserialize(from)?;
                Ok(Self((&*text).into()))
            }
        }

        impl std::ops::Deref for $name {
            type Target = str;
            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        // Allows map lookups with a plain `&str`.
        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl PartialEq<str> for $name {
            fn eq(&self, other: &str) -> bool {
                &*self.0 == other
            }
        }

        impl PartialEq<&str> for $name {
            fn eq(&self, other: &&str) -> bool {
                &*self.0 == *other
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(&self.0)
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                std::fmt::Debug::fmt(&*self.0, f)
            }
        }

        impl std::str::FromStr for $name {
            type Err = $crate::jid::BadJid;
            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Self::parse(text)
            }
        }
    };
}
pub(super) use canonical_text;

canonical_text! {
    /// The part before the `@`: the name of a user or a room, prepared with Nodeprep.
    Localpart
}

canonical_text! {
    /// A domain in lower-case ASCII, or an IP address. An IPv6 address is in brackets.
    Domain
}

canonical_text! {
    /// The part after the `/`: the resource of a client or a nickname in a room, prepared with
    /// Resourceprep.
    Resource
}

impl Localpart {
    /// Prepares a name with Nodeprep (RFC 3920 Appendix A).
    ///
    /// # Errors
    /// The result is empty or longer than 1023 bytes, or a character is prohibited or newer than
    /// Unicode 3.2.
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        Ok(Self(prep::node(text)?.into()))
    }

    /// Wraps text that is in prepared form: a part of a prepared JID, or plain ASCII.
    pub(crate) fn trusted(text: &str) -> Self {
        Self(text.into())
    }
}

impl Domain {
    /// Prepares a domain: ASCII by UTS 46, in lower case, without a dot at the end.
    ///
    /// # Errors
    /// The text is empty or not a domain name.
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        Ok(Self(prep::domain(text)?.into()))
    }

    /// `localhost`, the domain if none is configured.
    pub fn localhost() -> Self {
        Self("localhost".into())
    }

    /// Wraps the domain of a prepared JID.
    pub(super) fn trusted(text: &str) -> Self {
        Self(text.into())
    }
}

impl Resource {
    /// Prepares a resource with Resourceprep (RFC 3920 Appendix B), which keeps upper case.
    ///
    /// # Errors
    /// The result is empty or longer than 1023 bytes, or a character is prohibited.
    pub fn parse(text: &str) -> Result<Self, BadJid> {
        Ok(Self(prep::resource(text)?.into()))
    }

    /// Wraps text that is in prepared form.
    pub(crate) fn trusted(text: &str) -> Self {
        Self(text.into())
    }
}

impl Domain {
    /// The domain with U-labels, as RFC 7622 has it in a JID.
    pub fn to_unicode(&self) -> String {
        prep::unicode_domain(self)
    }
}
