//! Runs nodes on real sockets, files, processes and clocks. A whole node inside your program is an `Embedded`:
//!
//! ```no_run
//! # #[cfg(feature = "node")]
//! # async fn example(shutdown: impl Future<Output = ()> + Send + 'static) -> Result<(), Box<dyn std::error::Error>> {
//! use harness_drive::Embedded;
//! use harness_node::NodeConfig;
//!
//! let conf = std::fs::read_to_string("/etc/corosync/corosync.conf")?;
//! let config = NodeConfig::new("n1", &["10.0.0.1".parse()?], &conf, std::time::UNIX_EPOCH.elapsed()?)?;
//! Embedded::open(config, "/var/lib/shop/cluster")?.log(|line| println!("{line}")).run(shutdown).await?;
//! # Ok(()) }
//! ```
//!
//! [`ring`] runs only a ring member, which can also join real Corosync daemons; [`node`] runs a whole cluster node;
//! [`remote`] runs a host that is no member and runs agents for the cluster. The first two use the same network sockets
//! ([`transport`]), and answer the same tools over the same kind of control socket ([`control`], and [`cluster`] for
//! requests that only a whole node can answer). The front page of `harness` compares the ways to embed a node.

// What only other crates of this workspace need is public, but hidden, and its comments may name private items.
#![allow(rustdoc::private_intra_doc_links)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

cfg_select! {
    not(any(target_os = "linux", target_os = "android", all(target_os = "macos", not(feature = "node")))) => {
        compile_error!(
            "real nodes need Linux: the program `metronome`, the feature `drive` of `harness`, and `placement`. \
             The crate `harness-fleet` needs Linux or macOS. See \"Platforms\" in Metronome's README."
        );
    }
    _ => {
        mod member;
        mod net;
        mod os;
        mod sys;

        pub use member::ring;
        pub use net::{transport, udp as ring_udp};
        #[doc(hidden)]
        pub use {
            member::{event_loop, keys, queues},
            os::{locked, threads},
        };
    }
}

cfg_select! {
    all(feature = "node", any(target_os = "linux", target_os = "android")) => {
        #[doc(hidden)]
        pub mod certificates;
        pub mod cluster;
        pub mod control;
        pub mod device;
        #[doc(hidden)]
        pub mod ipc;
        pub mod node;
        #[doc(hidden)]
        pub mod pacemaker;
        mod release;
        pub mod remote;
        #[doc(hidden)]
        pub mod supervisor;

        pub use member::control_handler;
        pub use node::Embedded;
        pub use os::watchdog;
        pub use release::Outdated;
        #[doc(hidden)]
        pub use {
            net::invitation,
            os::{calendar, names, notify, priority, users},
        };
    }
    _ => {}
}
