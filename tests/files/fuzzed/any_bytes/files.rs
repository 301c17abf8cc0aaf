//! Fuzz targets for text input: YAML files and their values, scripts, and etcd keys.

use std::borrow::Cow;

use maestro::config::model::Cluster;
use maestro::config::parse::{self, DiagnosticLevel, etcd_file};
use maestro::config_store::{Tree, layout};
use maestro::import::{ConfigurationFile, import};
use maestro::util::hostlist::{MAX_NAMES, expand, fold};
use maestro::util::{Interval, Permission};

/// Decodes the bytes, replacing invalid UTF-8.
fn text_of(data: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(data)
}

/// Checks that an expanded hostlist survives folding, and that an error offset is on a character boundary.
pub fn hostlist(data: &[u8]) {
    let text = text_of(data);
    match expand(&text) {
        Ok(names) => {
            assert!(!names.is_empty() && names.len() as u64 <= MAX_NAMES, "{} names", names.len());
            // Folding many non-consecutive names gives a long string; the first 100 are enough.
            let few = &names[..names.len().min(100)];
            assert_eq!(expand(&fold(few)).as_deref(), Ok(few));
        }
        Err(error) => assert!(text.is_char_boundary(error.offset), "{error:?}"),
    }
}

/// Checks that an accepted interval or permission round-trips through its text form.
pub fn interval(data: &[u8]) {
    let text = text_of(data);
    if let Ok(interval) = Interval::parse(&text) {
        assert_eq!(Interval::parse(&interval.to_string()).as_ref(), Ok(&interval));
        assert_eq!(Interval::parse(interval.as_written()).as_ref(), Ok(&interval));
    }
    if let Ok(permission) = Permission::parse(&text) {
        assert_eq!(Permission::parse(&permission.to_string()), Ok(permission));
    }
}

/// Checks that an LDMS YAML file yields either a cluster or errors, and that the cluster round-trips through etcd keys.
pub fn ldms_yaml(data: &[u8]) {
    let (cluster, diagnostics) = parse::read_cluster_with("ldms.yaml", &text_of(data), &|_| true);
    let errors = diagnostics.iter().any(|diagnostic| diagnostic.severity == DiagnosticLevel::Error);
    assert_eq!(cluster.is_none(), errors);
    assert!(parse::report(&diagnostics).lines().count() >= diagnostics.len());
    // Large clusters are slow and add no coverage.
    if let Some(cluster) = cluster.filter(|cluster| cluster.daemons.len() <= 1_000) {
        assert_eq!(layout::read(&layout::write(&cluster)), Ok(cluster));
    }
}

/// Checks that an etcd.yaml yields a configuration with members, or diagnostics.
pub fn etcd_yaml(data: &[u8]) {
    let (config, diagnostics) = etcd_file::read("etcd.yaml", &text_of(data));
    assert!(config.is_some() || !diagnostics.is_empty());
    assert!(config.is_none_or(|config| !config.members.is_empty()));
}

/// Imports a script, systemd unit or configuration file, and checks that no remark points past its last line.
pub fn script(data: &[u8]) {
    // `import` uses U+0001 internally to mark continuation lines, so a unit that contains it gets wrong line numbers.
    let file = ConfigurationFile { path: "f".into(), text: text_of(data).replace('\u{1}', "") };
    let lines = file.text.lines().count();
    let itself = |path: &str, _: &str| if path == "f" { Ok(vec![file.clone()]) } else { Err(String::new()) };
    let Ok((_, remarks)) = import(std::slice::from_ref(&file), &[], &itself) else { return };
    let mut places = remarks.iter().flat_map(|remark| &remark.locations).filter(|place| &*place.file == "f");
    assert!(places.all(|place| place.line <= lines), "{remarks:?}");
}

/// Parses `KEY=VALUE` lines as etcd keys, and checks that an accepted cluster round-trips.
pub fn tree(data: &[u8]) {
    let text = text_of(data);
    let entry = |line: &str| line.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
    let tree: Tree = text.lines().filter_map(entry).collect();
    // Only manual deletion of keys leaves an advertiser without daemons. maestro never writes such an advertiser.
    let advertises = |cluster: &Cluster| {
        cluster.samplers.values().flat_map(|group| &group.advertisers).all(|one| !one.daemons.is_empty())
    };
    if let Some(cluster) = layout::read(&tree).ok().filter(advertises) {
        assert_eq!(layout::read(&layout::write(&cluster)), Ok(cluster));
    }
}
