//! A kill, a power loss and an I/O error at every storage call of the store.

use super::crashes::{Image, Recording, Volume};
use super::*;
use crate::api::backup::{restore, save};
use crate::{BackupError, Config};
use harness_file::faults::{Call, observe};
use std::rc::Rc;
use totem_core::member::{self, Member};
use totem_core::services::{self, Backup, Batch, Identity, Output, RawEnsemble, Request, Services, Told};
use totem_core::wire::NodeId;

const NODE: NodeId = NodeId(1);
const NAME: &str = "test";

fn settings() -> services::Config {
    let mut config = services::Config::new([NODE]);
    config.log = 150;
    config
}

/// The writes of a cluster of one member that stores some keys, and a backup after each key.
fn workload() -> (Vec<(Write, Commit)>, Vec<Backup>) {
    let (mut now, mut writes, mut backups) = (Duration::ZERO, Vec::new(), Vec::new());
    let ring = member::Config::for_nodes(&[NODE]).without_quorum();
    let member = Member::new(ring, member::Identity::new(NODE, 1), now).unwrap();
    let mut one = RawEnsemble::new(member, settings(), Identity::new(NODE, 1).with_commit(None), now).unwrap();
    for key in ["a", "b", "c", "d"] {
        one.request(now, Request::write(Batch::new().put(key, "value")));
        for _ in 0..50 {
            now = one.poll_timeout().unwrap().max(now);
            one.handle_timeout(now);
            while let Some(output) = one.poll_output() {
                if let Told::Services(Output::Persist { ticket, write }) = output {
                    writes.push((write, one.services().commit(ticket).unwrap()));
                    one.with_services(now, |services| services.handle_stored(now, ticket));
                }
            }
        }
        backups.push(one.services().backup().unwrap());
    }
    assert!(writes.iter().filter(|(write, _)| matches!(write, Write::Replace(_))).count() > 1);
    (writes, backups)
}

/// One run of a member. Its steps count from 1, and each stores its number as the ring sequence.
fn run(volume: &Volume, writes: &[(Write, Commit)], batch: usize, discards: bool, acknowledge: &dyn Fn(usize)) {
    let open = || Store::open(&volume.directory(), NAME);
    let (mut store, mut ring) = (open().or_else(|_| open()).unwrap().0, None);
    let done = |stored| {
        if let Stored::State(step) = stored {
            acknowledge(step as usize);
        }
    };
    store.write([if discards { Job::Discard } else { Job::Supersede }].into_iter(), &mut ring, &done);
    for steps in (1..).zip(writes).collect::<Vec<_>>().chunks(batch) {
        let jobs = steps.iter().map(|&(n, (write, commit))| [Job::Ring(n), Job::State(n, write.clone(), *commit)]);
        store.write(jobs.flatten(), &mut ring, &done);
    }
    store.close();
}

/// Starts on an image. Returns the services and the ring sequence.
fn start(volume: &Volume, image: &Image) -> (Services, u64) {
    volume.load(image);
    let (_, found) = Store::open(&volume.directory(), NAME).unwrap();
    let identity = Identity::new(NODE, 2).with_stored(found.state.into()).with_commit(found.commit);
    (Services::new(settings(), identity, Duration::ZERO).unwrap(), found.ring)
}

/// Starts on an image, which must need no repair. Returns the position, if it has a state, and the ring sequence.
fn restart(volume: &Volume, image: &Image) -> (Option<services::Position>, u64) {
    let (services, ring) = start(volume, image);
    let (health, stored) = (services.health(), Some(services.delivered()).filter(|at| at.number > 0));
    assert!(health.defect.is_none() && health.cluster.is_some() == stored.is_some(), "{health:?} {:?}", image.keys());
    (stored, ring)
}

/// The directory after an undisturbed run.
fn written(volume: &Volume, writes: &[(Write, Commit)]) -> Image {
    volume.load(&Image::new());
    run(volume, writes, 1, false, &|_| {});
    volume.image()
}

