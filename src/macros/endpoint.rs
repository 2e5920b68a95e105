//! Expands `#[endpoint]`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{Error, FnArg, Ident, ItemFn, LitStr, Meta, Result, ReturnType, Token, Type};

use crate::doc_line;

pub(crate) struct Arguments {
    method: Ident,
    path: LitStr,
    section: Ident,
    options: Punctuated<Meta, Token![,]>,
}

impl Parse for Arguments {
    fn parse(input: ParseStream) -> Result<Self> {
        let (method, path) = (input.parse()?, input.parse()?);
        input.parse::<Token![,]>()?;
        let section = input.parse()?;
        input.parse::<Option<Token![,]>>()?;
        let options = Punctuated::parse_terminated(input)?;
        Ok(Self {
            method,
            path,
            section,
            options,
        })
    }
}

pub(crate) fn expand(arguments: Arguments, mut handler: ItemFn) -> Result<TokenStream> {
    let Arguments {
        method,
        path,
        section,
        options,
    } = arguments;
    let reference = reference(&handler)?;
    // The text is for callers of the API, so the lints for Rust's documentation do not apply.
    handler.attrs.retain(|line| doc_line(line).is_none());
    let ReturnType::Type(_, output) = &handler.sig.output else {
        return Err(Error::new_spanned(
            &handler.sig,
            "a handler returns a Result",
        ));
    };
    let (mut inputs, mut values) = (Vec::new(), Vec::new());
    for argument in &handler.sig.inputs {
        match argument {
            FnArg::Typed(argument) if !matches!(*argument.ty, Type::Reference(_)) => {
                let ty = &argument.ty;
                let extractor = quote_spanned!(ty.span()=> <#ty as crate::request::Extract>);
                inputs.push(quote!(#extractor::INPUTS));
                values.push(quote!(#extractor::extract(&call)?));
            }
            _ => values.push(quote!(&call)),
        }
    }
    let function = &handler.sig.ident;
    let name = format_ident!(
        "{}",
        function.to_string().to_uppercase(),
        span = function.span()
    );
    let (title, options) = (
        format!("`{method} {}`", path.value()),
        options.iter().map(option),
    );
    Ok(quote! {
        #handler

        #[doc = #title]
        pub static #name: crate::routes::Endpoint = crate::routes::Endpoint::new::<#output>(
            ::actix_web::http::Method::#method,
            #path,
            crate::routes::sections::#section,
            #reference,
            &[#(#inputs),*],
            |call| Box::pin(async move {
                crate::request::Reply::into_response(#function(#(#values),*).await)
            }),
        )#(.#options)*.checked();

        ::inventory::submit!(crate::routes::Registration(&#name));
    })
}

/// An option as a method call. The function that `version` names takes an extractor, like a handler.
fn option(option: &Meta) -> TokenStream {
    match option {
        Meta::Path(flag) => quote!(#flag()),
        Meta::List(list) if list.path.is_ident("version") => {
            let item = &list.tokens;
            quote!(version(|call| #item(crate::request::Extract::extract(call).ok()?).into()))
        }
        other => quote!(#other),
    }
}

/// The doc comment as a `Reference`.
fn reference(handler: &ItemFn) -> Result<TokenStream> {
    let mut lines = handler.attrs.iter().filter_map(doc_line);
    let mut until = |end: &str| -> Vec<String> {
        let texts = lines.by_ref().map(|line| line.value());
        texts.take_while(|text| text != end).collect()
    };
    let (summary, description) = (until("").join(" "), until("# Errors").join("\n"));
    let (summary, description) = (summary.trim_end_matches('.'), description.trim());
    if summary.is_empty() {
        return Err(Error::new_spanned(
            &handler.sig,
            "an endpoint needs a doc comment",
        ));
    }
    let (mut kinds, mut notes) = (Vec::<Ident>::new(), Vec::<String>::new());
    for line in lines {
        let text = line.value();
        if let Some((kind, note)) = text
            .strip_prefix("- `")
            .and_then(|item| item.split_once('`'))
        {
            kinds.push(LitStr::new(kind, line.span()).parse()?);
            notes.push(note.to_owned());
        } else if let Some(note) = notes.last_mut().filter(|_| text.starts_with(' ')) {
            note.extend([" ", text.trim()]);
        } else {
            return Err(Error::new(
                line.span(),
                "expected an item such as - `UserNotFound`",
            ));
        }
    }
    Ok(quote!(crate::routes::Reference {
        summary: #summary,
        description: #description,
        errors: &[#((crate::error::ErrorKind::#kinds, #notes)),*],
    }))
}
