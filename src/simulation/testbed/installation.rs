//! Finds the plugins of an LDMS installation.

use std::path::Path;

/// Returns the sorted names of the libraries in the plugin directory that belongs to an ldmsd. Some are not plugins.
pub fn plugin_libraries(ldmsd: &Path) -> Vec<String> {
    let prefix = ldmsd.ancestors().nth(2).expect("ldmsd is in PREFIX/sbin");
    let directory = ["lib64", "lib"].iter().find_map(|lib| prefix.join(lib).join("ovis-ldms").read_dir().ok());
    let files = directory.expect("the installation has the directory ovis-ldms").flatten();
    let mut libraries: Vec<String> =
        files.filter_map(|file| Some(file.file_name().to_str()?.strip_circumfix("lib", ".so")?.to_owned())).collect();
    libraries.sort();
    libraries
}
