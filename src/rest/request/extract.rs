//! The arguments of handlers. Each type reads one part of a request, and describes that part.

use std::fmt::Display;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::{Call, Parameters};
use crate::bodies::JsonType;
use crate::entities::{self, Entity, Readable};
use crate::error::ErrorKind::IllegalArgument;
use crate::error::{ApiError, Result};
use crate::routes::{Base, Input, Parameter, RequestKind};

const BAD_BODY: &str = "Could not parse the request body";

/// An argument of a handler. Arguments are extracted in their order, and the first error is returned.
pub(crate) trait Extract: Sized {
    /// The parts of the request that it reads.
    const INPUTS: &[Input];

    fn extract(call: &Call) -> Result<Self>;
}

/// Lets a handler decide when to report an error, or whether.
impl<T: Extract> Extract for Result<T> {
    const INPUTS: &[Input] = T::INPUTS;

    fn extract(call: &Call) -> Result<Self> {
        Ok(T::extract(call))
    }
}

/// For the `version` of an item that no part of the request names.
impl Extract for () {
    const INPUTS: &[Input] = &[];

    fn extract(_: &Call) -> Result<Self> {
        Ok(())
    }
}

/// A path parameter.
pub(crate) struct Path<T>(pub T);

/// The type of a path parameter.
pub(crate) trait Segment: Sized {
    const PARAMETER: Parameter;

    fn parse(text: &str, call: &Call) -> Result<Self>;
}

impl<T: Segment> Extract for Path<T> {
    const INPUTS: &[Input] = &[Input::Path(T::PARAMETER)];

    fn extract(call: &Call) -> Result<Self> {
        T::parse(call.segment(T::PARAMETER.name), call).map(Self)
    }
}

/// Declares a path parameter that accepts any text, and dereferences to it. The doc comment is its
/// description.
macro_rules! text_segment {
    (#[doc = $about:literal] $visibility:vis $type:ident = $name:literal $(, example $example:literal)?) => {
        #[doc = $about]
        $visibility struct $type(pub String);

        impl Segment for $type {
            const PARAMETER: Parameter = Parameter::text($name, $about.trim_ascii())$(.example($example))?;

            fn parse(text: &str, _: &Call) -> Result<Self> {
                Ok(Self(text.to_owned()))
            }
        }

        impl std::ops::Deref for $type {
            type Target = str;

            fn deref(&self) -> &str {
                &self.0
            }
        }
    };
}
pub(crate) use text_segment;

/// Query parameters, as a struct that derives `Parameters`. A handler can take several.
pub(crate) struct Query<T>(pub T);

impl<T: Parameters> Extract for Query<T> {
    const INPUTS: &[Input] = &[Input::Query(T::ALL)];

    fn extract(call: &Call) -> Result<Self> {
        T::read(&call.query).map(Self)
    }
}

/// A request or response body that exists only in JSON.
pub(crate) struct Json<T>(pub T);

const fn json_body<T: JsonSchema>(is_required: bool) -> Input {
    let body = JsonType::of::<T>();
    Input::Body(RequestKind::Json { body, is_required })
}

impl<T: DeserializeOwned + JsonSchema> Extract for Json<T> {
    const INPUTS: &[Input] = &[json_body::<T>(true)];

    fn extract(call: &Call) -> Result<Self> {
        let text = entities::json_text(&call.body).map_err(|error| call.bad_body(&error))?;
        serde_json::from_str(&text)
            .map(Self)
            .map_err(|error| call.bad_body(&error))
    }
}

/// A JSON body that the client may omit. The pipeline has already dropped a body that is blank or `null`.
pub(crate) struct OptionalJson<T>(pub Option<T>);

impl<T: DeserializeOwned + JsonSchema> Extract for OptionalJson<T> {
    const INPUTS: &[Input] = &[json_body::<T>(false)];

    fn extract(call: &Call) -> Result<Self> {
        match call.body.is_empty() {
            true => Ok(Self(None)),
            false => Json::extract(call).map(|Json(body)| Self(Some(body))),
        }
    }
}

/// An entity in XML or JSON. It is `None` without a body, and for JSON's `null`.
pub(crate) struct Body<E>(pub Option<E>);

impl<E: Entity + Readable> Extract for Body<E> {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Entity(E::NAME))];

    fn extract(call: &Call) -> Result<Self> {
        if call.endpoint.base == Base::Hearth {
            call.decode(|body, format, limits| {
                entities::check_fields(E::FIELD_SPECS, body, format, limits)
            })?;
        }
        call.decode(E::decode).map(Self)
    }
}

impl Call {
    fn segment(&self, name: &str) -> &str {
        let mut segments = self.endpoint.path_parameters().zip(&self.params);
        let found = segments.find(|(parameter, _)| parameter.name == name);
        found.map_or("", |(_, text)| text)
    }

    pub(crate) fn bad_body(&self, error: &dyn Display) -> ApiError {
        IllegalArgument.with(format!("{BAD_BODY}: {error}"), &self.path)
    }
}
