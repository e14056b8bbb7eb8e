//! Finds the units that systemd starts by itself, from the links that enable them (systemd.unit(5)).

use super::Places;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

fn entries(dir: &Path) -> impl Iterator<Item = (String, PathBuf)> + use<> {
    fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|it| Some((it.file_name().into_string().ok()?, it.path())))
}

/// The unit that a link stands for. An instance keeps its own name, and a masked unit has none.
fn resolved(name: &str, link: &Path) -> Option<String> {
    let Ok(target) = fs::read_link(link) else { return Some(name.to_owned()) };
    let file = target.file_name()?.to_str().filter(|&file| file != "null")?;
    Some(match (file.split_once("@."), name.split_once('@')) {
        (Some((template, _)), Some((_, instance))) => format!("{template}@{instance}"),
        _ => file.to_owned(),
    })
}

impl Places {
    /// The enabled units under all their names, each with the arguments of the `systemctl disable` that ends this. A
    /// unit that another one wants counts if that one is a target, or is enabled.
    pub fn enabled_units(&self) -> BTreeMap<String, String> {
        let mut links = Vec::new();
        // What a distribution has linked is part of its boot, and cannot be disabled.
        for dir in self.unit_dirs.iter().filter(|dir| !dir.starts_with("/usr") && !dir.starts_with("/lib")) {
            let is_generated = dir.file_name().is_some_and(|name| name.to_string_lossy().starts_with("generator"));
            let option = if dir.starts_with("/run") && !is_generated { "--runtime " } else { "" };
            for (name, path) in entries(dir) {
                let Some((by, "wants" | "requires" | "upholds")) = name.rsplit_once('.') else { continue };
                let units = entries(&path).filter_map(|(name, link)| resolved(&name, &link));
                for unit in units.filter(|unit| !is_generated || unit.ends_with(".service")) {
                    // A link that a generator has made for another unit goes only with that one.
                    let remedy = (!is_generated || by.ends_with(".target")).then(|| format!("{option}{unit}"));
                    links.push((by.to_owned(), unit, remedy));
                }
            }
        }
        let mut enabled = BTreeMap::<String, String>::new();
        while let Some(at) = links.iter().position(|(by, ..)| by.ends_with(".target") || enabled.contains_key(by)) {
            let (by, unit, remedy) = links.remove(at);
            let remedy = remedy.unwrap_or_else(|| enabled[&by].clone());
            enabled.entry(unit).or_insert(remedy);
        }
        for (alias, link) in self.unit_dirs.iter().flat_map(|dir| entries(dir)) {
            if let Some(remedy) = resolved(&alias, &link).and_then(|unit| enabled.get(&unit).cloned()) {
                enabled.entry(alias).or_insert(remedy);
            }
        }
        enabled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_enabled_under_each_name_if_something_at_boot_wants_it() {
        let root = tempfile::tempdir().unwrap();
        for (link, target) in [
            ("system/multi-user.target.wants/db.service", "/lib/db.service"),
            ("system/multi-user.target.requires/web@a.service", "/lib/web@.service"),
            ("system/sql.service", "db.service"),
            ("system/idle.service.wants/part.service", "/lib/part.service"),
            ("generator/db.service.wants/db@main.service", "/lib/db@.service"),
        ] {
            let link = root.path().join(link);
            fs::create_dir_all(link.parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(target, link).unwrap();
        }
        let unit_dirs = ["system", "generator"].map(|name| root.path().join(name)).into();
        let enabled = Places { unit_dirs, ..Places::default() }.enabled_units();
        let shown: Vec<String> = enabled.iter().map(|(unit, remedy)| format!("{unit} {remedy}")).collect();
        let expected = [
            "db.service db.service",
            "db@main.service db.service",
            "sql.service db.service",
            "web@a.service web@a.service",
        ];
        assert_eq!(shown, expected);
    }
}
