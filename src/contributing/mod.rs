#![doc = include_str!("README.md")]

#[doc = include_str!("architecture.md")]
pub mod architecture {}

pub mod ways_through_the_code;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    /// rustdoc can check only links to items that are visible from this module. The other links are HTML paths.
    #[test]
    fn code_walkthrough_links_to_existing_items() {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
        let lines = include_str!("ways_through_the_code.rs").lines();
        let links: Vec<&str> = lines.filter_map(|line| Some(line.split_once("]: ../../")?.1)).collect();
        assert!(links.len() > 20, "only {} links are found", links.len());
        for link in links {
            let (page, method) = link.split_once(".html").unwrap();
            let (module, item) = page.rsplit_once('/').unwrap();
            // The methods of a type can be in any file of its directory.
            let folder = fs::read_dir(source.join(module)).into_iter().flatten().map(|entry| entry.unwrap().path());
            let files = folder.chain([source.join(format!("{module}.rs"))]);
            let code: String = files.filter_map(|file| fs::read_to_string(file).ok()).collect();
            let declarations = [item.replace('.', " "), method.replace("#method.", "fn ")];
            assert!(declarations.iter().all(|declaration| code.contains(declaration)), "{link} leads nowhere");
        }
    }
}
