//! `maestro`: keeps the daemons of an LDMS cluster configured and balanced.

mod version;

/// Parsing the responses of thousands of daemons consists mostly of allocations. mimalloc needs 25% less CPU time for
/// that than the allocator of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    // Return memory to the system after it has been free for 2 ms, because startup frees many small allocations.
    // Without any delay, the same pages are released and mapped again thousands of times.
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 2);
    maestro::cli::maestro(version::VERSION)
}
