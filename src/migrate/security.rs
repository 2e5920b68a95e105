//! Reads Openfire's `conf/security.xml`, and decrypts system properties with its settings.

use data_encoding::{BASE64, HEXLOWER};
use hearth_base::secrets::Secret;
use hearth_xml::Element;

use crate::aes_modes::{self, Block};
use crate::passwords::{self, SecretDecryptor};
use crate::problem::DumpError;
use crate::row::Row;

/// The Blowfish key for properties if `security.xml` specifies none.
const DEFAULT_BLOWFISH_KEY: &str = "Blowfish-CBC";
/// The AES key if `security.xml` specifies none. It also obfuscates the key in that file, and fills up a short one.
const DEFAULT_AES_KEY: Block = 0xf246_5d2a_d173_0b18_cb86_95a3_b1e5_8927_u128.to_be_bytes();
/// The initialization vector (IV) of AES values that have none of their own.
const DEFAULT_IV: Block = 0xcd91_a7c5_278b_39e0_fa72_d029_8365_9d74_u128.to_be_bytes();

/// The encryption settings in Openfire's `conf/security.xml`.
#[derive(Clone, Debug, Default)]
pub struct SecurityFile {
    /// Whether properties are encrypted with AES instead of Blowfish.
    is_aes: bool,
    /// The salt of Blowfish keys, if they are derived with PBKDF2.
    pub(crate) salt: Option<Vec<u8>>,
    /// The encryption key for properties, obfuscated.
    key: Option<Secret>,
    /// The properties that are encrypted whatever their row says.
    encrypted_names: Vec<String>,
}

impl SecurityFile {
    /// # Errors
    /// The text is not a `security.xml`.
    pub fn parse(text: &str) -> Result<Self, DumpError> {
        let invalid = || DumpError::new("this is not Openfire's conf/security.xml");

        // The parser rejects comments, so they are removed first.
        let plain = strip_comments(text.trim_start_matches('\u{feff}')).ok_or_else(invalid)?;
        let root = Element::stored(plain.trim()).map_err(|_| invalid())?;
        let encrypt = root.child("encrypt", "").ok_or_else(invalid)?;

        let text = |parent: Option<&Element>, name| {
            let text = parent?.child(name, "")?.text().trim().to_owned();
            (!text.is_empty()).then_some(text)
        };
        let algorithm = text(Some(encrypt), "algorithm");
        let blowfish = encrypt.child("blowfish", "");
        let is_salted = text(blowfish, "kdf").is_some_and(|kdf| kdf.eq_ignore_ascii_case("pbkdf2"));
        let salt = text(blowfish, "salt").filter(|_| is_salted);

        let list = encrypt.child("property", "").into_iter();
        let names = list
            .flat_map(Element::children)
            .filter(|one| one.name() == "name");
        Ok(Self {
            is_aes: algorithm.is_some_and(|name| name.eq_ignore_ascii_case("AES")),
            salt: salt.and_then(|salt| decode_base64(&salt)),
            key: text(encrypt.child("key", ""), "current").map(Secret::new),
            encrypted_names: names.map(|one| one.text().trim().to_owned()).collect(),
        })
    }

    fn lists(&self, name: &str) -> bool {
        !name.starts_with("encrypt.") && self.encrypted_names.iter().any(|one| one == name)
    }
}

/// The XML without its comments. `None` if one is not closed.
fn strip_comments(mut xml: &str) -> Option<String> {
    let mut plain = String::new();
    while let Some((before, comment)) = xml.split_once("<!--") {
        plain.push_str(before);
        xml = comment.split_once("-->")?.1;
    }
    plain.push_str(xml);
    Some(plain)
}

/// Why the value of a property is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undecryptable {
    /// The row is marked as encrypted, and the default keys do not fit.
    NeedsFile,
    /// The row has no mark either way, but its value has the form of a ciphertext.
    NeedsList,
    DamagedKey,
    WrongKey,
}

