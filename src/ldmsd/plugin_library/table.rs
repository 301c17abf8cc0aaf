//! The plugins of LDMS 4.4.6, 4.5.4 and the development branch.
//!
//! A test compares the entries with the measurements in `tests/fixtures/plugins`. The entries of the other plugins,
//! which need special hardware or libraries, are from their source.

use super::PluginProperty::{self, *};
use super::PluginRole::{self, Consumer, EventDriven, Periodic, Store};
use crate::ldmsd::LdmsVersion;

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) name: &'static str,
    pub(super) role: PluginRole,
    pub(super) always: &'static [PluginProperty],
    /// The properties that the plugin has only on `versions`.
    pub(super) sometimes: &'static [PluginProperty],
    pub(super) versions: &'static [LdmsVersion],
}

const fn plugin(name: &'static str, role: PluginRole, always: &'static [PluginProperty]) -> Entry {
    Entry { name, role, always, sometimes: &[], versions: &[] }
}

impl Entry {
    const fn on(self, versions: &'static [LdmsVersion], sometimes: &'static [PluginProperty]) -> Entry {
        Entry { sometimes, versions, ..self }
    }
}

/// Only LDMS 4.4 removes a library from memory at `term`, which resets the static variables of its plugin.
const V4_4: &[LdmsVersion] = &[LdmsVersion::V44];
const V4_5: &[LdmsVersion] = &[LdmsVersion::V45];
const SINCE_4_5: &[LdmsVersion] = &[LdmsVersion::V45, LdmsVersion::Main];

/// In addition to the required options.
const BLOB_WRITER_OPTIONS: &[&str] =
    &["debug", "rollagain", "rollempty", "rollover", "rolltype", "spool", "timing", "types"];

const DSTAT_OPTIONS: &[&str] = &[
    "auto-schema",
    "component_id",
    "debug",
    "fd",
    "fdtypes",
    "gid",
    "instance",
    "io",
    "job_set",
    "mmalloc",
    "perm",
    "producer",
    "sc_clk_tck",
    "schema",
    "set_array_card",
    "stat",
    "statm",
    "uid",
];

