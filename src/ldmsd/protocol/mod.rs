//! Documents the wire protocol: the messages between a client and an ldmsd, and the arguments and response of each
//! command.
//!
//! Unless a page names an LDMS version, a statement applies to 4.4, 4.5 and the development branch (4.5.1). For the
//! effects of commands on a daemon, see [`operations`](super::operations).
//!
//! | topic | pages |
//! |---|---|
//! | Protocol layers and size limits | [`layers`] |
//! | Connection setup | [`tcp`], [`zap`], [`connect`], [`authentication`] |
//! | Message formats | [`messages`], [`directory`], [`records`], [`requests`] |
//! | Command numbers and permissions | [`numbering`], [`permissions`] |
//! | Commands for samplers | [`daemon`], [`plugins`], [`advertising`] |
//! | Commands for aggregators | [`producers`], [`updaters`], [`policies`] |
//! | Status replies | [`status_replies`] |
//! | Differences between versions | [`versions`] |
//! | Pitfalls | [`traps`] |

macro_rules! pages {
    ($($page:ident,)*) => { $(
        #[doc = include_str!(concat!(stringify!($page), ".md"))]
        pub mod $page {}
    )* };
}

pages! {
    advertising,
    authentication,
    connect,
    daemon,
    directory,
    layers,
    messages,
    numbering,
    permissions,
    plugins,
    policies,
    producers,
    records,
    requests,
    status_replies,
    tcp,
    traps,
    updaters,
    versions,
    zap,
}
