//! Checks the structure of the source code. Modules are layered and have no import cycles, so they can be read in
//! dependency order.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use regex::Regex;

/// The path of a module from the root of the crate.
type Module = Vec<String>;

/// The source of each library module, excluding test code.
fn modules() -> BTreeMap<Module, String> {
    fn read(folder: &Path, at: &[String], modules: &mut BTreeMap<Module, String>) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
            let inside = [at, std::slice::from_ref(&name)].concat();
            if ["bin", "tests", "fakes"].contains(&name.as_str()) {
                continue;
            }
            if path.is_dir() {
                read(&path, &inside, modules);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let module = if ["mod", "lib"].contains(&name.as_str()) { at.to_vec() } else { inside };
                let text = std::fs::read_to_string(&path).unwrap();
                modules.insert(module, text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned());
            }
        }
    }
    let mut modules = BTreeMap::new();
    read(Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src")), &[], &mut modules);
    assert!(modules.len() > 100, "only {} modules found", modules.len());
    modules
}

/// The imports of one module, as paths.
#[derive(Default)]
struct Imports {
    /// The paths in private `use` declarations.
    all: Vec<Module>,
    /// The re-exported names, each with its source path.
    reexports: BTreeMap<String, Module>,
}

#[test]
fn modules_use_only_their_own_or_earlier_layers() {
    assert_layered(&[]);
}

#[test]
fn parts_of_an_indexed_module_use_only_earlier_parts() {
    for module in ["controller", "desired", "report", "runtime"] {
        assert_layered(&[module.to_owned()]);
    }
}

/// Asserts that each child of `parent` uses only itself and the children that the table of `parent` lists before it.
fn assert_layered(parent: &[String]) {
    let modules = modules();
    let all_imports = all_imports(&modules);
    let [row, link] = [r"(?m)^//! \| (\[`[^|]*)\|", r"\[`(\w+)`\]"].map(|pattern| Regex::new(pattern).unwrap());
    let cells = row.captures_iter(&modules[parent]).map(|row| row.get(1).unwrap().as_str());
    let layers: Vec<&str> =
        cells.flat_map(|cell| link.captures_iter(cell)).map(|link| link.get(1).unwrap().as_str()).collect();
    let position = |path: &[String]| {
        let child = path.strip_prefix(parent)?.first()?;
        layers.iter().position(|layer| layer == child)
    };
    for (module, imports) in
        all_imports.iter().filter(|(module, _)| module.len() > parent.len() && module.starts_with(parent))
    {
        let own = position(module).unwrap_or_else(|| panic!("no table lists {}", module.join("::")));
        for path in imports.all.iter().chain(imports.reexports.values()) {
            let home = defined_in(path, &all_imports).and_then(|home| position(home));
            assert!(position(path).max(home) <= Some(own), "{} uses {}", module.join("::"), path.join("::"));
        }
    }
}

/// rustdoc cannot resolve a path to a private constant, so these links are URLs, which it does not check.
#[test]
fn table_of_recovery_links_to_existing_constants() {
    let modules = modules();
    let link = Regex::new(r"\]: (\S+)/constant\.(\w+)\.html").unwrap();
    let links: Vec<_> = link.captures_iter(&modules[&vec!["controller".to_owned()]]).collect();
    assert!(!links.is_empty());
    for link in links {
        let module: Module = ["controller"].into_iter().chain(link[1].split('/')).map(str::to_owned).collect();
        assert!(
            modules.get(&module).is_some_and(|code| code.contains(&format!("const {}:", &link[2]))),
            "{}",
            &link[0]
        );
    }
}

