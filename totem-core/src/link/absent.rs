//! Replaces this module if the feature `links` is off. Messages are then sent as plain datagrams.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use super::anomaly::Unusable;
use super::{Anomaly, Contacts, Output, VmEvent};
use crate::config::Config;
use crate::wire::NodeId;

/// Redundant links are not part of this build: enable the feature `links`. There is no value of this type.
#[derive(Clone, Copy, Debug)]
pub enum Knet {}

impl Knet {
    pub(crate) fn examine(
        &mut self,
        _now: Duration,
        _socket: u8,
        _from: SocketAddr,
        _datagram: &Bytes,
    ) -> Option<Anomaly> {
        match *self {}
    }

    pub(crate) fn unusable(&self) -> Vec<Unusable> {
        match *self {}
    }

    pub(crate) fn poll_contacts(&mut self) -> Option<Contacts> {
        match *self {}
    }

    pub(crate) fn query_hint(&mut self, _now: Duration, _id: NodeId, _link: u8, _at: SocketAddr) {
        match *self {}
    }

    pub(crate) fn hands_over(&self) -> bool {
        match *self {}
    }

    pub(crate) fn remotes(&self, _host: NodeId) -> Vec<SocketAddr> {
        match *self {}
    }

    pub(crate) fn is_reachable(&self, _host: NodeId) -> bool {
        match *self {}
    }

    pub(crate) fn handle_timeout(&mut self, _now: Duration) {
        match *self {}
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        match *self {}
    }

    pub(crate) fn poll_output(&mut self) -> Option<Output> {
        match *self {}
    }

    pub(crate) fn send(&mut self, _now: Duration, _to: Option<NodeId>, _message: &Bytes) {
        match *self {}
    }

    pub(crate) fn handle_refused(&mut self, _now: Duration, _link: u8, _remote: SocketAddr) {
        match *self {}
    }

    pub(crate) fn watch(&mut self, _closely: bool) {
        match *self {}
    }

    pub(crate) fn handle_token(&mut self, _now: Duration) {
        match *self {}
    }

    pub(crate) fn take_vm_event(&mut self) -> Option<VmEvent> {
        match *self {}
    }

    pub(crate) fn silent(&mut self) -> Option<NodeId> {
        match *self {}
    }

    pub(crate) fn send_redundantly(&mut self, _now: Duration, _to: NodeId, _message: &Bytes, _is_silent: bool) {
        match *self {}
    }

    pub(crate) fn use_all_links_until(&mut self, _end: Duration) {
        match *self {}
    }

    pub(crate) fn is_waiting_since(&self, _time: Duration) -> bool {
        match *self {}
    }

    pub(crate) fn may_be_isolated(&self) -> bool {
        match *self {}
    }

    pub(crate) fn answers(&self, _id: NodeId) -> bool {
        match *self {}
    }

    pub(crate) fn handle_hang_up(&mut self, _now: Duration, _host: NodeId) {
        match *self {}
    }

    pub(crate) fn ended(&mut self) -> Option<NodeId> {
        match *self {}
    }

    pub(crate) fn reconfigure(&mut self, _now: Duration, _config: &Config) {
        match *self {}
    }
}
