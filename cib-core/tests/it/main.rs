//! Tests of the public interface. They are one program, because each further one would link the whole crate again.

mod any_xml;
mod cluster;
mod corpus;
mod corpus_diff;
mod corpus_schema;
mod crmsh_corpus;
mod crmsh_properties;
mod crmsh_texts;
mod diff_reference;
mod members_in_maintenance;
mod merge_cibs;
mod merge_moves;
mod pacemaker_tools;
mod peer;
mod random_pairs;
mod replica;
mod replica_disk;
#[cfg(feature = "serde")]
mod serialization;
mod support;
mod tentative;
mod tickets;
mod values_under_rules;
