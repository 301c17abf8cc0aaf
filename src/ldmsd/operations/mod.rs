//! The behaviour of running ldmsds: the reasons for what maestro sends, in which order and when.
//!
//! An aggregator has a *producer* for each daemon that it collects from, and *updaters*, which fetch metric sets of
//! producers at each *tick* of an interval. A set is first *looked up*, which makes a copy of it on the aggregator, and
//! then *updated* again and again. It is in START until it has been looked up, READY from then on, and UPDATING while
//! it is being fetched. The aggregators that collect from an aggregator are the *level above* it.
//!
//! Where a page names no line of LDMS, a fact holds for 4.4, 4.5 and the development line (4.5.1) alike. A daemon
//! answers each command with a code: 0 for success, otherwise mostly an errno, such as 2 (no such object), 16 (busy),
//! 17 (exists) or 22 (invalid). Times are those of daemons on one machine, to which a network adds its own.

macro_rules! pages {
    ($($page:ident,)*) => { $(
        // In a checkout, links lead to files. Here they lead to these pages, because the first definition counts.
        #[doc = concat!(
            "[blocking]: crate::ldmsd::operations::blocking\n",
            "[deadly]: crate::ldmsd::operations::deadly\n",
            "[moving]: crate::ldmsd::operations::moving\n",
            "[plugins]: crate::ldmsd::operations::plugins\n",
            "[producers]: crate::ldmsd::operations::producers\n",
            "[silence]: crate::ldmsd::operations::silence\n",
            "[ticks]: crate::ldmsd::operations::ticks\n",
            "[unshown]: crate::ldmsd::operations::unshown\n\n",
        )]
        #[doc = include_str!(concat!(stringify!($page), ".md"))]
        pub mod $page {}
    )* };
}

pages! {
    advertising,
    arrival,
    blocking,
    deadly,
    deletions,
    losing,
    moving,
    plugins,
    producers,
    restarts,
    scale,
    settings,
    shares,
    silence,
    stores,
    subscriptions,
    ticks,
    unshown,
    updaters,
}
