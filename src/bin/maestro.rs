//! `maestro`: keeps the daemons of an LDMS cluster configured and balanced.

mod version;

/// Parsing the responses of thousands of daemons consists mostly of allocations. mimalloc needs 25% less CPU time for
/// that than the allocator of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The option `purge_delay` of mimalloc 2, for which its bindings have no name.
const PURGE_DELAY: libmimalloc_sys::mi_option_t = 15;

#[expect(unsafe_code, reason = "calls into a C library")]
fn main() -> std::process::ExitCode {
    // Return memory to the system after it has been free for 2 ms, because startup frees many small allocations.
    // Without any delay, the same pages are released and mapped again thousands of times.
    // SAFETY: the function takes any option and any value, and no other thread runs yet.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY, 2) };
    maestro::cli::maestro(version::VERSION)
}

#[cfg(test)]
mod tests {
    #[test]
    #[expect(unsafe_code, reason = "calls into a C library")]
    fn purge_delay_option_has_the_documented_default() {
        // SAFETY: the function takes any option.
        let delay_ms = unsafe { libmimalloc_sys::mi_option_get(super::PURGE_DELAY) };
        assert_eq!(delay_ms, 10, "what mimalloc documents for this option");
    }
}
