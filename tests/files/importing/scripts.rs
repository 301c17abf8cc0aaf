//! Checks that the import interprets, or else reports, the scripts, systemd units, container files and process lists
//! that start ldmsd.

use maestro::config::model::Cluster;
use maestro::import::RemarkKind::{self, NotFollowed, Omitted};
use maestro::import::{ConfigurationFile, Remark, import};

use super::assert_remarks;

/// The configuration file of a sampler with this schema.
fn sampler(schema: &str) -> String {
    format!("load name=meminfo\nconfig name=meminfo schema={schema}\nstart name=meminfo interval=1s\n")
}

/// Imports a script that can refer to `a.conf`, `b.conf`, `called.sh` and `site.env`. Returns the cluster and the
/// remarks about omissions.
fn import_script(script: &str) -> (Cluster, Vec<Remark>) {
    let find = |path: &str, _: &str| {
        let text = match path {
            "a.conf" | "/tmp/a.conf" => sampler("a"),
            "b.conf" | "/etc/ldms/b.conf" => sampler("b"),
            "./called.sh" => "ldmsd -x sock:${PORT:-1} -c a.conf\nldmsd -V\n".to_owned(),
            "site.env" => "# of the site\nPORT=411\nFILE=\"a.conf\"\n".to_owned(),
            _ => return Err(format!("{path} was not found")),
        };
        Ok(vec![ConfigurationFile { path: path.to_owned(), text }])
    };
    let file = ConfigurationFile { path: "start".into(), text: script.into() };
    let (cluster, remarks) = import(&[file], &[], &find).unwrap();
    let missing = remarks.into_iter().filter(Remark::is_missing);
    (cluster, missing.collect())
}

/// Asserts the port and schema of each daemon that the script starts, and that nothing is omitted.
#[track_caller]
fn assert_starts(script: &str, expected: &[(u16, &str)]) {
    let (cluster, missing) = import_script(script);
    let schema = |name| {
        let plugins =
            cluster.samplers.values().filter(|group| group.daemons.contains(name)).flat_map(|group| &group.plugins);
        let texts: Vec<String> =
            plugins.filter_map(|plugin| cluster.plugins.get(plugin)).map(|plugin| format!("{plugin:?}")).collect();
        ["a", "b"].into_iter().find(|schema| texts.iter().any(|text| text.contains(&format!("\"{schema}\""))))
    };
    let ports =
        cluster.daemons.values().map(|daemon| (daemon.endpoints[0].port, schema(&daemon.name).unwrap_or_default()));
    let mut ports: Vec<_> = ports.collect();
    ports.sort_unstable();
    assert_eq!((ports.as_slice(), missing), (expected, Vec::new()), "{script}");
}

/// Asserts that the import reports exactly one omission.
#[track_caller]
fn assert_omission(script: &str, places: &str, kind: RemarkKind, names: &[&str]) {
    assert_remarks(&import_script(script).1, &[(places, kind, names)]);
}

