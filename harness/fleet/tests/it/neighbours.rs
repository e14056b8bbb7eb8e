//! Two fleets with the same names and secret, whose pods get each other's addresses. [SV-17.7]

use harness_fleet::{Config, Fleet};
use std::collections::BTreeMap;
use std::net::{IpAddr, UdpSocket};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

/// A fleet with its own name service.
struct Site {
    /// What it stores, and its namespace if its pods know one.
    name: &'static str,
    has_namespace: bool,
    port: u16,
    volumes: Option<TempDir>,
    names: Arc<Mutex<BTreeMap<String, IpAddr>>>,
}

impl Site {
    fn pair(has_namespace: bool, has_volumes: bool) -> [Site; 2] {
        let port = UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.local_addr()).unwrap().port();
        let volumes = || has_volumes.then(|| tempfile::tempdir().unwrap());
        ["production", "staging"].map(|name| Site {
            name,
            has_namespace,
            port,
            volumes: volumes(),
            names: Arc::default(),
        })
    }

    fn resolve(&self, pod: u8, at: u8) {
        self.names.lock().unwrap().insert(format!("pod-{pod}.set"), [127, 0, 35, at].into());
    }

    async fn start(&self, pod: u8, at: u8) -> Fleet {
        self.resolve(pod, at);
        let (name, names) = (format!("pod-{pod}"), self.names.clone());
        let config = Config::new(&name).members((0..3).map(|n| (format!("pod-{n}"), format!("pod-{n}.set"))));
        let config = config.secret([7; 32]).port(self.port).suspect_after(Duration::from_secs(2));
        let config = config.resolver(move |host| Ok(Vec::from_iter(names.lock().unwrap().get(host).copied())));
        let config = if self.has_namespace { config.namespace(self.name) } else { config };
        let config = match &self.volumes {
            Some(volumes) => config.state_dir(volumes.path().join(name)),
            None => config.in_memory(),
        };
        Fleet::join(config).await.unwrap()
    }

    async fn start_all(&self, at: u8) -> [Fleet; 3] {
        let all = [self.start(0, at).await, self.start(1, at + 1).await, self.start(2, at + 2).await];
        until(async || all[0].map("map").put("site", self.name).await.is_ok()).await;
        self.assert_whole(all.each_ref()).await;
        all
    }

    async fn assert_whole<const N: usize>(&self, pods: [&Fleet; N]) {
        for pod in pods {
            until(async || pod.view().members.len() == N && pod.health().await.ready && pod.current().await.is_ok())
                .await;
            assert_eq!(pod.map("map").get("site").await.unwrap().unwrap().value, self.name);
        }
    }
}

async fn until(mut is_so: impl AsyncFnMut() -> bool) {
    let waits = async {
        while !is_so().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(60), waits).await.unwrap();
}

/// Production still sends to the address that a pod of staging gets. That pod hears it before it finds its own fleet.
async fn reuse_address([production, staging]: [Site; 2], keeps_volume: bool, has_stale_names: bool) {
    let ([p0, p1, p2], [s0, s1, s2]) = tokio::join!(production.start_all(10), staging.start_all(20));
    tokio::join!(p1.leave(), s1.leave());
    if let Some(volumes) = staging.volumes.as_ref().filter(|_| !keeps_volume) {
        std::fs::remove_dir_all(volumes.path().join("pod-1")).unwrap();
    }
    staging.names.lock().unwrap().clear();
    if has_stale_names {
        [0, 2].into_iter().for_each(|pod| staging.resolve(pod, 10 + pod));
    }
    let s1 = staging.start(1, 11).await;
    sleep(Duration::from_secs(3)).await;
    production.assert_whole([&p0, &p2]).await;
    [0, 2].into_iter().for_each(|pod| staging.resolve(pod, 20 + pod));
    staging.assert_whole([&s0, &s1, &s2]).await;
    production.assert_whole([&p0, &production.start(1, 31).await, &p2]).await;
}

#[tokio::test]
async fn a_pod_stays_in_its_fleet_at_the_old_address_of_another() {
    tokio::join!(
        reuse_address(Site::pair(false, true), false, false),
        reuse_address(Site::pair(false, true), true, false),
        reuse_address(Site::pair(false, false), false, false),
    );
}

#[tokio::test]
async fn namespaces_keep_fleets_apart_whose_stale_names_point_at_each_other() {
    reuse_address(Site::pair(true, false), false, true).await;
}
