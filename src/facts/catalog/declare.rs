//! The macros that declare catalog entries. See [`super`] for their syntax.

/// Declares a struct for each entry, its conversion to `$report`, and the list `CODES`.
macro_rules! entries {
    ($report:ty; $(
        $(#[$doc:meta])*
        $code:ident = $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty),* $(,)? } => $body:block
    )*) => {
        $(
            $(#[$doc])*
            #[derive(Debug, Clone)]
            pub struct $name { $($(#[$field_doc])* pub $field: $type),* }

            impl $name {
                pub const CODE: $crate::facts::Code = $crate::facts::Code::new(stringify!($code));
            }

            impl From<$name> for $report {
                fn from(entry: $name) -> $report {
                    let $name { $($field),* } = &entry;
                    let report: $report = $body;
                    report.declared($name::CODE, $crate::facts::details::Details::new(entry))
                }
            }
        )*

        pub(in $crate::facts::catalog) const CODES: &[$crate::facts::Code] = &[$($name::CODE),*];
    };
}

macro_rules! conditions {
    ($($entries:tt)*) => { $crate::facts::catalog::declare::entries! { $crate::facts::Condition; $($entries)* } };
}

macro_rules! events {
    ($($entries:tt)*) => { $crate::facts::catalog::declare::entries! { $crate::facts::ClusterEvent; $($entries)* } };
}

pub(super) use {conditions, entries, events};