#[test]
fn ldmsd_is_found_however_a_script_starts_it() {
    for script in [
        "ldmsd -x sock:412 -c a.conf",
        "nohup ldmsd -x sock:412 -c a.conf &",
        "exec ldmsd -x sock:412 -c a.conf >>/var/log/x 2>&1",
        "srun -N1 --cpu-bind=none /opt/ovis/sbin/ldmsd -x sock:412 -c a.conf &",
        "pkill ldmsd || true && setsid ldmsd -x sock:412 -c 'a.conf' # as usual",
        "if ! pgrep ldmsd; then sudo -u ldms ldmsd -x sock:412 -c a.conf; fi",
        "(cd /tmp; ldmsd -x sock:412 -c a.conf)",
        "start-stop-daemon --start --exec /usr/sbin/ldmsd -- -x sock:412 -c a.conf",
        "su - ldms -c \"ldmsd -x sock:412 -c a.conf\"",
        "/bin/bash -c \"\n    setsid ldmsd -x sock:412 -c a.conf\n\" >log 2>&1 &",
        "say() { echo \"$@\"; }\nCMD='ldmsd -x sock:412 -c a.conf &'\nsay \"starting $CMD\"\neval $CMD",
        "start() { ldmsd -x sock:$1 -c $2; }\nstart 412 a.conf",
        "case $1 in start) $(which ldmsd) -x sock:412 -c a.conf ;; restart) ldmsd -x sock:412 -c a.conf ;; esac",
        "ssh head 'bash -s' <<'EOF'\nldmsd -x sock:412 -c a.conf\nEOF",
        "cat > job.sh <<'EOF'\n#SBATCH -N1\nldmsd -x sock:412 -c a.conf\nEOF\nsbatch job.sh",
        "export PORT=412; PORT=413 ./called.sh",
        "FILE=a.conf\n. site.env\nldmsd -x sock:412 -c $FILE",
    ] {
        let (cluster, missing) = import_script(script);
        assert_eq!((cluster.daemons.len(), cluster.samplers.len(), missing), (1, 1, Vec::new()), "{script}");
    }
    assert_starts(
        "ldmsd -x sock:${PORT:-412} -c a.conf\necho ldmsd -x sock:1\nwhich ldmsd\nps -C ldmsd -o pid",
        &[(412, "a")],
    );
}

#[test]
fn variables_loops_and_here_documents_follow_shell_rules() {
    let both = [(411, "a"), (412, "b")];
    assert_starts(
        "OPTIONS='-x sock:411 -c a.conf'\nldmsd $OPTIONS\nA=( -x sock:412 )\nA+=(-c b.conf)\nldmsd \"${A[@]}\"",
        &both,
    );
    assert_starts(
        "ldmsd -x sock:411 -c a.conf\nread -r x <<< \"$N\"; (( n = 1 << 20 ))\nldmsd -x sock:412 -c b.conf",
        &both,
    );
    assert_starts(
        "PORT=412 F=b.conf\n(PORT=411; F=a.conf; ldmsd -x sock:$PORT -c $F) &\nldmsd -x sock:$PORT -c $F",
        &both,
    );
    assert_starts("for i in 1 2; do\n  ldmsd -x sock:41$i -m 1M &\ndone", &[(411, ""), (412, "")]);
    assert_starts(
        "for f in a b; do ldmsd -x sock:411 -c $f.conf; done; ldmsd -x sock:412 -c a.conf",
        &[(411, "a"), (411, "b"), (412, "a")],
    );
    let written = format!(
        "N=b\ncat > x.conf <<EOF\n{}EOF\nldmsd -x sock:412 -c x.conf\nldmsd -x sock:411 -c a.conf\n",
        sampler("$N")
    );
    assert_starts(&written, &both);
    let many =
        "for a in {1..300}; do for b in {1..300}; do for c in {1..300}; do x=1; done; done; done; ldmsd -x sock:1";
    assert_eq!(import_script(many).0.daemons.len(), 1, "loops stop after 10,000 iterations");
}

#[test]
fn controller_input_configures_the_ldmsd_at_that_port() {
    let start = "ldmsd -x sock:411\nldmsd -x sock:412 -c b.conf\n";
    for fed in [
        "ldmsd_controller -p 411 --source a.conf".to_owned(),
        "ldmsctl -p 411 < a.conf".to_owned(),
        "cat a.conf | ldmsctl -p 411".to_owned(),
        format!("ldmsd_controller --port 411 <<EOF\n{}EOF", sampler("a")),
        format!("cat <<EOF | ldmsctl -p 411\n{}EOF", sampler("a")),
    ] {
        assert_starts(
            &format!("{start}{fed}\necho daemon_status | ldmsd_controller -p 413"),
            &[(411, "a"), (412, "b")],
        );
    }
}

