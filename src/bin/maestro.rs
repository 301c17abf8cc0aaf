//! `maestro`: keeps the daemons of an LDMS cluster configured and balanced.

/// Reading the answers of thousands of daemons is mostly allocating memory. With this allocator it takes a quarter less
/// processor time than with that of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The option `purge_delay` of mimalloc 2, for which its bindings have no name.
const PURGE_DELAY: libmimalloc_sys::mi_option_t = 15;

#[expect(unsafe_code, reason = "calls into a C library")]
fn main() -> std::process::ExitCode {
    // Memory that has been free for 2 ms goes back to the system: a start leaves much of it behind, in many small pieces.
    // Without any delay, the same pages come and go thousands of times.
    // SAFETY: the function takes any option and any value, and no other thread runs yet.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY, 2) };
    maestro::programs::maestro()
}

#[cfg(test)]
mod tests {
    #[test]
    #[expect(unsafe_code, reason = "calls into a C library")]
    fn the_option_has_this_number() {
        // SAFETY: the function takes any option.
        let delay_ms = unsafe { libmimalloc_sys::mi_option_get(super::PURGE_DELAY) };
        assert_eq!(delay_ms, 10, "what mimalloc documents for this option");
    }
}
