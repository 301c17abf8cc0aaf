//! The sizes of the metric sets that simulated plugins create. Real sizes depend on the host.

#[derive(Debug, Clone, Copy)]
pub(super) struct SetShape {
    pub(super) metrics: u32,
    /// The size of a set's data section in bytes, which is what each update transfers.
    pub(super) data_size_bytes: u32,
    pub(super) meta_size_bytes: u32,
}

impl SetShape {
    /// The sizes of meminfo and vmstat were recorded from a real daemon. The other sizes are plausible values that
    /// vary, so that they exercise weighted placement.
    pub(super) fn of(library: &str) -> SetShape {
        let (metrics, data_size_bytes, meta_size_bytes) = match library {
            "meminfo" => (57, 544, 2968),
            "vmstat" => (195, 1648, 10680),
            "clock" => (3, 96, 300),
            "coretemp" => (12, 192, 900),
            "dstat" => (22, 256, 1300),
            "edac" => (60, 560, 3100),
            "filesingle" | "slurm_sampler" => (40, 9000, 2500),
            "jobinfo" => (14, 200, 900),
            "lnet_stats" => (14, 184, 860),
            "loadavg" => (9, 136, 640),
            "procdiskstats" => (88, 800, 4600),
            "procinterrupts" => (1024, 8400, 53_000),
            "procnet" => (40, 420, 2100),
            "procnetdev" => (73, 680, 3800),
            "procnetdev2" => (40, 4096, 2400),
            "procnfs" => (30, 320, 1700),
            "procstat" => (25, 288, 1480),
            "procstat2" => (64, 600, 3200),
            _ => (10, 160, 700),
        };
        SetShape { metrics, data_size_bytes, meta_size_bytes }
    }
}
