//! Rules for the source code itself: each part can be read after those that it stands on, and a search for the words of a
//! wrong sentence finds the one place to mend it.

#![expect(clippy::unwrap_used, reason = "what fails in a test fails the test")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use regex::Regex;

/// The path of a module from the root of the crate.
type Module = Vec<String>;

/// The modules of the crate with their code, without what is for tests only.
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

/// So many words in the same order are the same sentence.
const WORDS: usize = 9;

/// The simulator has no texts that operators read.
#[test]
fn no_sentence_stands_in_two_files() {
    let text = Regex::new(r#""((?:[^"\\]|\\.)*)""#).unwrap();
    let [comment, broken, value, word] =
        [r"(?m)^\s*//.*$", r"\\\n\s*", r"\{[^}]*\}", r"[A-Za-z'_-]+"].map(|pattern| Regex::new(pattern).unwrap());
    let mut sentences: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (module, code) in modules().iter().filter(|(module, _)| module.first().is_none_or(|part| part != "simulation"))
    {
        let code = broken.replace_all(code, "");
        for found in text.captures_iter(&comment.replace_all(&code, "")) {
            let filled = value.replace_all(&found[1], "_").to_lowercase();
            let words: Vec<&str> = word.find_iter(&filled).map(|word| word.as_str()).collect();
            for sentence in words.windows(WORDS) {
                sentences.entry(sentence.join(" ")).or_default().insert(module.join("::"));
            }
        }
    }
    assert!(sentences.len() > 2_000, "only {} texts are found", sentences.len());
    sentences.retain(|_, places| places.len() > 1);
    assert!(sentences.is_empty(), "these words stand in several places: {sentences:#?}");
}

/// The imports of one module, as paths.
#[derive(Default)]
struct Imports {
    /// The paths that it uses itself.
    all: Vec<Module>,
    /// Names that the module hands on to others.
    handed_on: BTreeMap<String, Module>,
}

/// The order of the layers is that of the table in `src/lib.rs`.
#[test]
fn modules_use_only_the_layers_above_them() {
    let modules = modules();
    let row = Regex::new(r"(?m)^//! \| \[`(\w+)`\]").unwrap();
    let layers: Vec<&str> = row.captures_iter(&modules[&Vec::new()]).map(|row| row.get(1).unwrap().as_str()).collect();
    let position = |name: &String| layers.iter().position(|layer| layer == name);
    for (module, code) in modules.iter().filter(|(module, _)| !module.is_empty()) {
        let own = position(&module[0]).unwrap_or_else(|| panic!("the table in src/lib.rs lacks {}", module[0]));
        let imports = imports(code, module);
        for path in imports.all.iter().chain(imports.handed_on.values()) {
            let used = path.first().and_then(position);
            assert!(used <= Some(own), "{} uses {}", module.join("::"), path.join("::"));
        }
    }
}

#[test]
fn no_file_imports_itself_by_a_detour() {
    let modules: BTreeMap<Module, Imports> =
        modules().into_iter().map(|(module, code)| (module.clone(), imports(&code, &module))).collect();
    let edges: BTreeMap<&Module, BTreeSet<&Module>> = modules
        .iter()
        .map(|(module, imports)| {
            let to = imports.all.iter().filter_map(|path| defined_in(path, &modules));
            // A module may use what those above it have for all their parts.
            let to = to.filter(|to| !module.starts_with(to));
            (module, to.collect())
        })
        .collect();
    assert!(edges.values().map(BTreeSet::len).sum::<usize>() > 500, "imports are not understood");
    let mut done = BTreeSet::new();
    for module in edges.keys() {
        if let Some(circle) = circle_from(module, &edges, &mut done, &mut Vec::new()) {
            panic!("these files import each other in a circle: {}", circle.join(" -> "));
        }
    }
}

/// The `use` lines of a text. Paths into other crates lead nowhere.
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
                imports.handed_on.insert(name.to_owned(), full);
            } else {
                imports.all.push(full);
            }
        }
    }
    imports
}

/// `a::{b, c::{d, e}}` as `a::b`, `a::c::d`, `a::c::e`.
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

/// The module that defines what a path names, after all that hand it on.
fn defined_in<'m>(path: &Module, modules: &'m BTreeMap<Module, Imports>) -> Option<&'m Module> {
    let depth = (0..=path.len()).rev().find(|depth| modules.contains_key(&path[..*depth]))?;
    let (module, imports) = modules.get_key_value(&path[..depth])?;
    match path.get(depth).map(|name| imports.handed_on.get(name)) {
        Some(Some(next)) if next != path => defined_in(next, modules),
        // The root defines nothing: such a path leads into another crate.
        _ if module.is_empty() => None,
        _ => Some(module),
    }
}

fn circle_from<'m>(
    module: &'m Module,
    edges: &BTreeMap<&'m Module, BTreeSet<&'m Module>>,
    done: &mut BTreeSet<&'m Module>,
    way: &mut Vec<&'m Module>,
) -> Option<Vec<String>> {
    if let Some(begin) = way.iter().position(|before| *before == module) {
        return Some(way[begin..].iter().chain([&module]).map(|module| module.join("::")).collect());
    }
    if done.contains(module) {
        return None;
    }
    way.push(module);
    let circle = edges[module].iter().find_map(|next| circle_from(next, edges, done, way));
    way.pop();
    done.insert(module);
    circle
}
