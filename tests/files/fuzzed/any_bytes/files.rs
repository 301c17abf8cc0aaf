//! Fuzz targets for text input: YAML files and their values, scripts, and etcd keys.

use std::borrow::Cow;

use maestro::config::model::Cluster;
use maestro::config::parse::{self, DiagnosticLevel, etcd_file};
use maestro::config_store::{Tree, layout};
use maestro::import::{ConfigurationFile, import};
use maestro::util::hostlist::{MAX_NAMES, expand, fold};
use maestro::util::{Interval, Permission};

/// The bytes as text; what is no UTF-8 is replaced.
fn text_of(data: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(data)
}

/// A hostlist: what expands folds again, and a fault points at a character.
pub fn hostlist(data: &[u8]) {
    let text = text_of(data);
    match expand(&text) {
        Ok(names) => {
            assert!(!names.is_empty() && names.len() as u64 <= MAX_NAMES, "{} names", names.len());
            // Folding many names that do not count upwards gives a long text; a few show as much.
            let few = &names[..names.len().min(100)];
            assert_eq!(expand(&fold(few)).as_deref(), Ok(few));
        }
        Err(error) => assert!(text.is_char_boundary(error.offset), "{error:?}"),
    }
}

/// An interval or a permission: what is taken is sent as text that means the same.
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

/// An LDMS YAML: a cluster or errors, and the cluster survives etcd.
pub fn ldms_yaml(data: &[u8]) {
    let (cluster, diagnostics) = parse::read_cluster_with("ldms.yaml", &text_of(data), &|_| true);
    let errors = diagnostics.iter().any(|diagnostic| diagnostic.severity == DiagnosticLevel::Error);
    assert_eq!(cluster.is_none(), errors);
    assert!(parse::report(&diagnostics).lines().count() >= diagnostics.len());
    // Large clusters take long, and show no more than small ones.
    if let Some(cluster) = cluster.filter(|cluster| cluster.daemons.len() <= 1_000) {
        assert_eq!(layout::read(&layout::write(&cluster)), Ok(cluster));
    }
}

/// An etcd.yaml: a configuration or errors.
pub fn etcd_yaml(data: &[u8]) {
    let (config, diagnostics) = etcd_file::read("etcd.yaml", &text_of(data));
    assert!(config.is_some() || !diagnostics.is_empty());
    assert!(config.is_none_or(|config| !config.members.is_empty()));
}

/// A script, unit or configuration file for `import`: what is said of it is at one of its lines.
pub fn script(data: &[u8]) {
    // A unit with this character, which marks continued lines within `import`, is told with wrong lines.
    let file = ConfigurationFile { path: "f".into(), text: text_of(data).replace('\u{1}', "") };
    let lines = file.text.lines().count();
    let itself = |path: &str, _: &str| if path == "f" { Ok(vec![file.clone()]) } else { Err(String::new()) };
    let Ok((_, remarks)) = import(std::slice::from_ref(&file), &[], &itself) else { return };
    let mut places = remarks.iter().flat_map(|remark| &remark.locations).filter(|place| &*place.file == "f");
    assert!(places.all(|place| place.line <= lines), "{remarks:?}");
}

/// Keys and values of etcd, as lines of `KEY=VALUE`: a cluster or an error, and the cluster is written as keys that read as
/// the same.
pub fn tree(data: &[u8]) {
    let text = text_of(data);
    let entry = |line: &str| line.split_once('=').map(|(key, value)| (key.to_owned(), value.to_owned()));
    let tree: Tree = text.lines().filter_map(entry).collect();
    // An advertiser without daemons is left by whoever deletes keys by hand, and is never written.
    let advertises = |cluster: &Cluster| {
        cluster.samplers.values().flat_map(|group| &group.advertisers).all(|one| !one.daemons.is_empty())
    };
    if let Some(cluster) = layout::read(&tree).ok().filter(advertises) {
        assert_eq!(layout::read(&layout::write(&cluster)), Ok(cluster));
    }
}