impl Undecryptable {
    /// The cause and the remedy, to follow the names of the properties.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::NeedsFile => {
                "cannot be decrypted without the key or salt in Openfire's conf/security.xml: pass that file with --security-xml"
            }
            Self::NeedsList => {
                "may be encrypted, which only Openfire's conf/security.xml shows: pass that file with --security-xml"
            }
            Self::DamagedKey => {
                "cannot be decrypted, because encrypt.key.current in security.xml is damaged: pass an unchanged copy of that file"
            }
            Self::WrongKey => {
                "cannot be decrypted with the algorithm and key in this security.xml: pass the file that the server had when the dump was made"
            }
        }
    }
}

/// Reads the values in `ofProperty` as Openfire's `JiveProperties.loadProperties` does.
pub(crate) struct PropertyReader<'s> {
    security: Option<&'s SecurityFile>,
    /// Without `security.xml`, the algorithm is unknown, and both are tried with their default keys.
    blowfish: Option<SecretDecryptor>,
    aes_key: Option<Block>,
    /// The likely cause if a value cannot be decrypted.
    failure: Undecryptable,
}

impl<'s> PropertyReader<'s> {
    pub(crate) fn new(security: Option<&'s SecurityFile>) -> Self {
        // Like Openfire, fall back to the default key if the stored one is damaged.
        let obfuscated = security.and_then(|file| file.key.as_ref());
        let key = obfuscated.and_then(|key| decrypt_aes(key.expose(), &DEFAULT_AES_KEY, None));
        let failure = match (security, obfuscated, &key) {
            (None, ..) => Undecryptable::NeedsFile,
            (_, Some(_), None) => Undecryptable::DamagedKey,
            _ => Undecryptable::WrongKey,
        };

        let blowfish_key = key.as_deref().unwrap_or(DEFAULT_BLOWFISH_KEY);
        let mut aes_key = DEFAULT_AES_KEY;
        for (byte, own) in aes_key
            .iter_mut()
            .zip(key.iter().flat_map(|key| key.bytes()))
        {
            *byte = own;
        }

        let salt = security.and_then(|file| file.salt.as_deref());
        let uses_blowfish = security.is_none_or(|file| !file.is_aes);
        Self {
            security,
            blowfish: uses_blowfish.then(|| SecretDecryptor::new(Some(blowfish_key), salt)),
            aes_key: security.is_none_or(|file| file.is_aes).then_some(aes_key),
            failure,
        }
    }

    /// The value of a row, in clear text.
    pub(crate) fn value(&self, row: &Row) -> Result<String, Undecryptable> {
        let stored = row.name("propvalue");
        let Some(failure) = self.failure_if_encrypted(row) else {
            return Ok(stored.to_owned());
        };

        // Openfire ignores an invalid IV. Blowfish has its own at the start of the value.
        let iv = row.text("iv").and_then(decode_base64);
        let iv = iv.and_then(|iv| Block::try_from(iv).ok());
        let with_blowfish = || self.blowfish.as_ref()?.decrypt_text(stored);
        let with_aes = || decrypt_aes(stored, self.aes_key.as_ref()?, iv.as_ref());
        with_blowfish().or_else(with_aes).ok_or(failure)
    }

    /// What to report if the value cannot be decrypted. `None` if it is in clear text.
    fn failure_if_encrypted(&self, row: &Row) -> Option<Undecryptable> {
        let is_listed = self
            .security
            .is_some_and(|file| file.lists(row.name("name")));
        if is_listed || row.is_set("encrypted") {
            return Some(self.failure);
        }

        // A row that was last written before Openfire 4.2 has no mark, so only the list can tell.
        let is_unknown = self.security.is_none() && row.text("encrypted").is_none();
        (is_unknown && looks_encrypted(row.name("propvalue"))).then_some(Undecryptable::NeedsList)
    }
}

/// Whether the text consists of whole blocks: in hex and with an IV for Blowfish, or in Base64 for AES.
fn looks_encrypted(text: &str) -> bool {
    let has_blocks = |bytes: Option<Vec<u8>>, size: usize, min: usize| {
        bytes.is_some_and(|bytes| bytes.len().is_multiple_of(size) && bytes.len() >= min * size)
    };
    let hex = HEXLOWER.decode(text.as_bytes()).ok();
    has_blocks(hex, passwords::BLOCK_SIZE, 2)
        || has_blocks(decode_base64(text), aes_modes::BLOCK_SIZE, 1)
}

