//! Documents the behavior of a running ldmsd, which determines what maestro sends, in which order, and when.
//!
//! An aggregator has a *producer* for each daemon that it collects from, and *updaters*, which fetch metric sets of
//! producers at each *tick* of an interval. A set is first *looked up*, which makes a copy of it on the aggregator, and
//! is then *updated* periodically. A set is in START until it has been looked up, READY from then on, and UPDATING
//! while it is being fetched. The aggregators that collect from an aggregator are *downstream* of it.
//!
//! Unless a page names an LDMS version, a statement applies to 4.4, 4.5 and the development branch (4.5.1.333). A daemon
//! answers each command with a code: 0 for success, otherwise usually an errno, such as 2 (no such object), 16 (busy),
//! 17 (exists) or 22 (invalid). Times were measured with all daemons on one machine, and exclude network latency.

macro_rules! pages {
    ($($page:ident,)*) => { $(
        // In a checkout, the links point to Markdown files. These definitions come first and take precedence, so that
        // in rustdoc the links point to the pages.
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
