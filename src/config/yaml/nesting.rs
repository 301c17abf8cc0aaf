//! Finds where a key belongs that is written at the wrong depth.

/// A mapping of the cluster's file.
pub(crate) struct Section {
    /// The name of the mapping in messages.
    pub(crate) what: &'static str,
    /// The keys that lead to the mapping.
    path: &'static [&'static str],
    pub(crate) keys: &'static str,
}

const PLUGIN: &str = "a plugin";

/// A test compares the keys with those that the readers query.
pub(crate) const SECTIONS: &[Section] = &[
    Section { what: "an LDMS configuration", path: &[], keys: "daemons aggregators samplers plugins stores" },
    Section {
        what: "a daemon entry",
        path: &["daemons"],
        keys: "names hosts endpoints environment weight drained stream_enable msg_enable",
    },
    Section {
        what: "an endpoint entry",
        path: &["daemons", "endpoints"],
        keys: "names ports hosts xprt maestro_comm bind_all auth quota rx_rate",
    },
    Section {
        what: "an aggregators entry",
        path: &["aggregators"],
        keys: "daemons peers prdcr_listen subscribe plugins advertise",
    },
    Section {
        what: "a peers entry",
        path: &["aggregators", "peers"],
        keys: "daemons endpoints updaters reconnect type perm rail quota credits rx_rate cache_ip",
    },
    Section {
        what: "an updater",
        path: &["aggregators", "peers", "updaters"],
        keys: "interval offset mode push auto_interval producers sets perm",
    },
    Section { what: "an entry of `sets`", path: &["aggregators", "peers", "updaters", "sets"], keys: "regex field" },
    Section {
        what: "a subscription",
        path: &["aggregators", "subscribe"],
        keys: "stream message_tag msg_tag message_channel regex rx_rate",
    },
    Section {
        what: "a prdcr_listen entry",
        path: &["aggregators", "prdcr_listen"],
        keys: "name names updaters regex ip type reconnect advertiser_xprt advertiser_port advertiser_auth auth \
               disable_start rail quota credits rx_rate perm",
    },
    Section { what: "a samplers entry", path: &["samplers"], keys: "daemons plugins advertise" },
    Section {
        what: "an advertise entry",
        path: &["samplers", "advertise"],
        keys: "names to hosts port xprt auth reconnect rail quota credits rx_rate cache_ip perm",
    },
    Section { what: PLUGIN, path: &["plugins"], keys: "name plugin interval offset exclusive_thread config" },
    Section {
        what: "a store",
        path: &["stores"],
        keys: "name daemons plugin container schema regex decomposition decomp flush perm producers metrics",
    },
];

/// Returns the help for a key that the mapping `what` does not have, if a mapping within or around it has that key.
pub(crate) fn help(what: &str, key: &str) -> Option<String> {
    let own = SECTIONS.iter().find(|section| section.what == what)?.path;
    // These entries can also contain a mapping that is listed elsewhere.
    let is_shared =
        |path: &[&str]| matches!((own, path), (["samplers"], ["plugins"]) | ([.., "prdcr_listen"], [.., "updaters"]));
    let having = SECTIONS.iter().filter(|section| section.keys.split(' ').any(|known| known == key));
    let related = having
        .map(|section| section.path)
        .filter(|path| *path != own && (path.starts_with(own) || own.starts_with(path) || is_shared(path)));
    match related.min_by_key(|path| (path.len().abs_diff(own.len()), path.len() < own.len())) {
        Some([.., parent]) => Some(format!("move `{key}` into an entry of `{parent}`")),
        Some([]) => Some(format!("move `{key}` to the top level")),
        None if own == ["stores"] && key == "path" => {
            Some("move `path` under the `config` of the store's plugin".to_owned())
        }
        None => (what == PLUGIN).then(|| format!("if `{key}` is an option of the plugin, move it under `config`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_names_the_nearest_parent() {
        for (what, key, parent) in [
            (PLUGIN, "path", "`config`"),
            ("a peers entry", "interval", "`updaters`"),
            ("a prdcr_listen entry", "interval", "`updaters`"),
            ("a samplers entry", "interval", "`plugins`"),
            ("an updater", "reconnect", "`peers`"),
            ("an aggregators entry", "stores", "top level"),
        ] {
            assert!(help(what, key).unwrap().ends_with(parent), "{key}: {:?}", help(what, key));
        }
        assert_eq!(help("an updater", "colour"), None);
    }
}
