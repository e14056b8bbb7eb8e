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
//! requests that only a whole node can answer).

// What only other crates of this workspace need is public, but hidden, and its comments may name private items.
#![allow(rustdoc::private_intra_doc_links)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

cfg_if::cfg_if! {
    if #[cfg(not(any(target_os = "linux", target_os = "android", all(target_os = "macos", not(feature = "node")))))] {
        compile_error!(
            "real nodes need Linux: the program `metronome`, the feature `drive` of `harness`, and `placement`. \
             The crate `harness-fleet` needs Linux or macOS. See \"Platforms\" in Metronome's README."
        );
    } else {
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod calendar;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod certificates;
        #[cfg(feature = "node")]
        pub mod cluster;
        #[cfg(feature = "node")]
        pub mod control;
        #[cfg(feature = "node")]
        mod counters;
        #[cfg(feature = "node")]
        pub mod desk;
        #[cfg(feature = "node")]
        pub mod device;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod guard;
        mod interfaces;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod invitation;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod ipc;
        #[doc(hidden)]
        pub mod keys;
        mod liveness;
        #[doc(hidden)]
        pub mod locked;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod names;
        #[cfg(feature = "node")]
        pub mod node;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod notify;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod pacemaker;
        #[cfg(feature = "node")]
        mod ports;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod priority;
        #[doc(hidden)]
        pub mod queues;
        #[cfg(feature = "node")]
        pub mod remote;
        pub mod ring;
        mod ring_store;
        pub mod ring_udp;
        mod sealed;
        mod sys;
        #[doc(hidden)]
        pub mod threads;
        #[cfg(feature = "node")]
        mod traced;
        pub mod transport;
        #[doc(hidden)]
        pub mod turn;
        #[cfg(feature = "node")]
        #[doc(hidden)]
        pub mod users;
        #[cfg(feature = "node")]
        pub mod watchdog;

        #[cfg(feature = "node")]
        pub use node::Embedded;
    }
}
