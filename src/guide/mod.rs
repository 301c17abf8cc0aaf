//! The maestro manual.
//!
//! `SUMMARY.md` lists the pages in reading order. [`architecture`] and [`ways_through_the_code`] introduce the code.

/// Declares one module per Markdown page.
///
/// The pages link to each other by file name, so that they can be read as plain files. In rustdoc's output each page is
/// a directory, so a script redirects these links there.
macro_rules! pages {
    ($($page:ident,)*) => { $(
        #[doc = include_str!(concat!(stringify!($page), ".md"))]
        #[doc = r#"
<script>
for (const link of document.querySelectorAll(".docblock a[href]")) {
    link.setAttribute("href", link.getAttribute("href").replace(/^(\w+)\.md/, "../$1/index.html"));
}
</script>"#]
        pub mod $page {}
    )* };
}

pages! {
    alerts,
    architecture,
    balancing,
    changelog,
    coming_from_ldmsd_y,
    command_conventions,
    command_line,
    compatibility,
    concepts,
    conditions,
    configuration,
    configuration_changes,
    configuration_rules,
    contributing,
    deployment_recipes,
    drains,
    etcd_yaml,
    events,
    failover,
    failover_rules,
    glossary,
    high_availability,
    http_api,
    import,
    instances,
    known_issues,
    limits,
    metrics,
    monitoring,
    preview_json,
    production,
    quick_start,
    routine_operations,
    security,
    service,
    site_procedures,
    sizing,
    status,
    stores,
    supported_versions,
    takeover,
    troubleshooting,
    yaml_keys,
}

pub mod ways_through_the_code;

/// The YAML key reference, as Markdown.
pub const YAML_KEYS: &str = include_str!("yaml_keys.md");
/// The reference of the conditions, as Markdown.
pub(crate) const CONDITIONS: &str = include_str!("conditions.md");
/// The reference of the events, as Markdown.
pub(crate) const EVENTS: &str = include_str!("events.md");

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