#[test]
fn uninterpreted_constructs_are_reported() {
    let file = "F=a.conf\n[ -d /lustre ] && F=b.conf\nldmsd -x sock:411 -c $F";
    assert_omission(file, "start:3", NotFollowed, &["`b.conf`", "`F`"]);
    let by_host = "case $HOSTNAME in\n  n*) F=a.conf ;;\n  *) F=b.conf ;;\nesac\nC=$F\nldmsd -x sock:411 -c $C";
    assert_omission(by_host, "start:6", NotFollowed, &["`b.conf`", "`C`"]);
    assert_omission("ldmsd -x sock:411 $MORE", "start:1", NotFollowed, &["`${MORE}`"]);
    assert_omission("ldmsd -x sock:411 -c c.conf", "start:1", Omitted, &["c.conf"]);
    let others = "ldmsd -x sock:411 -c a.conf\nldmsd-4.sh -x sock:412\nsystemctl start ldmsd.sampler\nsystemctl stop ldmsd\n\
                  docker run ovishpc/ldms-agg -x sock:413";
    assert_omission(others, "start:2 start:3 start:5", NotFollowed, &[]);
    let fed = "ldmsd -x sock:411 -c a.conf\necho 'load name=vmstat' | ldmsctl -p 412\nsed s/A/B/ x | ldmsctl -p 411";
    assert_omission(fed, "start:2 start:3", NotFollowed, &[]);
    let sum = "P=411\n((P++))\nldmsd -x sock:$P -c a.conf\nread P < file; ldmsd -x sock:$P -c b.conf";
    assert_omission(sum, "start:3 start:4", Omitted, &["`$(P)`"]);
    let container = "FROM debian\nRUN apt install ldms\nCMD [\"ldmsd\", \"-x\", \"sock:412\"]";
    assert_omission(container, "start:3", NotFollowed, &[]);
    let services = "services:\n  a:\n    <<: *all\n    image: x/ldms-samp\n    command:\n    - ldmsd\n    - -F\n";
    assert_omission(services, "start:4 start:6", NotFollowed, &[]);
}

#[test]
fn remote_shell_names_the_hosts() {
    let script = "ssh -p 22 root@head ldmsd -x sock:412 -c b.conf\npdsh -w node-[1-2] 'ldmsd -x sock:411 -c a.conf'";
    let (cluster, missing) = import_script(script);
    let hosts: Vec<&str> = cluster.daemons.values().map(|daemon| daemon.host.as_str()).collect();
    assert_eq!((hosts, missing), (vec!["head", "node-1", "node-2"], Vec::new()));
}

#[test]
fn unit_uses_variables_from_its_environment_files() {
    let unit = "[Unit]\nDescription=x\n[Service]\nExecStart=/sbin/ldmsd -x sock:1\nExecStart=\nEnvironment=\"A=1\" \"OPTIONS=-v INFO -m 1M\"\nEnvironment=HOSTNAME=%H\n\
                EnvironmentFile=-site.env\nEnvironment=PORT=7\nExecStart=/usr/sbin/ldmsd \\\n  -x sock:${PORT} -c ${FILE} $OPTIONS $UNSET -F\n";
    assert_starts(unit, &[(411, "a")]);
    let (cluster, _) = import_script(unit);
    let daemon = cluster.daemons.values().next().unwrap();
    assert_eq!(daemon.options.keys().collect::<Vec<_>>(), ["log_level", "set_memory"]);
    assert_eq!(daemon.environment.keys().collect::<Vec<_>>(), ["A", "FILE", "PORT"]);
}

#[test]
fn process_list_yields_one_daemon_per_process() {
    let list = "node-1: /opt/ovis/sbin/ldmsd -x sock:411 -c a.conf\nnode-2: ldmsd -x sock:411 -c a.conf\n\
                agg: ldmsd -x sock:411 -c /etc/ldms/b.conf\nagg: ldmsd -x sock:412 -n top\nnode-3: Connection refused\n";
    let (cluster, missing) = import_script(list);
    let daemon = |(name, daemon): (&maestro::util::Name, &maestro::config::model::Daemon)| {
        format!("{name} {}:{}", daemon.host, daemon.endpoints[0].port)
    };
    let daemons: Vec<String> = cluster.daemons.iter().map(daemon).collect();
    assert_eq!(daemons, ["agg agg:411", "node-1 node-1:411", "node-2 node-2:411", "top agg:412"]);
    assert_remarks(&missing, &[("start:5", NotFollowed, &[])]);
}
