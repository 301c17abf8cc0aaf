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
                pub const CODE: $crate::report::Code = $crate::report::Code::new(stringify!($code));
            }

            impl From<$name> for $report {
                fn from(entry: $name) -> $report {
                    let $name { $($field),* } = &entry;
                    let report: $report = $body;
                    report.declared($name::CODE, $crate::report::details::Details::new(entry))
                }
            }
        )*

        pub(in $crate::report::catalog) const CODES: &[$crate::report::Code] = &[$($name::CODE),*];
    };
}

macro_rules! conditions {
    ($($entries:tt)*) => {
        $crate::report::catalog::declare::entries! { $crate::report::Condition; $($entries)* }
    };
}

macro_rules! events {
    ($($entries:tt)*) => {
        $crate::report::catalog::declare::entries! { $crate::report::ClusterEvent; $($entries)* }
    };
}

pub(super) use {conditions, entries, events};
