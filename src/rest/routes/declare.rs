//! Builds an endpoint at compile time, from what `#[endpoint]` has collected. The methods are that
//! attribute's options, and a failed assertion is a compile error.

use actix_web::http::Method;

use super::endpoint::{Handler, Locator};
use super::{Access, Base, Endpoint, Input, Reference, RequestKind, Section};
use crate::request::Reply;

impl Endpoint {
    pub(crate) const fn new<R: Reply>(
        method: Method,
        full_path: &'static str,
        section: Section,
        reference: Reference,
        inputs: &'static [&'static [Input]],
        handler: Handler,
    ) -> Self {
        let base = match starts_with(full_path.as_bytes(), Base::Hearth.path()) {
            true => Base::Hearth,
            false => Base::Openfire,
        };
        assert!(
            starts_with(full_path.as_bytes(), base.path()),
            "the path is outside the API"
        );
        Self {
            supports_dry_run: !matches!(method, Method::GET),
            needs_version: matches!(method, Method::PUT | Method::PATCH),
            method,
            base,
            path: full_path.split_at(base.path().len()).1,
            section,
            reference,
            inputs,
            handler,
            takes: check_inputs(full_path, inputs),
            gives: R::BODY,
            success: R::STATUS,
            is_list: R::IS_LIST,
            access: Access::Admin,
            key: None,
            is_merge_patch: false,
            has_large_body: false,
            has_item_errors: false,
            is_read_only: false,
            can_lock_out: false,
            has_duplicate_keys: false,
            version: None,
        }
    }

    pub(crate) const fn access(mut self, access: Access) -> Self {
        self.access = access;
        self
    }

    /// The field that identifies the items of the list. It is empty for a list of strings.
    pub(crate) const fn key(mut self, key: &'static str) -> Self {
        self.key = Some(key);
        self
    }

    /// For a short list in which several items can have the same key.
    pub(crate) const fn duplicate_keys(mut self) -> Self {
        self.has_duplicate_keys = true;
        self
    }

    /// For a write with effects outside the Raft log.
    pub(crate) const fn no_dry_run(mut self) -> Self {
        self.supports_dry_run = false;
        self
    }

    /// For a JSON body that may be as large as that of a bulk request.
    pub(crate) const fn large_body(mut self) -> Self {
        self.has_large_body = true;
        self
    }

    /// Its errors can list the invalid items of a manifest.
    pub(crate) const fn item_errors(mut self) -> Self {
        self.has_item_errors = true;
        self
    }

    /// For a write that can lock its caller or all administrators out. It takes `confirmLockout`.
    pub(crate) const fn can_lock_out(mut self) -> Self {
        self.can_lock_out = true;
        self
    }

    /// For a read that needs a body.
    pub(crate) const fn read_only(mut self) -> Self {
        self.is_read_only = true;
        self.no_dry_run()
    }

    /// For a `PATCH` whose body is a JSON Merge Patch.
    pub(crate) const fn merge_patch(mut self) -> Self {
        self.is_merge_patch = true;
        self
    }

    /// The item whose version is in the `ETag` of a read, and must match the `If-Match` of a write.
    pub(crate) const fn version(mut self, item: Locator) -> Self {
        self.version = Some(item);
        self
    }

    /// For a `PUT` or `PATCH` that does not overwrite anything that the client has read.
    pub(crate) const fn no_version(mut self) -> Self {
        self.needs_version = false;
        self
    }

    pub(crate) const fn checked(self) -> Self {
        assert!(
            self.is_list == self.key.is_some(),
            "a list, and only a list, needs `key(…)`"
        );
        assert!(
            !self.needs_version || self.version.is_some(),
            "an edit needs `version(…)` or `no_version`"
        );
        self
    }
}

/// Checks that a handler takes the parameters of its path in their order, and returns its body.
const fn check_inputs(path: &str, mut arguments: &[&[Input]]) -> RequestKind {
    let (mut rest, mut body) = (path.as_bytes(), RequestKind::Nothing);
    while let [argument, later @ ..] = arguments {
        let mut inputs = *argument;
        while let [input, others @ ..] = inputs {
            match input {
                Input::Path(parameter) => {
                    rest = after_brace(rest);
                    let is_next =
                        starts_with(rest, parameter.name) && rest[parameter.name.len()] == b'}';
                    assert!(
                        is_next,
                        "a `Path` argument is not the next parameter of the path"
                    );
                }
                Input::Body(kind) => {
                    assert!(
                        matches!(body, RequestKind::Nothing),
                        "the handler takes two bodies"
                    );
                    body = *kind;
                }
                Input::Query(_) => {}
            }
            inputs = others;
        }
        arguments = later;
    }
    assert!(
        after_brace(rest).is_empty(),
        "a parameter of the path has no `Path` argument"
    );
    body
}

const fn after_brace(text: &[u8]) -> &[u8] {
    match text {
        [] => text,
        [b'{', rest @ ..] => rest,
        [_, rest @ ..] => after_brace(rest),
    }
}

const fn starts_with(text: &[u8], prefix: &str) -> bool {
    let (prefix, mut at) = (prefix.as_bytes(), 0);
    while at < prefix.len() && at < text.len() && text[at] == prefix[at] {
        at += 1;
    }
    at == prefix.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routes::Parameter;

    #[test]
    fn the_arguments_must_match_the_path() {
        const USER: &[Input] = &[Input::Path(Parameter::text("user", ""))];
        const ID: &[Input] = &[Input::Path(Parameter::text("id", ""))];
        const BODY: &[Input] = &[Input::Body(RequestKind::Vcard)];
        let compiles =
            |path, inputs| std::panic::catch_unwind(|| check_inputs(path, inputs)).is_ok();
        assert!(compiles("/users/{user}/devices/{id}", &[USER, BODY, ID]));
        assert!(!compiles("/users/{user}/devices/{id}", &[ID, USER]));
        assert!(!compiles("/users/{user}/devices/{id}", &[USER]));
        assert!(!compiles("/users/{username}", &[USER]));
        assert!(!compiles("/users", &[USER]));
        assert!(!compiles("/users", &[BODY, BODY]));
    }
}
