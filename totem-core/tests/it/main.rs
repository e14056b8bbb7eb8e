//! Integration tests. They are one binary, because each further one would link the whole crate again.

#[cfg(feature = "links")]
mod connectivity;
mod groups;
#[cfg(feature = "links")]
mod knet;
#[cfg(feature = "links")]
mod knet_vectors;
#[cfg(feature = "links")]
mod members;
#[cfg(feature = "links")]
mod moving;
mod network;
#[cfg(feature = "links")]
mod node_lists;
mod old_configurations;
mod plain_list;
#[cfg(feature = "links")]
mod protected_ring;
mod quorum;
mod ring;
#[cfg(feature = "serde")]
mod serialization;
mod service_corpus;
mod services;
mod synchronized;
#[cfg(feature = "links")]
mod unlisted_nodes;
mod wire_properties;
mod wire_vectors;
