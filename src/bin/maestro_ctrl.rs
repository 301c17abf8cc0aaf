//! `maestro_ctrl`: loads an LDMS cluster into etcd, writes configuration files for its daemons, or keeps those of this
//! machine running.

mod version;

fn main() -> std::process::ExitCode {
    maestro::cli::maestro_ctrl(version::VERSION)
}
