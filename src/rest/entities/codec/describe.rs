//! Macros that describe an entity once, and generate its struct, its XML and JSON serializers and
//! parsers, and its OpenAPI schema.

/// Lets entities be read as whole bodies.
macro_rules! readable {
    ($($entity:ty),+ $(,)?) => {$(
        impl $crate::entities::codec::entity::Readable for $entity {
            fn from_xml(
                bytes: &[u8],
                limits: &$crate::entities::codec::read::Limits,
            ) -> Result<Self, $crate::entities::codec::read::BadBody> {
                use $crate::entities::codec::entity::{read_document, read_root};
                read_document(bytes, limits, read_root::<Self>)
            }

            fn from_json(
                bytes: &[u8],
                limits: &$crate::entities::codec::read::Limits,
            ) -> Result<Option<Self>, $crate::entities::codec::read::BadBody> {
                use $crate::entities::codec::entity::{read_top, read_value};
                read_value(bytes, limits, read_top::<Self>)
            }
        }
    )+};
}

/// Describes an entity.
///
/// ```text
/// entity! {
///     /// What it is.
///     pub struct Occupant("occupant") {
///         /// The field's documentation, which also appears in the OpenAPI document.
///         jid: Option<String> => element("jid"),
///         role: Option<String> => element("role"),
///     }
///     json { role, jid }
/// }
/// ```
///
/// Fields are listed in XML order, attributes first; `json` gives the JSON order where it differs.
/// Further root names after the first are accepted when reading.
macro_rules! entity {
    (
        $(#[doc = $doc:literal])+
        pub struct $name:ident $(<$lifetime:lifetime>)? ($root:literal $(, $other:literal)*) {
            $(
                $(#[doc = $field_doc:literal])+
                $field:ident: $type:ty => $spec:expr
            ),* $(,)?
        }
    ) => {
        $crate::entities::codec::describe::entity! {
            $(#[doc = $doc])+
            pub struct $name $(<$lifetime>)? ($root $(, $other)*) {
                $($(#[doc = $field_doc])+ $field: $type => $spec,)*
            }
            json { $($field),* }
        }
    };
    (
        $(#[doc = $doc:literal])+
        pub struct $name:ident $(<$lifetime:lifetime>)? ($root:literal $(, $other:literal)*) {
            $(
                $(#[doc = $field_doc:literal])+
                $field:ident: $type:ty => $spec:expr
            ),* $(,)?
        }
        json { $($ordered:ident),* $(,)? }
    ) => {
        $(#[doc = $doc])+
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $name $(<$lifetime>)? {
            $($(#[doc = $field_doc])+ pub $field: $type,)*
        }

        const _: () = {
            use hearth_service::pagination::{FieldType, FieldValue};
            use $crate::entities::codec::entity::Entity;
            use $crate::entities::codec::field::Field;
            use $crate::entities::codec::json::{JsonWriter, Node};
            use $crate::entities::codec::field_spec::FieldSpec;
            use $crate::entities::codec::names;
            use $crate::entities::codec::read::FieldError;
            use $crate::entities::codec::schema;
            use $crate::entities::codec::selection::Selection;
            use $crate::entities::codec::shape::Shape;
            use $crate::entities::codec::xml::{Element, XmlWriter};

            /// The wire mapping of each field, by field name.
            #[allow(non_upper_case_globals)]
            mod field_specs {
                #[allow(unused_imports)]
                use $crate::entities::codec::field_spec::{FieldSpec, attribute, bare, element, wrapped};
                $(pub(crate) const $field: FieldSpec = $spec;)*
            }

            impl $(<$lifetime>)? Entity for $name $(<$lifetime>)? {
                const XML_ROOT: &'static str = $root;
                const OTHER_ROOTS: &'static [&'static str] = &[$($other),*];
                const NAME: &'static str = stringify!($name);
                const FIELD_SPECS: &'static [FieldSpec] = &[$(field_specs::$field),*];

                fn write_xml_fields(&self, name: &str, fields: Selection, out: &mut XmlWriter) {
                    out.open(name);
                    $(if fields.has(field_specs::$field.name) {
                        self.$field.write_xml(&field_specs::$field, out);
                    })*
                    out.close(name);
                }

                fn write_json_fields(&self, fields: Selection, out: &mut JsonWriter) {
                    out.begin_object();
                    $(if fields.has(field_specs::$ordered.name) {
                        self.$ordered.write_json(&field_specs::$ordered, out);
                    })*
                    out.end_object();
                }

                fn field_type(name: &str) -> Option<FieldType> {
                    $(if name == field_specs::$field.name {
                        return field_specs::$field.field_type.or(Some(<$type as Field>::TYPE));
                    })*
                    None
                }

                fn field_value(&self, name: &str, key: Option<&str>) -> FieldValue<'_> {
                    $(if name == field_specs::$field.name {
                        return Field::value(&self.$field, key);
                    })*
                    FieldValue::Null
                }

                fn read_xml(element: &Element) -> Result<Self, FieldError> {
                    names::check_xml(Self::FIELD_SPECS, element)?;
                    Ok(Self { $($field: Shape::read_xml(&field_specs::$field, element)?,)* })
                }

                fn read_json(node: &Node) -> Result<Self, FieldError> {
                    names::check_json(Self::FIELD_SPECS, $root, node)?;
                    Ok(Self { $($field: Shape::read_json(&field_specs::$field, node)?,)* })
                }

                fn schema() -> serde_json::Value {
                    let mut object = schema::object($root, concat!($($doc, "\n"),+));
                    $(
                        let described = concat!($($field_doc, "\n"),+);
                        object["properties"][field_specs::$field.name] =
                            <$type as Shape>::schema(&field_specs::$field, described);
                    )*
                    object
                }
            }
        };
    };
}

/// Describes a resource that is a list: its one field and how to write it item by item.
macro_rules! list {
    (
        $(#[doc = $doc:literal])+
        pub struct $name:ident($root:literal) {
            $(#[doc = $field_doc:literal])+
            $field:ident: $type:ty => $spec:expr
        } of $item:ty
    ) => {
        $crate::entities::codec::describe::entity! {
            $(#[doc = $doc])+
            pub struct $name($root) {
                $(#[doc = $field_doc])+
                $field: $type => $spec
            }
        }

        impl $crate::entities::codec::streaming::List for $name {
            type Item<'a> = $item;
            const ITEMS: $crate::entities::codec::field_spec::FieldSpec = {
                #[allow(unused_imports)]
                use $crate::entities::codec::field_spec::bare;
                $spec
            };
        }
    };
}

pub(crate) use {entity, list, readable};