#[test]
fn modules_have_no_import_cycles() {
    let modules = all_imports(&modules());
    let edges: BTreeMap<&Module, BTreeSet<&Module>> = modules
        .iter()
        .map(|(module, imports)| {
            let to = imports.all.iter().filter_map(|path| defined_in(path, &modules));
            // A module may use shared items of its ancestors.
            let to = to.filter(|to| !module.starts_with(to));
            (module, to.collect())
        })
        .collect();
    assert!(edges.values().map(BTreeSet::len).sum::<usize>() > 500, "too few imports were parsed");
    let mut done = BTreeSet::new();
    for module in edges.keys() {
        if let Some(cycle) = find_cycle(module, &edges, &mut done, &mut Vec::new()) {
            panic!("these files import each other in a cycle: {}", cycle.join(" -> "));
        }
    }
}

fn all_imports(modules: &BTreeMap<Module, String>) -> BTreeMap<Module, Imports> {
    modules.iter().map(|(module, code)| (module.clone(), imports(code, module))).collect()
}

/// Parses the `use` declarations of a module. Paths into other crates are treated as relative to `module`.
fn imports(text: &str, module: &Module) -> Imports {
    let mut imports = Imports::default();
    let statement = Regex::new(r"(?m)^(pub(?:\([a-z]+\))? )?use ([^;]+);").unwrap();
    for found in statement.captures_iter(text) {
        for path in paths(found[2].trim()) {
            let (path, alias) = path.split_once(" as ").unwrap_or((&path, ""));
            let segments: Vec<&str> = path.split("::").map(str::trim).collect();
            let mut full = match segments[0] {
                "crate" => Vec::new(),
                "super" => module[..module.len() - 1].to_vec(),
                _ => module.clone(),
            };
            let is_start = ["crate", "super", "self"].contains(&segments[0]);
            full.extend(segments.iter().skip(usize::from(is_start)).map(|segment| (*segment).to_owned()));
            if found.get(1).is_some() {
                let name = if alias.is_empty() { segments[segments.len() - 1] } else { alias };
                imports.reexports.insert(name.to_owned(), full);
            } else {
                imports.all.push(full);
            }
        }
    }
    imports
}

/// Expands `a::{b, c::{d, e}}` to `a::b`, `a::c::d` and `a::c::e`.
fn paths(text: &str) -> Vec<String> {
    let Some((before, rest)) = text.split_once('{') else { return vec![text.to_owned()] };
    let inside = &rest[..rest.rfind('}').unwrap()];
    let (mut parts, mut depth) = (vec![String::new()], 0);
    for letter in inside.chars() {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        match letter {
            ',' if depth == 0 => parts.push(String::new()),
            _ => parts.last_mut().unwrap().push(letter),
        }
    }
    let parts = parts.iter().map(|part| part.trim()).filter(|part| !part.is_empty());
    parts.flat_map(paths).map(|path| format!("{before}{path}")).collect()
}

/// The module that defines the item at `path`, following re-exports.
fn defined_in<'m>(path: &Module, modules: &'m BTreeMap<Module, Imports>) -> Option<&'m Module> {
    let depth = (0..=path.len()).rev().find(|depth| modules.contains_key(&path[..*depth]))?;
    let (module, imports) = modules.get_key_value(&path[..depth])?;
    match path.get(depth).map(|name| imports.reexports.get(name)) {
        Some(Some(next)) if next != path => defined_in(next, modules),
        // The root defines nothing: such a path leads into another crate.
        _ if module.is_empty() => None,
        _ => Some(module),
    }
}

fn find_cycle<'m>(
    module: &'m Module,
    edges: &BTreeMap<&'m Module, BTreeSet<&'m Module>>,
    done: &mut BTreeSet<&'m Module>,
    stack: &mut Vec<&'m Module>,
) -> Option<Vec<String>> {
    if let Some(begin) = stack.iter().position(|before| *before == module) {
        return Some(stack[begin..].iter().chain([&module]).map(|module| module.join("::")).collect());
    }
    if done.contains(module) {
        return None;
    }
    stack.push(module);
    let cycle = edges[module].iter().find_map(|next| find_cycle(next, edges, done, stack));
    stack.pop();
    done.insert(module);
    cycle
}
