//! Records the state that this release stores, for `tests/fixtures/releases`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use etcd_client::GetOptions;
use maestro::simulation::testbed::{Etcd, eventually};
use nix::sched::{CloneFlags, unshare};

use crate::notifying::RECORDING_SCRIPT;
use crate::site::{Maestro, Site, TIMEOUT, WITH_ETCD, WITH_FILE, ran_in_own_network};

const YAML: &str = include_str!("../fixtures/releases/cluster.yaml");
const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/releases/", env!("CARGO_PKG_VERSION"));
/// The fields that show each part of the story in the stored state.
const FIELDS: [&str; 18] = [
    r#""failover_open":true"#,
    r#""bypassed":{""#,
    r#""left":"#,
    r#""reason":"firmware""#,
    r#""reason":"debugging""#,
    r#""is_told":true"#,
    r#""former_listeners":["#,
    r#""process":{"worker":"#,
    r#""row_bytes":{"#,
    r#""plugin flat":"!"#,
    r#"{"observed":"#,
    r#"{"listed":"#,
    r#"{"gap":"#,
    r#"{"uncounted":"#,
    r#""drain":"DIMM""#,
    r#""restarts":{"count":"#,
    r#""may_lose_buffers":true"#,
    r#""code":"CONTAINER_DERIVED""#,
];

/// The text of each key or file, by its name.
type Texts = BTreeMap<String, String>;

