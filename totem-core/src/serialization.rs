//! The parts of the feature `serde` that cannot be derived.

use bytes::Bytes;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::GroupName;

impl<'de> Deserialize<'de> for GroupName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        GroupName::new(Bytes::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// The subsystems, keys and kinds of messages that events name, separated by commas.
const STATIC_NAMES: &str = "\
    CFG,CMAP,CPG,KNET,MAIN,QUORUM,TOTEM,VOTEQ,barrier,cfg crypto,cfg killnode,cmap version,cpg downlist,\
    cpg joinlist,cpg multicast,cpg partial multicast,cpg process,datagram,executive,group,header,mcast,\
    memb_commit_token,memb_join,memb_merge_detect,orf_token,runtime.votequorum.atb_type,\
    runtime.votequorum.ev_barrier,runtime.votequorum.ev_tracking_barrier,runtime.votequorum.highest_node_id,\
    runtime.votequorum.lowest_node_id,runtime.votequorum.qdevice_can_operate,runtime.votequorum.qdevice_master_wins,\
    runtime.votequorum.this_node_id,runtime.votequorum.two_node,runtime.votequorum.wait_for_all_status,\
    service_build,token_hold_cancel,totempg_mcast,votequorum device registration,votequorum device rename,\
    votequorum nodeinfo,votequorum reconfigure";

/// Reads a `&'static str` without leaking memory. Its field spells the type `core::primitive::str`, because `serde`
/// would otherwise demand input that lives for ever.
pub(crate) fn static_name<'de, D: Deserializer<'de>>(deserializer: D) -> Result<&'static str, D::Error> {
    let name = String::deserialize(deserializer)?;
    let known = STATIC_NAMES.split(',').find(|known| *known == name);
    known.ok_or_else(|| D::Error::custom(format_args!("unknown subsystem, key or kind of message '{name}'")))
}
