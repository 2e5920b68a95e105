//! Expands `#[derive(Parameters)]`.

use proc_macro2::TokenStream;
use quote::quote;
use syn::ext::IdentExt;
use syn::{Error, ItemStruct, Result};

use crate::{doc_line, text_of};

pub(crate) fn expand(query: &ItemStruct) -> Result<TokenStream> {
    let mut descriptions = Vec::new();
    let mut values = Vec::new();

    for field in &query.fields {
        let lines = field.attrs.iter().filter_map(doc_line);
        let about = lines.map(|line| line.value()).collect::<Vec<_>>().join(" ");
        let Some(ident) = field.ident.as_ref().filter(|_| !about.is_empty()) else {
            return Err(Error::new_spanned(
                field,
                "a parameter needs a name and a doc comment",
            ));
        };

        let name = match field.attrs.iter().find_map(|one| text_of(one, "name")) {
            Some(name) => name.value(),
            None => camel_case(&ident.unraw().to_string()),
        };
        let ty = &field.ty;
        let about = about.trim_end_matches('.');

        descriptions.push(quote!(crate::routes::Parameter::of::<#ty>(#name, #about)));
        values.push(quote!(#ident: crate::request::QueryValue::read(query, #name)?));
    }

    let name = &query.ident;
    Ok(quote! {
        impl crate::request::Parameters for #name {
            const ALL: &[crate::routes::Parameter] = &[#(#descriptions),*];

            fn read(query: &crate::request::QueryString) -> crate::error::Result<Self> {
                Ok(Self { #(#values),* })
            }
        }
    })
}

fn camel_case(snake_case: &str) -> String {
    let mut words = snake_case.split('_');
    let mut name = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        name.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        name.extend(letters);
    }
    name
}