#[tokio::test]
#[ignore = "adds the fixture of a release"]
async fn in_namespace_record_stored_state() {
    if ran_in_own_network() {
        return;
    }
    assert!(!Path::new(FOLDER).exists(), "this version has a recording; delete {FOLDER} only if it is not published");
    unshare(CloneFlags::CLONE_NEWUTS).unwrap();
    nix::unistd::sethostname("admin").unwrap();

    let mut recording = Texts::new();
    for has_etcd in [true, false] {
        let mut site = Site::without_daemons();
        site.write_text("cluster.yaml", &YAML.replace("NETWORK", &site.network()));
        site.simulate().await;
        let etcd = if has_etcd { Some(site.start_etcd().await) } else { None };
        let maestro = play_story(&site, has_etcd).await;
        eventually("the whole story is stored", TIMEOUT, async || {
            has_all_fields(&stored_state(&site, etcd.as_ref()).await).then_some(())
        })
        .await;
        maestro.end("KILL").await;
        let state = stored_state(&site, etcd.as_ref()).await;
        assert!(has_all_fields(&state), "{state:#?}");
        recording.extend(state);
    }
    for field in [r#""reason":"review""#, r#""passed":""#, r#""failed":[""#] {
        assert!(recording["etcd.json"].replace('\\', "").contains(field), "{field}");
    }
    for (name, text) in recording {
        let path = Path::new(FOLDER).join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

async fn play_story(site: &Site, has_etcd: bool) -> Maestro {
    let load = || {
        if has_etcd {
            site.ctrl_ok("load cluster.yaml --cluster etcd.yaml --reason review");
        }
    };
    let judge = |code: i32| {
        if has_etcd {
            let finished = site.ctrl("load cluster.yaml --cluster etcd.yaml --wait");
            assert_eq!(finished.code, Some(code), "{finished:?}");
        }
    };
    let source = if has_etcd { WITH_ETCD } else { WITH_FILE };
    load();
    site.write_command(RECORDING_SCRIPT);
    let mut maestro = site.maestro(&[&source[..], &["--notify", "./notify.sh", "--notify-after", "1s"]].concat());
    maestro.until_healthy().await;
    judge(0);

    // These outages leave gaps in the record.
    site.sim_command("kill", &["top"]);
    site.sim_command("kill", &["sampler-10"]);
    maestro.until_condition("SAMPLER_DOWN").await;
    site.sim_command("start", &["sampler-10"]);
    maestro.until("sampler-10 is up", |status| status.samplers.down.is_empty()).await;
    site.sim_command("start", &["top"]);
    maestro.until_healthy().await;
    site.sim_command("pause", &["top"]);
    maestro.until_condition("AGGREGATOR_DOWN").await;
    site.sim_command("resume", &["top"]);
    maestro.until_healthy().await;

    let edit = |replacements: &[(&str, &str)]| {
        let yaml = fs::read_to_string(site.path("cluster.yaml")).unwrap();
        site.write_text("cluster.yaml", &replacements.iter().fold(yaml, |yaml, (old, new)| yaml.replace(old, new)));
        load();
    };
    let next_port = ("ports: 10301, maestro_comm: true }, { ports: 10302", "ports: 10302, maestro_comm: true");
    edit(&[("[1-5]", "[1-4]"), ("1-25]", "1-24]"), ("1-45]", "1-44]"), next_port]);
    maestro.until("agg-5 has left", |status| status.groups.iter().all(|group| group.aggregators.len() < 5)).await;
    maestro.until_healthy().await;

    let selection = format!("--address {} {}", maestro.address, if has_etcd { "--cluster etcd.yaml" } else { "" });
    site.ctrl_ok(&format!("drain agg-3 --for 1day --reason firmware --wait {selection}"));
    site.ctrl_ok(&format!("drain sampler-9 --reason DIMM {selection}"));
    site.sim_command("kill", &["sampler-9"]);

    site.sim_command("fault", &["--verb", "config", "top", "refuse", "22"]);
    edit(&[("stores:\n", "stores:\n  flat: { daemons: *top, plugin: flat, container: flat, schema: loadavg }\n")]);
    maestro.until_condition("COMMAND_REJECTED").await;
    judge(1);

    let data_address = format!("{}.41", site.network());
    let cut = site.command("ip").args(["route", "add", "blackhole", &data_address, "table", "local"]).status();
    assert!(cut.unwrap().success());
    maestro.until_condition("DATA_PATH_BLOCKED").await;
    eventually("the bypass is notified", TIMEOUT, async || {
        fs::read_to_string(site.path("told")).ok().filter(|told| told.contains("DATA_PATH_BLOCKED"))
    })
    .await;

    site.ctrl_ok(&format!("pause guest-2 --reason debugging {selection}"));
    // The failover stays open while its substitute has not responded.
    site.sim_command("fault", &["--verb", "prdcr_start_regex", "agg-4", "delay", "20000"]);
    site.sim_command("kill", &["agg-2"]);
    maestro
}

fn has_all_fields(state: &Texts) -> bool {
    // In the checkpoint and in etcd.json, the entries are strings with escaped quotes.
    let text = String::from_iter(state.values().map(|text| text.replace('\\', "")));
    let missing = Vec::from_iter(FIELDS.into_iter().filter(|field| !text.contains(field)));
    println!("missing: {missing:?}");
    missing.is_empty()
}

async fn stored_state(site: &Site, etcd: Option<&Etcd>) -> Texts {
    let (directory, folder) =
        if etcd.is_some() { ("state/maestro", "with-etcd") } else { ("state/maestro/files", "with-file") };
    let mut state = Texts::new();
    for path in fs::read_dir(site.path(directory)).unwrap().map(|entry| entry.unwrap().path()) {
        // A file that is being replaced has a temporary name without an extension.
        let Some(extension) = path.extension() else { continue };
        let name = format!("{folder}/site.{}", extension.display());
        if path.is_dir() {
            let pages = fs::read_dir(&path).unwrap().map(|entry| entry.unwrap());
            state.extend(pages.filter_map(|page| {
                Some((format!("{name}/{}", page.file_name().display()), fs::read_to_string(page.path()).ok()?))
            }));
        } else {
            state.insert(name, fs::read_to_string(&path).unwrap());
        }
    }
    if let Some(etcd) = etcd {
        let all = etcd.client().await.get("/", Some(GetOptions::new().with_prefix())).await.unwrap();
        let lasting = all.kvs().iter().filter(|entry| entry.lease() == 0);
        let keys: BTreeMap<_, _> =
            lasting.map(|entry| (entry.key_str().unwrap(), entry.value_str().unwrap())).collect();
        state.insert("etcd.json".to_owned(), serde_json::to_string_pretty(&keys).unwrap() + "\n");
    }
    let own_directory = site.path("").display().to_string();
    state.into_iter().map(|(name, text)| (name, text.replace(&own_directory, "/srv/site/"))).collect()
}
