//! `maestro_ctrl`: loads an LDMS cluster into etcd, writes configuration files for its daemons, or keeps those of this
//! machine running.

mod version;

/// Reading a cluster and building its commands consist mostly of allocations.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    maestro::cli::maestro_ctrl(version::VERSION)
}
