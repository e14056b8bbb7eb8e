//! Encryption of packets: the key file, and changing keys while the ring runs [LK-14].

use crate::ring::RingError;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;
use totem_core::config::{Config, CryptoModel};
use totem_core::control::CryptoPhase;
use totem_core::link::{Guard, Protection, Secret};
use totem_core::member::Member;
use totem_core::wire::NodeId;

/// The cipher, hash and key of a configuration.
pub fn protection(config: &Config) -> Result<Option<Guard>, RingError> {
    key(config)?.map(|key| guard(config, key)).transpose()
}

/// The key of a configuration, if it needs one.
pub(crate) fn key(config: &Config) -> Result<Option<Vec<u8>>, RingError> {
    let totem = &config.totem;
    if !totem.is_protected() {
        return Ok(None);
    }
    let key = match totem.inline_key() {
        Some(key) => key,
        None => {
            let reason = |e: &io::Error| e.to_string().split(" (os error").next().unwrap_or_default().to_owned();
            fs::read(&totem.keyfile)
                .map_err(|e| RingError::Config(format!("Could not open {}: {}", totem.keyfile, reason(&e))))?
        }
    };
    Ok(Some(key))
}

/// The cipher and hash of a configuration with this key.
pub(crate) fn guard(config: &Config, key: Vec<u8>) -> Result<Guard, RingError> {
    let totem = &config.totem;
    let guard = match totem.crypto_model {
        CryptoModel::Corosync => Protection::new(totem.crypto, key.into()).map(Guard::from),
        CryptoModel::Metronome => Secret::new(totem.cluster_name.as_deref().unwrap_or(""), &key).map(Guard::from),
    };
    guard.map_err(|e| RingError::Config(format!("{e} from {}.", totem.keyfile)))
}

/// Whether every user of the machine can read or change a file.
pub fn is_exposed(path: &Path) -> bool {
    let allows = |path: &Path, bits: u32| fs::metadata(path).is_ok_and(|it| it.permissions().mode() & bits != 0);
    fs::canonicalize(path)
        .is_ok_and(|path| allows(&path, 0o006) && path.ancestors().skip(1).all(|it| allows(it, 0o001)))
}

/// A warning for the administrator if every user of the machine can read or change the key file. Whoever has the key
/// can join the cluster.
pub fn exposure(path: &Path) -> Option<String> {
    let mode = fs::metadata(path).ok()?.permissions().mode();
    (mode & 0o006 != 0).then(|| {
        let path = path.display();
        format!(
            "all users of this machine can read {path}: protect it with chmod 400, and make a new key if others may \
            have read it"
        )
    })
}

/// A warning if all users can read the key file of an encrypted ring.
pub fn ring_exposure(config: &Config) -> Option<String> {
    let in_file = config.totem.is_protected() && config.totem.key.is_none();
    in_file.then(|| exposure(Path::new(&config.totem.keyfile))).flatten()
}

/// Checks that a member can change to these keys while it runs.
pub(crate) fn check(member: &Member, protection: Option<&Guard>) -> Result<(), RingError> {
    let own = |guard: Option<&Guard>| matches!(guard, Some(Guard::Own(_)));
    if member.status().links.is_some_and(|links| own(links.protection()) != own(protection)) {
        return Err(RingError::Config("crypto_model cannot change to or from metronome at run time".into()));
    }
    Ok(())
}

/// Applies a reloaded configuration: nodes, timers and keys. A change of keys travels in the order of
/// messages, so that every member makes it at the same point.
///
/// # Errors
/// If timers are not valid, or the encryption cannot be changed in this way while the ring runs; then everything stays
/// as it was.
pub fn apply(member: &mut Member, now: Duration, config: &Config, protection: Option<Guard>) -> Result<(), RingError> {
    // Both steps that can fail come before the keys change, so that a refused reload changes nothing.
    check(member, protection.as_ref())?;
    member.reconfigure(now, config).map_err(|error| RingError::Config(error.to_string()))?;
    let Some(present) = member.with_links(now, |links| links.protection().cloned()) else { return Ok(()) };
    let changed = protection != present;
    let key = member.with_links(now, |links| changed.then(|| links.load_protection(now, protection)));
    if let Some(key) = key.flatten() {
        member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 1, key }));
    }
    Ok(())
}

/// Takes a message of a change of keys. From phase 1 on, packets are sent with the new keys; phase 2 forgets the old
/// ones.
pub fn phase(member: &mut Member, now: Duration, by: NodeId, said: CryptoPhase) {
    let CryptoPhase { phase, key } = said;
    if phase == 1 && member.with_links(now, |links| links.announced(now, by, key)) == Some(true) {
        member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 2, key }));
    } else if phase == 2 && by == member.node() {
        member.with_links(now, |links| links.drop_old_protection());
    }
}