/// Checks every crash of `work`: first without an I/O error, then with one at each call.
fn each_crash(volume: &Rc<Volume>, start: &Image, work: impl Fn(&dyn Fn(usize)), check: impl Fn(&Image, usize)) {
    let record = |failing| {
        volume.load(start);
        let recording = Recording::of(volume, failing, &work);
        recording.crashes.iter().for_each(|(image, acknowledged)| check(image, *acknowledged));
        recording
    };
    let first = record(None);
    let after_errors: usize = (1..=first.calls).map(|call| record(Some(call)).crashes.len()).sum();
    println!("{} calls, {} crashes, {after_errors} more with an I/O error", first.calls, first.crashes.len());
}

#[test]
fn no_crash_loses_an_acknowledged_write_or_needs_a_repair() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let after: Vec<_> = (0..=writes.len()).map(|n| restart(&volume, &written(&volume, &writes[..n]))).collect();
    for batch in [1, 3] {
        let check = |image: &Image, acknowledged: usize| {
            let (position, ring) = restart(&volume, image);
            assert!(position >= after[acknowledged].0 && ring >= acknowledged as u64, "step {acknowledged}");
        };
        each_crash(&volume, &Image::new(), |acknowledge| run(&volume, &writes, batch, false, acknowledge), check);
    }
}

/// This needs the sync of the commit record. [SV-17.4]
#[test]
fn damage_to_an_acknowledged_write_is_detected_after_any_crash() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let after: Vec<_> = (0..=writes.len()).map(|n| restart(&volume, &written(&volume, &writes[..n])).0).collect();
    volume.load(&Image::new());
    let recording = Recording::of(&volume, None, |acknowledge| run(&volume, &writes, 1, false, acknowledge));
    for (mut image, step) in recording.crashes.into_iter().filter(|(_, step)| *step > 0) {
        let (inode, state) = image[std::ffi::OsStr::new(STATE)].clone();
        let (last, truncated) = state.split_last().unwrap();
        for damaged in [truncated.to_vec(), [truncated, &[!last]].concat()] {
            image.insert(STATE.into(), (inode, damaged));
            let (services, _) = start(&volume, &image);
            assert!(services.health().defect.is_some() || Some(services.delivered()) >= after[step], "step {step}");
        }
    }
}

#[test]
fn a_second_crash_during_recovery_needs_no_repair() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let last = writes.iter().rposition(|(write, _)| matches!(write, Write::Replace(_))).unwrap();
    let replace = |n: usize| Recording::of(&volume, None, |done| run(&volume, &writes[n..=n], 1, false, done)).crashes;
    written(&volume, &writes);
    for first in replace(0).keys() {
        volume.load(first);
        replace(last).keys().for_each(|second| assert!(restart(&volume, second).0.is_some()));
    }
}

#[test]
fn no_crash_of_a_resumed_file_loses_a_write_or_needs_a_repair() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let last = writes.iter().rposition(|(write, _)| matches!(write, Write::Append(bytes) if bytes.len() > 1)).unwrap();
    let (Write::Append(bytes), next) = writes[last].clone() else { unreachable!() };
    // In the second, a write has reached both files although it failed.
    let images = [last, last + 1].map(|count| written(&volume, &writes[..count]));
    let after = images.each_ref().map(|image| restart(&volume, image).0);
    let len = images[0][std::ffi::OsStr::new(STATE)].1.len() as u64;
    let resume = |len| [(Write::Resume { len, commit: writes[last - 1].1.into(), bytes: bytes.clone() }, next)];
    for mut image in images {
        image.get_mut(std::ffi::OsStr::new(STATE)).unwrap().1.extend(b"torn");
        let check = |image: &Image, step: usize| assert!(restart(&volume, image).0 >= after[step]);
        each_crash(&volume, &image, |acknowledge| run(&volume, &resume(len), 1, false, acknowledge), check);
        let (mut store, _) = Store::open(&volume.directory(), NAME).unwrap();
        assert!(store.write_state(&resume(len - 1)).is_err());
        // No file can be created.
        let full =
            |call: Call<'_>| if let Call::Create = call { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) };
        store.write_ring(8).unwrap();
        assert!(observe(full, || store.write_ring(9).and_then(|()| store.write_state(&resume(len)))).unwrap());
        drop(store);
        assert_eq!(restart(&volume, &volume.image()), (after[1], 9));
    }
}

