//! Compares the wording of the import remarks with `tests/golden/import/remarks.txt`.

use maestro::simulation::testbed::golden::compare;

use super::groups::storing;
use super::{AGGREGATOR, imported};

const IGNORED: &str = "option -F -x sock:411:agg -l /var/log/agg.log
failover_config host=b port=411 xprt=sock interval=1s peer_name=b
prdcr_add name=n1 host=n1 port=411 xprt=sock type=active reconnect=1s
prdcr_add name=n2 host=n2 xprt=sock type=passive reconnect=1s
prdcr_start name=n2 reconnect=4s
updtr_add name=all interval=1s metric=MemFree
strgp_add name=memory plugin=store_csv container=c schema=meminfo
";

const INVALID: &str = "listen xprt=rdma port=411 host=agg
prdcr_star name=n1
prdcr_start nmae=n1
prdcr_start
prdcr_add name=n1 host=n1 port=411 xprt=sock type=active reconnect=1s
prdcr_add name=again host=n1 port=411 xprt=sock type=active reconnect=1s
prdcr_add name=n2 host=n2 xprt=sock type=active reconnect=1s
prdcr_subscribe regex=.*
advertiser_add name=up host=top
updtr_add name=all
updtr_prdcr_add name=all regex=.*
strgp_add name=memory plugin=store_csv
strgp_metric_add name=memory metric=MemFree
load name=store_sos
include more.conf
env HOST=$(hostname)
prdcr_start name=n1 \\
";

const SAMPLER: &str = "load name=meminfo
config name=meminfo component_id=${NODE_ID}
start name=meminfo interval=1s
";

const SCRIPT: &str = "#!/bin/sh
. site.env
systemctl start ldmsd.sampler
systemctl start ldmsd.aggregator
ldmsd -x sock:$PORT -a $AUTH $MORE
ldmsd -x sock:412 -c $FILE
ldmsd -x sock:413 -c missing.conf
ssh $HEAD ldmsd -x sock:414
MEMORY=1M
[ -d /lustre ] && MEMORY=2M
ldmsd -x sock:415 -m $MEMORY
ldmsd -x sock:416 -y cluster.yaml
";

#[test]
fn remarks_match_the_golden_file() {
    let first_store = storing("agg-1", "all", "/data/1", "memory");
    let second_store = storing("agg-2", "all", "/data/2", "memory");
    let renaming = AGGREGATOR.replace("name=node-1", "name=first");
    let cases: [(&str, &[(&str, &str)]); 9] = [
        ("Settings that are ignored or guessed", &[("agg.conf", IGNORED)]),
        ("Commands that are omitted", &[("agg.conf", INVALID)]),
        ("A sampler without an address", &[("sampler.conf", SAMPLER)]),
        ("One file for all samplers", &[("sampler.conf", SAMPLER), ("agg.conf", AGGREGATOR)]),
        ("Aggregators that differ", &[("agg-1.conf", &first_store), ("agg-2.conf", &second_store)]),
        ("Aggregators that overlap", &[("agg-1.conf", AGGREGATOR), ("agg-2.conf", &renaming)]),
        ("A script", &[("start.sh", SCRIPT), ("cluster.yaml", "daemons:\n")]),
        ("A process list", &[("ps", "n1: ldmsd -x sock:411\nn2: Connection refused\n")]),
        ("Other files", &[("README", "How to start it\n"), ("cluster.yaml", "daemons:\n")]),
    ];
    let mut lines = Vec::new();
    for (title, files) in cases {
        lines.push(format!("# {title}"));
        lines.extend(imported(files).1.iter().map(ToString::to_string));
        lines.push(String::new());
    }
    compare("import/remarks.txt", &lines.join("\n"));
}
