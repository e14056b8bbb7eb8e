//! Integration tests. They are one binary, because each further one would link the whole crate again.
//!
//! The fault tests of the bare ring are in `harness/sim/tests/it/ring`.

#[cfg(feature = "links")]
mod connectivity;
mod ensemble;
mod groups;
mod join_backoff;
#[cfg(feature = "links")]
mod knet;
#[cfg(feature = "links")]
mod knet_vectors;
#[cfg(feature = "links")]
mod members;
#[cfg(feature = "links")]
mod moving;
#[cfg(feature = "links")]
mod node_lists;
mod old_configurations;
mod plain_list;
#[cfg(feature = "links")]
mod protected_ring;
mod quorum;
#[cfg(feature = "serde")]
mod serialization;
mod service_corpus;
mod services;
mod synchronized;
#[cfg(feature = "links")]
mod unlisted_nodes;
mod wire_properties;
mod wire_vectors;
