//! `ash` is back before its fencing has ended ([PP-8.9]).

use super::*;

impl Ash {
    /// It has answered birch's offer.
    fn offered() -> Ash {
        let mut ash = Ash::start(BTreeMap::new());
        ash.meet();
        ["join_offer", "<copy"].into_iter().for_each(|part| ash.receive(sample(part)));
        ash
    }

    /// Then birch's fencer has answered.
    fn joining() -> Ash {
        let mut ash = Ash::offered();
        ash.receive(sample(PONG));
        ash
    }

    /// How many messages of this task it has sent since the last call.
    fn count(&mut self, task: &str) -> usize {
        self.sent.drain(..).filter(|doc| doc.attr(doc.root(), "crm_task") == Some(task)).count()
    }

    fn confirms_join(&mut self) -> bool {
        ["join_offer", "join_ack_nack"].into_iter().for_each(|part| self.receive(sample(part)));
        self.count("join_confirm") == 1
    }

    fn learn_of_pending(&mut self, action: &str, target: &str, origin: &str) {
        let history = format!(
            r#"<stonith_command t="stonith-ng" subt="broadcast" st_op="st_fence_history" st_callopt="1048592">
            <st_calldata><list><st_history st_differential="true"><st_execute st_remote_op="e3339f02"
            st_target="{target}" st_device_action="{action}" st_origin="{origin}" st_clientname="stonith_admin.1"
            st_date="0" st_state="1"/></st_history></list></st_calldata></stonith_command>"#
        );
        self.receive((Group::Fencers, &history));
    }

    fn learn_of_own_fencing(&mut self) {
        let (group, text) = sample("st_notify_fence");
        self.receive((group, &text.replace("ash", "birch").replace("cedar", "ash")));
    }
}

#[test]
fn an_unanswered_join_is_retried_with_backoff() {
    let mut ash = Ash::joining();
    ash.sent.clear();
    for seconds in [5, 10, 20, 40, 80, 160, 160] {
        ash.wait(seconds - 1);
        assert_eq!(ash.count("join_announce"), 0);
        ash.wait(1);
        assert_eq!(ash.count("join_announce"), 1);
        ash.receive(sample("join_offer"));
    }
    assert!(ash.confirms_join());
    ash.wait(200);
    assert_eq!(ash.count("join_announce"), 0);
}

#[test]
fn the_join_waits_for_the_history() {
    let mut ash = Ash::offered();
    let options = ash.sent.iter().filter_map(|doc| doc.attr(doc.root(), "st_callopt"));
    assert!(options.collect::<Vec<_>>().ends_with(&["1048592", "0"]), "the ping follows the request");
    assert!(!ash.confirms_join());
    ash.receive(sample(PONG));
    assert!(ash.confirms_join());
}

#[test]
fn a_silent_fencer_defers_the_join_only_for_the_default_timeout() {
    let mut ash = Ash::offered();
    ash.wait(58);
    assert!(!ash.confirms_join());
    ash.wait(1);
    assert!(ash.confirms_join());
}

#[test]
fn a_ping_gets_a_reply() {
    let mut ash = Ash::joined();
    ash.receive(sample("<query st_target"));
    assert_eq!(ash.has_sent("/st-reply[@st_op='st_fence_history']/@st_rc").as_deref(), Some("0"));
}

#[test]
fn the_first_join_after_the_result_has_the_attribute_writer_elected() {
    let mut ash = Ash::joined();
    ash.learn_of_own_fencing();
    ash.sent.clear();
    ash.receive(sample("join_ack_nack"));
    assert_eq!(ash.count("vote"), 0, "the coordinator may not have deleted the attributes yet");
    for votes in [1, 0] {
        ["join_offer", "join_ack_nack"].into_iter().for_each(|part| ash.receive(sample(part)));
        assert_eq!(ash.count("vote"), votes);
    }
}

#[test]
fn the_join_waits_for_the_result() {
    let mut ash = Ash::joining();
    ash.learn_of_pending("reboot", "ash", "birch");
    assert!(!ash.confirms_join());
    ash.learn_of_own_fencing();
    ash.receive(sample("join_ack_nack"));
    assert_eq!(ash.count("join_confirm"), 0, "the coordinator sent this before it had the result");
    ash.wait(1);
    assert_eq!(ash.count("join_announce"), 1);
    assert!(ash.confirms_join() && ash.exit.is_none());
}

#[test]
fn the_join_does_not_wait_for_other_or_stale_operations() {
    for (action, target, origin, seconds) in [
        ("on", "ash", "birch", 0),
        ("off", "cedar", "birch", 0),
        ("off", "ash", "cedar", 0),
        ("off", "ash", "birch", 60),
    ] {
        let mut ash = Ash::joining();
        ash.learn_of_pending(action, target, origin);
        ash.wait(seconds);
        assert!(ash.confirms_join(), "{action} of {target} from {origin}");
    }
}

#[test]
fn a_node_that_has_joined_before_the_result_joins_again() {
    let mut ash = Ash::joined();
    ash.sent.clear();
    ash.learn_of_own_fencing();
    ash.wait(1);
    assert_eq!(ash.count("join_announce"), 1);
    assert!(ash.confirms_join() && ash.exit.is_none());
}

#[test]
fn only_the_first_request_follows_an_announcement() {
    let mut ash = Ash::joining();
    ash.receive(sample("join_offer"));
    let tasks = ash.sent.iter().filter_map(|doc| doc.attr(doc.root(), "crm_task")?.strip_prefix("join_"));
    assert_eq!(tasks.collect::<Vec<_>>(), ["announce", "request", "request"]);
}
