//! How each plugin is configured for its trials.

/// The options that identify the metric sets of a sampler.
const IDENTITY: &str = "producer=node instance=node/trial component_id=@id";

/// Returns the options of `config`. Each text has `@id` or `@data`, so that a test can change one option.
pub(crate) fn options(library: &str) -> String {
    let sampler = |more: &str| format!("{IDENTITY} {more}");
    let plain = match library {
        "file_importer" => return sampler("sample_path=@data"),
        "filesingle" => return sampler("conf=@files/filesingle"),
        "generic_sampler" => return sampler("path=@files/numbers mx=first:u64"),
        "json_stream_sampler" => return sampler("stream=events instance_fmt=%P/%S"),
        "procnetdev" => return sampler("ifaces=lo"),
        "test_sampler" => return sampler("action=default"),
        "blob_msg_writer" => "message_tag=events path=@data container=c",
        "blob_stream_writer" | "stream_csv_store" => "stream=events path=@data container=c",
        "darshan_stream_store" | "kokkos_appmon_store" | "kokkos_store" => "stream=events path=@data/c",
        _ if library.starts_with("linux_proc_sampler_") => "stream=events path=@data/c",
        "stream_dump" => "op=stream_subscribe stream=events path=@data/dump",
        "store_avro_kafka" => "encoding=JSON topic=t@id",
        "store_csv" => "path=@data buffer=0",
        "store_function_csv" => "path=@data buffer=0 derivedconf=@files/functions",
        "store_influx" => "host_port=127.0.0.1:@id",
        "store_kafka" => "unknown=@id",
        _ if library.starts_with("store_") => "path=@data",
        _ => IDENTITY,
    };
    plain.to_owned()
}

/// Returns whether a store sends its rows to a server. The trials give it a loopback port on which nothing listens.
pub(crate) fn sends_rows(library: &str) -> bool {
    matches!(library, "store_avro_kafka" | "store_influx" | "store_kafka")
}

/// Returns whether `config` would run programs or connect to other hosts, so that the plugin is only loaded.
pub(crate) fn is_only_loaded(library: &str) -> bool {
    let prefixes = ["ipmi", "perfevent2", "slingshot_switch", "store_amqp", "store_rabbit", "store_timescale"];
    prefixes.iter().any(|prefix| library.starts_with(prefix))
}
