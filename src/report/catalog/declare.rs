//! The macros that declare catalog entries. See [`super`] for their syntax.

/// Declares a struct for each entry, its conversion to `$report`, and the list `CODES`.
macro_rules! entries {
    ($report:ty, $meanings:ident; $(
        $(#[$doc:meta])*
        $code:ident = $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty),* $(,)? } => $body:block
    )*) => {
        $(
            $(#[$doc])*
            #[derive(Debug, Clone)]
            pub struct $name { $($(#[$field_doc])* pub $field: $type),* }

            const _: $crate::report::catalog::meaning::Meaning = $crate::report::catalog::meanings::$meanings::$code;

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

        pub(crate) const CODES: &[$crate::report::Code] = &[$($name::CODE),*];
    };
}

macro_rules! conditions {
    ($($entries:tt)*) => {
        $crate::report::catalog::declare::entries! { $crate::report::Condition, of_conditions; $($entries)* }
    };
}

macro_rules! events {
    ($($entries:tt)*) => {
        $crate::report::catalog::declare::entries! { $crate::report::ClusterEvent, of_events; $($entries)* }
    };
}

/// Declares a constant for each code, and `Code::meaning`.
macro_rules! meanings {
    (
        conditions { $($condition:ident: $affects:ident, $detection:ident, $family:ident, $gap:ident, $alarm:ident;)* }
        events { $($event:ident: $event_affects:ident;)* }
    ) => {
        pub(super) mod of_conditions {
            use $crate::report::catalog::meaning::*;
            $(pub(crate) const $condition: Meaning = Meaning {
                affects: Affects::$affects,
                detection: Detection::$detection,
                family: Family::$family,
                gap: Gap::$gap,
                alarm: Alarm::$alarm,
            };)*
        }

        /// An event may also have the code of a condition.
        pub(super) mod of_events {
            pub(crate) use super::of_conditions::*;
            use $crate::report::catalog::meaning::*;
            $(pub(crate) const $event: Meaning = Meaning { affects: Affects::$event_affects, ..Meaning::OF_EVENT };)*
        }

        impl $crate::report::Code {
            pub(crate) fn meaning(&self) -> $crate::report::catalog::meaning::Meaning {
                match self.as_str() {
                    $(stringify!($condition) => of_conditions::$condition,)*
                    $(stringify!($event) => of_events::$event,)*
                    _ => $crate::report::catalog::meaning::Meaning::OF_EVENT,
                }
            }
        }
    };
}

pub(super) use {conditions, entries, events, meanings};
