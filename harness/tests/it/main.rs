//! Tests of the public interface. They are one program, because each further one would link the whole crate again.

mod any_text;
#[cfg(feature = "sim")]
mod cluster_starts;
#[cfg(feature = "shell")]
mod command_results;
#[cfg(feature = "shell")]
mod convert;
#[cfg(feature = "shell")]
mod crm_corpus;
#[cfg(feature = "shell")]
mod crm_effects;
#[cfg(feature = "shell")]
mod crm_shell;
#[cfg(feature = "shell")]
mod crm_tutorials;
#[cfg(feature = "shell")]
mod date_tools;
#[cfg(feature = "shell")]
mod elements;
#[cfg(feature = "sim")]
mod embedded_service;
#[cfg(all(feature = "drive", feature = "sim"))]
mod fleet_services;
mod generated_clusters;
#[cfg(feature = "sim")]
mod ignored_quorum;
mod journal_transcripts;
#[cfg(feature = "sim")]
mod late_fencing;
#[cfg(feature = "shell")]
mod local_time;
#[cfg(feature = "shell")]
mod manual_pages;
#[cfg(feature = "shell")]
mod many_members;
mod node_control;
#[cfg(feature = "drive")]
mod node_disk;
mod node_foreign;
mod node_ring;
mod nodes;
#[cfg(feature = "sim")]
mod partial_connectivity;
#[cfg(feature = "shell")]
mod playground;
#[cfg(feature = "shell")]
mod regressions;
#[cfg(feature = "shell")]
mod rehearse;
#[cfg(feature = "shell")]
mod risks;
#[cfg(feature = "sim")]
mod scenarios;
#[cfg(feature = "sim")]
mod short_pauses;
#[cfg(feature = "sim")]
mod sites;
#[cfg(feature = "drive")]
mod state_directory;
#[cfg(feature = "drive")]
mod stored_nodes;
#[cfg(feature = "shell")]
mod typed_commands;
#[cfg(feature = "shell")]
mod values;
#[cfg(feature = "sim")]
mod whole_cluster;