/// Ordered by name.
pub(super) static LIBRARIES: &[Entry] = &[
    plugin("all_example", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin("amdgpu_sampler", Periodic, &[Reload, Rename, LoadTwice]),
    plugin(
        "app_sampler",
        EventDriven,
        &[
            ToleratesSecondConfig,
            Reload,
            Rename,
            LoadTwice,
            ReadsMessages,
            HasSetsPerJob,
            SchemasContain("app_sampler"),
        ],
    ),
    plugin("appinfo", EventDriven, &[Reload, Rename, KeepsEndedSets]),
    plugin("aries_linkstatus", Periodic, &[Reload, Rename]),
    plugin("aries_mmr", Periodic, &[Reload, Rename]),
    plugin("aries_mmr_configurable", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("aries_nic_mmr", Periodic, &[Reload, Rename]),
    plugin("aries_rtr_mmr", Periodic, &[Reload, Rename]),
    plugin("array_example", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin(
        "blob_msg_writer",
        Consumer,
        &[
            Requires(&["container", "message_tag|message_channel", "path"]),
            ToleratesSecondConfig,
            Rename,
            HangsAfterRefusal,
            Knows(BLOB_WRITER_OPTIONS),
            ReadsMessages,
        ],
    )
    .on(V4_4, &[Reload]),
    plugin(
        "blob_stream_writer",
        Consumer,
        &[
            Requires(&["container", "path", "stream"]),
            ToleratesSecondConfig,
            Rename,
            HangsAfterRefusal,
            Knows(BLOB_WRITER_OPTIONS),
            ReadsStreams,
        ],
    )
    .on(V4_4, &[Reload]),
    plugin("clock", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema]),
    plugin("coretemp", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema, HasLists]),
    plugin("cray_aries_r_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("cray_dvs_sampler", EventDriven, &[Rename]).on(V4_4, &[Reload]),
    plugin("cray_gemini_r_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("cray_power_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("curated_metrics", Periodic, &[Reload, Rename, LoadTwice, HasLists]),
    plugin("cxi_sampler", Periodic, &[Reload, Rename, LoadTwice, HasLists]),
    plugin("daos_sampler", EventDriven, &[Reload, Rename]),
    plugin("darshan_stream_store", Consumer, &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams])
        .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin("dcgm_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    // An unconfigured instance frees what the previous one has freed already.
    plugin("dstat", Periodic, &[ToleratesSecondConfig, Reload, Rename, AcceptsOnly(DSTAT_OPTIONS)])
        .on(SINCE_4_5, &[UnloadNeedsUse]),
    plugin("edac", Periodic, &[Reload, Rename]),
    plugin(
        "file_importer",
        EventDriven,
        &[
            Requires(&["sample_path"]),
            Reload,
            Rename,
            LoadTwice,
            UnloadNeedsUse,
            SamplesMessages,
            ReadsMessages,
            HasSetsPerJob,
        ],
    ),
    plugin("filesingle", Periodic, &[Requires(&["conf"]), ToleratesSecondConfig, Reload, Rename, LoadTwice]),
    plugin("fptrans", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin(
        "generic_sampler",
        Periodic,
        &[
            Requires(&["mx"]),
            ToleratesSecondConfig,
            Reload,
            Rename,
            CreatesSetLate,
            CrashesWithout { option: "producer", given: &[] },
        ],
    ),
    plugin("gpumetrics", Periodic, &[Reload, Rename]),
    plugin("grptest", Periodic, &[]),
    // A second `config` only repeats its log lines.
    plugin("hello_ldms_msg", Consumer, &[ToleratesSecondConfig, Reload, Rename, UnloadNeedsUse, ReadsMessages]),
    plugin("hello_sampler", Consumer, &[Reload, Rename, ReadsStreams]),
    plugin("hfclock", Periodic, &[ToleratesSecondConfig, Reload, Rename]).on(V4_5, &[CrashesOnConfig]),
    plugin("hweventpapi", EventDriven, &[Reload, Rename, KeepsEndedSets, HasSetsPerJob]),
    plugin("ibm_occ", Periodic, &[Reload, Rename]),
    plugin("ibmad_records_sampler", Periodic, &[Reload, Rename]),
    plugin("ibmad_sampler", Periodic, &[Reload]).on(SINCE_4_5, &[KeepsJobSet]),
    plugin("ibnet", Periodic, &[Reload, Rename]),
    plugin("ipmireader", Periodic, &[Reload, Rename]),
    plugin("ipmisensors", Periodic, &[Reload, Rename]),
    plugin("jobid", Periodic, &[Reload, MakesJobSet]),
    plugin(
        "jobinfo",
        EventDriven,
        &[ToleratesSecondConfig, Reload, Rename, MakesJobSet, KeepsEndedSets, SchemasContain("jobinfo")],
    ),
    plugin(
        "json_stream_sampler",
        EventDriven,
        &[
            Requires(&["instance_fmt", "stream"]),
            ToleratesSecondConfig,
            Reload,
            Rename,
            LoadTwice,
            SamplesMessages,
            ReadsStreams,
            HasSetsPerJob,
        ],
    ),
    plugin("kgnilnd", Periodic, &[Reload, Rename]),
    plugin("kokkos_appmon_store", Consumer, &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams])
        .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin("kokkos_store", Consumer, &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams])
        .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin("ldms_geopm_sampler", Periodic, &[Reload, Rename]),
    plugin(
        "linux_proc_sampler",
        EventDriven,
        &[ToleratesSecondConfig, ReadsMessages, HasSetsPerJob, SchemasContain("linux_proc_sampler")],
    )
    .on(V4_4, &[Reload]),
    plugin(
        "linux_proc_sampler_argv_store",
        Consumer,
        &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams],
    )
    .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin(
        "linux_proc_sampler_env_store",
        Consumer,
        &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams],
    )
    .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin(
        "linux_proc_sampler_files_store",
        Consumer,
        &[Requires(&["path"]), ToleratesSecondConfig, Rename, ReadsStreams],
    )
    .on(V4_4, &[Reload, UnloadNeedsUse]),
    plugin("list_sampler", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin("lnet_stats", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema, SkipsSamples]),
    plugin("loadavg", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema]),
    plugin("lustre2_client", Periodic, &[ToleratesSecondConfig, Rename]).on(V4_4, &[Reload]),
    plugin("lustre2_mds", Periodic, &[Reload, Rename]),
    plugin("lustre2_oss", Periodic, &[Reload, Rename]),
    plugin("lustre_client", EventDriven, &[Reload, Rename, SchemasContain("lustre")]).on(SINCE_4_5, &[KeepsJobSet]),
    plugin("lustre_mdc", EventDriven, &[Reload, SchemasContain("lustre")]).on(SINCE_4_5, &[KeepsJobSet]),
    plugin("lustre_mdt", EventDriven, &[Reload, Rename, HasSetsPerJob, SchemasContain("lustre")]),
    plugin("lustre_ost", EventDriven, &[Reload, Rename, HasSetsPerJob, SchemasContain("lustre")]),
    plugin("meminfo", Periodic, &[ToleratesSecondConfig, Reload, Rename, LoadTwice, NamedLikeItsSchema]),
    plugin("msr_interlagos", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("opa2", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("papi_sampler", EventDriven, &[ReadsMessages, KeepsEndedSets, HasSetsPerJob]).on(SINCE_4_5, &[Reload]),
    plugin("perfevent", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("perfevent2", Periodic, &[Reload, Rename, LoadTwice]),
    plugin("procdiskstats", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema]),
    plugin("procinterrupts", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema]),
    plugin("procnet", Periodic, &[Rename, NamedLikeItsSchema, HasSetsPerDevice]).on(V4_4, &[Reload]),
    plugin("procnetdev", Periodic, &[ToleratesSecondConfig, Rename, NamedLikeItsSchema]).on(V4_4, &[Reload]),
    plugin("procnetdev2", Periodic, &[ToleratesSecondConfig, Reload, Rename, LoadTwice, NamedLikeItsSchema, HasLists]),
    plugin("procnfs", Periodic, &[Reload, Rename, NamedLikeItsSchema]),
    plugin("procstat", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema]),
    plugin("procstat2", Periodic, &[ToleratesSecondConfig, Reload, Rename, HasLists]),
    plugin("rapl", Periodic, &[Reload, Rename, UnloadNeedsUse]),
    plugin("rdc_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("record_sampler", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin("sampler_atasmart", Periodic, &[Reload, Rename]),
    plugin("shm_sampler", EventDriven, &[Reload, Rename, KeepsEndedSets, HasSetsPerJob]),
    plugin("slingshot_info", Periodic, &[Reload, Rename]),
    plugin("slingshot_metrics", Periodic, &[Reload, Rename]),
    plugin("slingshot_switch", Periodic, &[Reload, Rename]).on(&[LdmsVersion::Main], &[LoadTwice]),
    plugin("slingshot_switch_1", Periodic, &[Reload, Rename]),
    plugin(
        "slurm_sampler",
        EventDriven,
        &[ToleratesSecondConfig, Reload, SamplesMessages, ReadsMessages, MakesJobSet, SchemasContain("slurm")],
    ),
    plugin(
        "slurm_sampler2",
        EventDriven,
        &[ToleratesSecondConfig, Reload, SamplesMessages, ReadsMessages, MakesJobSet, SchemasContain("slurm")],
    ),
    plugin("store_amqp", Store, &[Reload, Rename, SendsRows, NeedsContainer]).on(SINCE_4_5, &[CrashesOnFlush]),
    plugin(
        "store_app",
        Store,
        &[
            Requires(&["path"]),
            ToleratesSecondConfig,
            Rename,
            NeedsContainer,
            NeedsExistingPath,
            LocksContainer,
            OmitsProducerName,
            CrashesOnReopen,
        ],
    )
    .on(V4_4, &[UnloadNeedsUse]),
    plugin(
        "store_avro_kafka",
        Store,
        &[
            ToleratesSecondConfig,
            Reload,
            Rename,
            LoadTwice,
            Decompose,
            SendsRows,
            QueuesRows,
            NeedsDecomposition,
            NeedsConfig,
            StopWaitsForQueue,
            ReportsSentRows,
        ],
    ),
    plugin(
        "store_csv",
        Store,
        &[
            Requires(&["path|opt_file|use_stdout"]),
            ToleratesSecondConfig,
            ChecksCsvOptions,
            DerivesContainers,
            Reload,
            Rename,
            LoadTwice,
            Decompose,
            NeedsContainer,
            NeedsOwnFiles,
            CrashesOnEmptyList,
            AppendsToFile,
        ],
    ),
    plugin(
        "store_flatfile",
        Store,
        &[Requires(&["path"]), ToleratesSecondConfig, Rename, NeedsContainer, NeedsOwnFiles, CrashesOnReopen],
    )
    .on(V4_4, &[Reload]),
    plugin(
        "store_function_csv",
        Store,
        &[Requires(&["derivedconf", "path"]), JamsOnWrongRollover, Reload, Rename, NeedsContainer, NeedsOwnFiles],
    ),
    plugin(
        "store_influx",
        Store,
        &[Requires(&["host_port"]), ToleratesSecondConfig, Reload, Rename, SendsRows, NeedsContainer],
    )
    .on(SINCE_4_5, &[CrashesOnFlush]),
    plugin(
        "store_kafka",
        Store,
        &[
            ToleratesSecondConfig,
            Rename,
            Decompose,
            SendsRows,
            QueuesRows,
            NeedsContainer,
            NeedsDecomposition,
            NeedsConfig,
            ConfiguredOnce,
        ],
    )
    .on(V4_4, &[Reload]),
    plugin("store_none", Store, &[ToleratesSecondConfig, Reload, Rename]).on(SINCE_4_5, &[CrashesOnFlush]),
    plugin(
        "store_papi",
        Store,
        &[
            Requires(&["path"]),
            ToleratesSecondConfig,
            Reload,
            Rename,
            NeedsContainer,
            NeedsExistingPath,
            LocksContainer,
            OmitsProducerName,
            KeepsColumns,
        ],
    )
    .on(V4_4, &[UnloadNeedsUse]),
    plugin("store_rabbitkw", Store, &[Reload, Rename, SendsRows, NeedsContainer]).on(SINCE_4_5, &[CrashesOnFlush]),
    plugin("store_rabbitv3", Store, &[Reload, Rename, SendsRows, NeedsContainer]).on(SINCE_4_5, &[CrashesOnFlush]),
    plugin(
        "store_slurm",
        Store,
        &[
            Requires(&["path"]),
            ToleratesSecondConfig,
            Reload,
            Rename,
            NeedsContainer,
            NeedsExistingPath,
            LocksContainer,
            OmitsProducerName,
            NeedsSchema("mt-slurm"),
        ],
    )
    .on(V4_4, &[UnloadNeedsUse]),
    plugin(
        "store_sos",
        Store,
        &[
            Requires(&["path"]),
            ToleratesSecondConfig,
            Reload,
            Rename,
            LoadTwice,
            Decompose,
            NeedsContainer,
            NeedsExistingPath,
            LocksContainer,
            OmitsProducerName,
            KeepsColumns,
            DerivesContainers,
            CrashesOn200Metrics,
            FailsWithMetricList,
        ],
    )
    .on(V4_4, &[UnloadNeedsUse]),
    plugin("store_test", Store, &[Reload, Rename, LoadTwice, Decompose]),
    plugin("store_timescale", Store, &[Reload, Rename, SendsRows, NeedsContainer]).on(SINCE_4_5, &[CrashesOnFlush]),
    plugin(
        "store_tutorial",
        Store,
        &[Requires(&["path"]), ToleratesSecondConfig, Reload, Rename, NeedsContainer, NeedsOwnFiles],
    )
    .on(SINCE_4_5, &[CrashesOnFlush]),
    plugin("stream_csv_store", Consumer, &[Requires(&["container", "path", "stream"]), Reload, Rename, ReadsStreams]),
    plugin(
        "stream_dump",
        Consumer,
        &[
            Requires(&["path"]),
            Reload,
            Rename,
            LoadTwice,
            CrashesWithout { option: "op", given: &[] },
            CrashesWithout { option: "stream", given: &["op=stream_subscribe"] },
            ReadsStreams,
            ReadsMessages,
        ],
    ),
    plugin("switchx", Periodic, &[Reload, Rename]),
    plugin("synthetic", Periodic, &[ToleratesSecondConfig, Reload, Rename]),
    plugin("sysclassib", Periodic, &[Reload, Rename]),
    plugin("syspapi_sampler", Periodic, &[Reload, Rename, ReadsMessages]),
    plugin("test_sampler", Periodic, &[Reload, Rename, LoadTwice]),
    plugin("timer_base", Periodic, &[Reload, Rename, CrashesOnConfig, UnloadNeedsUse]),
    plugin("tutorial_sampler", Periodic, &[ToleratesSecondConfig, Rename]),
    plugin("tx2mon", Periodic, &[Reload, Rename]),
    plugin("variable", Periodic, &[ToleratesSecondConfig, Reload]),
    plugin("variorum_sampler", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("vmstat", Periodic, &[ToleratesSecondConfig, Reload, Rename, NamedLikeItsSchema, HasAbout200Metrics]),
    plugin("zfs_leafvdevs", Periodic, &[Rename]).on(V4_4, &[Reload]),
    plugin("zfs_topvdevs", Periodic, &[Reload, Rename]),
    plugin("zfs_zpool", Periodic, &[Reload, Rename]),
];
