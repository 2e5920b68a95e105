//! A macro for enums whose variants have protocol names in XML, such as error conditions,
//! mechanisms and types. Each list is declared once, with the names as they are sent.

/// Declares an enum whose variants have names in XML.
#[macro_export]
macro_rules! names {
    (
        $(#[$about:meta])*
        $list:ident { $($(#[$meaning:meta])* $value:ident = $name:literal,)+ }
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $list {
            $($(#[$meaning])* $value,)+
        }

        impl $list {
            /// Every variant.
            #[allow(dead_code)] // not every list is iterated
            pub const ALL: &[Self] = &[$(Self::$value,)+];

            /// The name in XML.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$value => $name,)+
                }
            }
        }
    };
}
