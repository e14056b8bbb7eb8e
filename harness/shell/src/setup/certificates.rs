//! `metronome certificates`: the certificates of an arbiter and its clusters, for those who do not use
//! `metronome setup`.

use super::machines::is_name;
use clap::Parser;
use harness_drive::certificates::authority::{Authority, USUAL_DAYS, save};
use harness_drive::certificates::{AUTHORITY, NODE, OF_ARBITER, OF_NODE, in_file};
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Create or renew the certificates of an arbiter, and of the clusters that use it.
///
/// Run it on the arbiter's machine. The first run makes the authority that signs them, unless corosync-qnetd-certutil
/// has made one. A running arbiter loads its new certificate automatically. `metronome setup --add --arbiter` does all
/// this for you.
#[derive(Parser)]
#[command(name = "metronome certificates")]
pub struct Arguments {
    /// The clusters, as in totem.cluster_name. The files for their nodes go to clusters/CLUSTER in the directory.
    #[arg(value_name = "CLUSTER")]
    clusters: Vec<String>,
    /// How long the certificates are valid.
    #[arg(long, default_value_t = USUAL_DAYS, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// The arbiter's directory.
    #[arg(long, value_name = "DIR", default_value = OF_ARBITER)]
    folder: PathBuf,
}

/// `certificates`: make certificates for an arbiter.
pub fn certificates(args: &[String]) -> ExitCode {
    harness_tool::options::run("certificates", args, make)
}

fn make(Arguments { clusters, days, folder }: &Arguments) -> io::Result<()> {
    if let Some(name) = clusters.iter().find(|name| !is_name(name)) {
        return Err(io::Error::other(format!("a cluster's name has letters, digits, '.', '_' and '-', not '{name}'")));
    }
    let authority = Authority::open(folder)?;
    match authority.renew_arbiter(*days)? {
        Some(path) => show(&path),
        None => println!("The arbiter keeps its certificate from corosync-qnetd-certutil."),
    }
    for cluster in clusters {
        let folder = folder.join("clusters").join(cluster);
        save(&folder.join(AUTHORITY), &authority.certificate()?, 0o644)?;
        save(&folder.join(NODE), authority.for_cluster(cluster, *days)?.as_bytes(), 0o400)?;
        show(&folder.join(NODE));
        println!("Copy both files of {} to {OF_NODE} on all nodes of {cluster}.", folder.display());
    }
    Ok(())
}

fn show(path: &Path) {
    in_file(path)
        .iter()
        .for_each(|certificate| println!("{} is valid until {}.", path.display(), certificate.last_day()));
}