/// Openfire before 4.9 wraps long lines, and the line breaks become spaces in XML.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let unwrapped: String = text.split_ascii_whitespace().collect();
    BASE64.decode(unwrapped.as_bytes()).ok()
}

/// A value with an IV is in GCM mode, or in CBC mode if an older release wrote it. One without is in CBC mode.
fn decrypt_aes(text: &str, key: &Block, iv: Option<&Block>) -> Option<String> {
    let bytes = decode_base64(text)?;
    let clear = iv
        .and_then(|iv| aes_modes::decrypt_gcm(key, iv, &bytes))
        .or_else(|| aes_modes::decrypt_cbc(key, iv.unwrap_or(&DEFAULT_IV), &bytes))?;
    String::from_utf8(clear).ok()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::rc::Rc;

    use super::Undecryptable::{DamagedKey, NeedsFile, NeedsList, WrongKey};
    use super::*;

    // The classes of Openfire 5.1.2 have encrypted `CLEAR` to these values, except where 4.9.2 is named.
    const CLEAR: &str = "cn=reader,dc=corp";
    const BLOWFISH: &str = "5946a0639c43292c2220b1920d87a1b02b74150ccd17dec98d4adad59e8de30a9f549ddeb53005d44289c1d55af88d2f";
    const BLOWFISH_OWN_KEY: &str = "3c0119535cdae55a7f9de0a223e914107279c11e4951eafbbfc5a6a79b31ef4668ca30f2b40829d77eff13566df69144";
    const SALTED: &str = "658b01de60ed81418482d1d60d74c7c6572f078b4dc6df04f151d5e5ea612d40036831024324a63f88e57b5ac1391bd1";
    const SALTED_OWN_KEY: &str = "a589fc45c1feff8105e41e44ff253330d1d7b488bb9c2855115bc2ae5440be91d309d58fbf73d5f8225c7264a39c03f0";
    const GCM: &str = "BYlVh90+zsCymmH1jSbLaKsq9tk5edxiOuV28EhHGoMy";
    const GCM_OWN_KEY: &str = "TJOOBXtwPRdTxpUsfwte0oMhCmWEqUZPkHplbPrLBkdD";
    const CBC_WITHOUT_IV: &str = "Ijt7EiOtDzaAv0GkfDif1/9ocQG6CfsMnMQLw109+nY=";
    const CBC_OWN_KEY_4_9_2: &str = "5XeSFINdDpciXr9aM1+sMkHbOj8rlWxyd9qtq/GtgMA=";
    const CBC_SHORT_KEY_4_9_2: &str = "vm1P7EVsD5H7eg3VTlXQLIHqbWR+x348VhPPloupPa8=";

    const IV: Option<&str> = Some("AQIDBAUGBwgJCgsMDQ4PEA==");
    const AES: &str = "<algorithm>AES</algorithm>";
    const OWN_KEY: &str =
        "<key><current>shWwUYemJUfpg8LFe6PBp0Wr ydu1lbF/n5XCOUR9z0w=</current></key>";
    const SHORT_KEY: &str = "<key><current>4lxjQrOhn30rvB261Rv8bw==</current></key>";
    const SALT: &str = "<blowfish><kdf>pbkdf2</kdf><salt>AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=</salt></blowfish>";
    const LISTED: &str = "<property><name>other</name><name> ldap.adminDN </name></property>";

    /// Reads a row of `ldap.adminDN`. `settings` are the contents of `security.xml`, if there is one.
    fn read(
        settings: Option<&[&str]>,
        value: &str,
        mark: Option<&str>,
        iv: Option<&str>,
    ) -> Result<String, Undecryptable> {
        let xml =
            settings.map(|all| format!("<security><encrypt>{}</encrypt></security>", all.concat()));
        let security = xml.map(|xml| SecurityFile::parse(&xml).unwrap());
        let values = [Some("ldap.adminDN"), Some(value), mark, iv];
        let row = Row {
            columns: Rc::from(["name", "propvalue", "encrypted", "iv"].map(str::to_owned)),
            values: values.map(|text| text.map(str::to_owned)).into(),
        };
        PropertyReader::new(security.as_ref()).value(&row)
    }

    #[test]
    fn every_algorithm_and_key_of_openfire_is_decrypted() {
        let cases: [(&[&str], &str, Option<&str>); 10] = [
            (&[], BLOWFISH, IV),
            (&[OWN_KEY], BLOWFISH_OWN_KEY, IV),
            (&[SALT], SALTED, IV),
            (&[SALT, OWN_KEY], SALTED_OWN_KEY, IV),
            (&[AES], GCM, IV),
            (&[AES, OWN_KEY], GCM_OWN_KEY, IV),
            (&[AES, OWN_KEY], CBC_OWN_KEY_4_9_2, IV),
            (&[AES, SHORT_KEY], CBC_SHORT_KEY_4_9_2, IV),
            (&[AES], CBC_WITHOUT_IV, None),
            (&[AES], CBC_WITHOUT_IV, Some("AAAA")),
        ];
        for (settings, value, iv) in cases {
            let clear = read(Some(settings), value, Some("1"), iv);
            assert_eq!(clear.as_deref(), Ok(CLEAR), "{value}");
        }
    }

    #[test]
    fn security_xml_decides_whether_a_row_without_a_mark_is_encrypted() {
        for mark in [None, Some("0")] {
            let listed = read(Some(&[LISTED]), BLOWFISH, mark, None);
            assert_eq!(listed.as_deref(), Ok(CLEAR));
            let unlisted = read(Some(&[]), BLOWFISH, mark, None);
            assert_eq!(unlisted.as_deref(), Ok(BLOWFISH));
        }
    }

    #[test]
    fn without_security_xml_a_ciphertext_is_never_the_value() {
        for (value, mark, iv, expected) in [
            (BLOWFISH, Some("1"), IV, Ok(CLEAR)),
            (GCM, Some("1"), IV, Ok(CLEAR)),
            (SALTED, Some("1"), IV, Err(&NeedsFile)),
            (BLOWFISH, None, None, Ok(CLEAR)),
            (CBC_WITHOUT_IV, None, None, Ok(CLEAR)),
            (BLOWFISH_OWN_KEY, None, None, Err(&NeedsList)),
            (CBC_OWN_KEY_4_9_2, None, None, Err(&NeedsList)),
            (BLOWFISH, Some("0"), None, Ok(BLOWFISH)),
            (CLEAR, None, None, Ok(CLEAR)),
            ("", None, None, Ok("")),
        ] {
            assert_eq!(read(None, value, mark, iv).as_deref(), expected, "{value}");
        }
    }

    #[test]
    fn a_value_that_cannot_be_decrypted_has_a_cause() {
        let tampered = GCM.replace("BYlV", "BYlW");
        let cases: [(&[&str], &str, Undecryptable); 7] = [
            (&[], BLOWFISH_OWN_KEY, WrongKey),
            (&[], GCM, WrongKey),
            (&[AES], GCM_OWN_KEY, WrongKey),
            (&[AES], &tampered, WrongKey),
            (&[AES], "", WrongKey),
            (&[AES], "no Base64!", WrongKey),
            (
                &["<key><current>typed</current></key>"],
                BLOWFISH_OWN_KEY,
                DamagedKey,
            ),
        ];
        for (settings, value, cause) in cases {
            assert_eq!(
                read(Some(settings), value, Some("1"), IV),
                Err(cause),
                "{value}"
            );
        }
    }

    #[test]
    fn security_xml_is_parsed_and_other_files_are_rejected() {
        let text = "<security><!-- <x --><encrypt><blowfish><kdf>pbkdf2</kdf><salt>AAAA</salt></blowfish></encrypt></security>";
        assert_eq!(SecurityFile::parse(text).unwrap().salt, Some(vec![0, 0, 0]));
        let plain = text.replace("pbkdf2", "sha1");
        assert_eq!(SecurityFile::parse(&plain).unwrap().salt, None);
        for other in ["", "<jive/>", "<security>", "<!-- "] {
            assert!(SecurityFile::parse(other).is_err(), "{other}");
        }
    }
}
