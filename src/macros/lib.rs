//! The macros of `hearth-rest`. They only collect types and doc comments; the rules are ordinary
//! code in that crate.
//!
//! ```text
//! endpoint     #[endpoint], for a handler
//! parameters   #[derive(Parameters)], for a query
//! ```

mod endpoint;
mod parameters;

use proc_macro::TokenStream;
use syn::{Attribute, Error, Expr, Lit, LitStr, parse_macro_input};

/// Declares an async function as an endpoint, and registers it with the router.
///
/// ```text
/// #[endpoint(PUT "/hearth/v1/bookmarks/{room}", BOOKMARKS, version(item))]
/// async fn set(call: &Call, Path(room): Path<Address>, Json(body): Json<Request>) -> Result<Done>
/// ```
///
/// The method and the path are followed by a constant of `routes::sections`, and by options, which
/// are methods of `Endpoint`. The result is a public static that is named after the function: `SET`.
///
/// Each argument is `&Call` or implements `Extract`, and the result implements `Reply`. The doc
/// comment is the public reference: a summary, a description, and under `# Errors` a list whose
/// items each begin with an `ErrorKind` in backticks.
#[proc_macro_attribute]
pub fn endpoint(arguments: TokenStream, handler: TokenStream) -> TokenStream {
    endpoint::expand(parse_macro_input!(arguments), parse_macro_input!(handler))
        .unwrap_or_else(Error::into_compile_error)
        .into()
}

/// Makes each field of a struct a query parameter. Its name is the field's in camel case, its type
/// implements `QueryValue`, and its doc comment is its description. `#[name = "item_jid"]` gives
/// another name.
#[proc_macro_derive(Parameters, attributes(name))]
pub fn parameters(query: TokenStream) -> TokenStream {
    parameters::expand(&parse_macro_input!(query))
        .unwrap_or_else(Error::into_compile_error)
        .into()
}

/// The line of a doc comment that an attribute stands for.
fn doc_line(attribute: &Attribute) -> Option<LitStr> {
    let line = text_of(attribute, "doc")?;
    let text = line.value();
    Some(LitStr::new(
        text.strip_prefix(' ').unwrap_or(&text),
        line.span(),
    ))
}

/// The text of an attribute that has the form `#[key = "text"]`.
fn text_of<'a>(attribute: &'a Attribute, key: &str) -> Option<&'a LitStr> {
    let pair = attribute.meta.require_name_value().ok()?;
    if pair.path.is_ident(key)
        && let Expr::Lit(value) = &pair.value
        && let Lit::Str(text) = &value.lit
    {
        return Some(text);
    }
    None
}