#[test]
fn an_interrupted_overwrite_is_never_trusted_and_leaves_its_space_free() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let last = writes.iter().rposition(|(write, _)| matches!(write, Write::Replace(_))).unwrap();
    let (Write::Replace(bytes), commit) = writes[last].clone() else { unreachable!() };
    let (image, overwrite) = (written(&volume, &writes[..last]), [(Write::Overwrite(bytes), commit)]);
    let before = restart(&volume, &image).0;
    let check = |image: &Image, step| {
        let (services, _) = start(&volume, image);
        assert!(if services.health().defect.is_some() { step == 0 } else { Some(services.delivered()) >= before });
        assert!(volume.image().iter().all(|(name, (_, content))| name == STATE || content.len() <= 128));
    };
    each_crash(&volume, &image, |acknowledge| run(&volume, &overwrite, 1, false, acknowledge), check);
}

#[test]
fn no_crash_deletes_a_discarded_state_or_an_earlier_one() {
    let (volume, (writes, _)) = (Volume::new(), workload());
    let first = written(&volume, &writes[..writes.len() - 1]);
    run(&volume, &writes, 1, true, &|_| {});
    let second = volume.image();
    let check = |image: &Image, _| {
        restart(&volume, image);
        let is_kept = |old: &Image| image.values().any(|file| *file == old[std::ffi::OsStr::new(STATE)]);
        assert!(is_kept(&first) && is_kept(&second), "{:?}", image.keys());
    };
    each_crash(&volume, &second, |acknowledge| run(&volume, &writes[..1], 1, true, acknowledge), check);
}

#[test]
fn an_interrupted_restore_is_complete_or_can_be_repeated() {
    let (volume, backup) = (Volume::new(), workload().1.remove(0));
    let (at, file) = (backup.position(), volume.directory().with_file_name("backup"));
    save(backup, &file, None).unwrap();
    let config = Config::new("n1").members([("n1", "127.0.0.1")]).cluster(NAME).state_dir(volume.directory());
    let check = |image: &Image, acknowledged| {
        volume.load(image);
        let again = restore(&config, file.clone());
        std::assert_matches!((again, acknowledged), (Ok(_), 0) | (Err(BackupError::NotEmpty(_)), _));
        assert_eq!(restart(&volume, &volume.image()), (Some(at), at.ring));
    };
    let work = |acknowledge: &dyn Fn(usize)| acknowledge(restore(&config, file.clone()).is_ok().into());
    each_crash(&volume, &Image::new(), work, check);
}

#[test]
fn an_interrupted_backup_leaves_the_old_or_the_new_one() {
    let volume = Volume::new();
    let file = volume.directory().join("backup");
    let whole: Vec<Vec<u8>> = workload().1.into_iter().map(|backup| backup.flatten().collect()).collect();
    fs::create_dir(volume.directory()).and_then(|()| fs::write(&file, &whole[0])).unwrap();
    let work = |acknowledge: &dyn Fn(usize)| acknowledge(save(workload().1.remove(1), &file, None).is_ok().into());
    each_crash(&volume, &volume.image(), work, |image, acknowledged| {
        volume.load(image);
        assert!(whole[acknowledged..2].contains(&fs::read(&file).unwrap()));
        work(&|_| {});
        assert_eq!(volume.image().len(), 1, "a temporary file is left");
    });
}

#[test]
fn a_slow_backup_does_not_replace_a_newer_one_that_has_overtaken_it() {
    let (directory, [a, b, c, _]) = (tempfile::tempdir().unwrap(), workload().1.try_into().unwrap());
    let (file, oldest, newest) = (directory.path().join("backup"), Some(a.position()), Some(c.position()));
    // The last one began after the file was written, as in a new fleet whose positions are lower.
    for (backup, before, expected) in [(c, None, newest), (b, None, newest), (a, newest, oldest)] {
        save(backup, &file, before).unwrap();
        assert_eq!(Backup::position_of(&fs::read(&file).unwrap()), expected);
    }
}
