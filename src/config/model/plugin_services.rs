//! The plugins of LDMS 4.5 that subscribe to streams or messages. They receive nothing until their service is enabled.

use super::{MessagingService, Plugin};

/// The options by which a plugin names the streams or messages that it subscribes to.
const SOURCE_OPTIONS: [&str; 3] = ["stream", "message_tag", "message_channel"];

impl Plugin {
    /// Returns the messaging services (streams, messages) from which the plugin receives its data.
    pub fn services(&self) -> &'static [MessagingService] {
        match self.plugin.as_str() {
            "app_sampler" | "blob_msg_writer" | "hello_ldms_msg" | "linux_proc_sampler" | "papi_sampler"
            | "slurm_sampler" | "slurm_sampler2" | "syspapi_sampler" => &[MessagingService::Messages],
            "blob_stream_writer"
            | "darshan_stream_store"
            | "hello_sampler"
            | "json_stream_sampler"
            | "kokkos_appmon_store"
            | "kokkos_store"
            | "linux_proc_sampler_argv_store"
            | "linux_proc_sampler_env_store"
            | "linux_proc_sampler_files_store"
            | "stream_csv_store" => &[MessagingService::Streams],
            "stream_dump" => &MessagingService::ALL,
            _ => &[],
        }
    }

    /// Returns the streams or message tags that the plugin's `config` names.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        let configs = if self.services().is_empty() { &[] } else { self.config.as_slice() };
        let values =
            configs.iter().flat_map(|config| SOURCE_OPTIONS.iter().flat_map(|option| config.values_of(option)));
        // stream_csv_store takes a comma-separated list.
        values.flat_map(|value| value.split(','))
    }
}
