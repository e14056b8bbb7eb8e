//! Finds the Kubernetes namespace of this process.

use super::Config;
use std::fs;
use std::path::Path;

/// Kubernetes mounts this file unless the pod sets `automountServiceAccountToken: false`.
const NAMESPACE_FILE: &str = "var/run/secrets/kubernetes.io/serviceaccount/namespace";
/// A pod that can resolve the short names of its set has the search domain `NAMESPACE.svc.CLUSTER` here.
const RESOLVER_FILE: &str = "etc/resolv.conf";

impl Config {
    /// Gives a pod of a `StatefulSet` its namespace, unless the program has set one. It reads files.
    pub(crate) fn with_own_namespace(mut self) -> Config {
        if self.is_stateful_set && self.namespace.is_none() {
            self.namespace = find(Path::new("/"));
        }
        self
    }
}

fn find(root: &Path) -> Option<String> {
    let read = |file| fs::read_to_string(root.join(file)).unwrap_or_default();
    let (mounted, resolver) = (read(NAMESPACE_FILE), read(RESOLVER_FILE));
    let domains = resolver.lines().filter_map(|line| line.strip_prefix("search")).flat_map(str::split_whitespace);
    let searched = domains.filter_map(|domain| Some(domain.split_once(".svc.")?.0));
    std::iter::once(mounted.trim()).chain(searched).find(|name| super::is_name(name)).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_namespace_comes_from_its_file_or_else_from_the_search_domains() {
        let root = tempfile::tempdir().unwrap();
        let after = |file, text| {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(&path, text)).unwrap();
            find(root.path())
        };
        assert_eq!(after(RESOLVER_FILE, "search example.org\n"), None);
        let pod = "search staging.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n";
        assert_eq!(after(RESOLVER_FILE, pod).unwrap(), "staging");
        assert_eq!(after(NAMESPACE_FILE, "").unwrap(), "staging");
        assert_eq!(after(NAMESPACE_FILE, "production\n").unwrap(), "production");
    }
}
