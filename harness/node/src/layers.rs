//! Checks the layering of this crate, by reading its sources. Tests and comments do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The modules of the types that `Services` holds and routes between.
const COMPONENTS: &str = "connections detection fencing link machines membership outgoing ownership peers planning \
    problems promotion records request shutdown storage upgrade watchdog";

/// The code of each file, by its path below `src`.
fn sources() -> BTreeMap<String, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let (mut open, mut sources) = (vec![root.clone()], BTreeMap::new());
    while let Some(path) = open.pop() {
        let name = path.strip_prefix(&root).unwrap().to_str().unwrap().replace('\\', "/");
        if name.contains("tests") || ["layers.rs", "wire/golden.rs"].contains(&&*name) {
            continue;
        } else if path.is_dir() {
            open.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if name.ends_with(".rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|line| *line != "mod tests {");
            sources
                .insert(name, lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n"));
        }
    }
    sources
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

/// The first name of a path, or of each path in a list in braces.
fn heads(path: &str) -> Vec<&str> {
    let Some(list) = path.strip_prefix('{') else { return words(path).take(1).collect() };
    let mut depth = 1;
    let ends_item = |c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 1
    };
    list.split(';').next().unwrap().split(ends_item).filter_map(|item| words(item).next()).collect()
}

/// The top-level modules that each one uses. A name that `lib.rs` exports counts for the module that it comes from.
fn imports() -> BTreeMap<String, BTreeSet<String>> {
    let mut sources = sources();
    let root = sources.remove("lib.rs").unwrap();
    let module_of = |path: &str| words(path).next().unwrap().to_owned();
    let mut imports: BTreeMap<_, BTreeSet<_>> = sources.keys().map(|path| (module_of(path), [].into())).collect();
    let modules: Vec<String> = imports.keys().cloned().collect();
    let exports: Vec<&str> = root.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next()).collect();
    let origin = |name: &str| {
        let export = || exports.iter().find(|export| words(export).any(|word| word == name));
        modules.iter().find(|module| *module == name).cloned().or_else(|| export().map(|export| module_of(export)))
    };
    for (path, code) in &sources {
        // So many `super` lead to the root, too.
        let up = "super::".repeat(path.trim_end_matches("/mod.rs").split('/').count());
        let names = code.split("crate::").skip(1).chain(code.split(&up).skip(1)).flat_map(heads);
        let used = names.map(|name| origin(name).unwrap_or_else(|| panic!("{path}: where is {name} from?")));
        imports.get_mut(&module_of(path)).unwrap().extend(used.filter(|module| *module != module_of(path)));
    }
    imports
}

#[test]
fn services_are_implemented_only_in_their_directory() {
    for (path, code) in sources().into_iter().filter(|(path, _)| !path.starts_with("services/")) {
        assert!(!code.lines().any(|line| line.starts_with("impl") && words(line).any(|it| it == "Services")), "{path}");
    }
}

#[test]
fn only_the_nodes_use_the_services() {
    let users: Vec<String> = imports().into_iter().filter(|it| it.1.contains("services")).map(|it| it.0).collect();
    assert_eq!(users, ["embedded", "node"]);
}

#[test]
fn wire_and_ring_use_no_component() {
    let imports = imports();
    for component in words(COMPONENTS) {
        assert!(imports["services"].contains(component), "{component} is no component");
        assert!(!imports["wire"].contains(component) && !imports["ring"].contains(component), "{component}");
    }
}

#[test]
fn the_modules_form_no_cycle() {
    let mut rest = imports();
    while let Some(lowest) = rest.iter().find(|(_, used)| used.is_empty()).map(|(module, _)| module.clone()) {
        rest.remove(&lowest);
        rest.values_mut().for_each(|used| _ = used.remove(&lowest));
    }
    assert!(rest.is_empty(), "these are in a cycle, or use one: {rest:?}");
}
