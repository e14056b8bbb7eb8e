//! Changes of the members by a rolling restart with a new `Config`.

use super::*;
use std::collections::BTreeMap;

/// Goes from each list to the next, which keeps a majority of it. Removed members stop before or after the restarts.
async fn resize(lists: &[&[u16]], stops_first: bool) {
    let (root, ports) = (tempfile::tempdir().unwrap(), [port(), port()]);
    let member = |n: &u16| (format!("n{n}"), format!("127.0.0.1:{}", ports[usize::from(n / 3)] + 1 + n % 3));
    let mut running: BTreeMap<u16, Fleet> = BTreeMap::new();
    for list in lists {
        let join = async |n: u16| {
            let config = Config::new(format!("n{n}")).members(list.iter().map(member)).suspect_after(LONG);
            Fleet::join(config.state_dir(root.path().join(n.to_string()))).await.unwrap()
        };
        let (kept, mut removed): (Vec<_>, Vec<_>) =
            std::mem::take(&mut running).into_iter().partition(|(n, _)| list.contains(n));
        if stops_first {
            storage::leave(removed.drain(..).map(|(_, fleet)| fleet)).await;
        }
        for &n in list.iter().filter(|n| kept.iter().all(|(other, _)| other != *n)) {
            running.insert(n, join(n).await);
        }
        for (n, fleet) in kept {
            fleet.leave().await;
            running.insert(n, join(n).await);
            until(&format!("n{n} is ready with {list:?} of {lists:?}"), async || running[&n].health().await.ready)
                .await;
        }
        storage::leave(removed.into_iter().map(|(_, fleet)| fleet)).await;
        together(&running.values().collect::<Vec<_>>()).await;
        until("the others have no vote", async || running.values().all(|fleet| fleet.view().missing.is_empty())).await;
    }
    running.pop_first().unwrap().1.leave().await;
    let rest: Vec<_> = running.values().collect();
    together(&rest).await;
    put(rest[0], "a bare majority writes").await;
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn two_members_that_are_removed_together_lose_their_votes() {
    let lists: [&[u16]; 2] = [&[0, 1, 2, 3, 4], &[0, 1, 2]];
    tokio::join!(resize(&lists, true), resize(&lists, false));
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_fleet_grows_and_moves_to_other_members() {
    tokio::join!(
        resize(&[&[0], &[0, 1, 2], &[0, 1, 2, 3, 4], &[2, 3, 4]], true),
        resize(&[&[0, 1, 2], &[1, 2, 3], &[2, 3, 4]], false)
    );
}
