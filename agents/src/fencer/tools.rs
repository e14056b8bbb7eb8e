//! Administrative queries: which devices exist, which nodes they can fence, and whether they respond.

use super::job::Goal;
use super::message::FenceResult;
use super::search::Purpose;
use super::{Fencer, Level, LevelError, LevelTarget};
use crate::standard::ExecutionStatus;
use core::time::Duration;

/// The result of an asynchronous query.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Found {
    /// To [`Fencer::find_devices`]: their ids.
    Devices(Vec<String>),
    /// To [`Fencer::ask_device`]: how its agent ended.
    Result(FenceResult),
}

impl Fencer {
    /// Looks for the devices of this node that can turn `target` off; agents may have to be asked. The answer comes out
    /// of [`Fencer::poll_found`] with this number.
    pub fn find_devices(&mut self, now: Duration, number: u64, target: &str) {
        self.search(now, target, "off", true, Purpose::Tool(number));
        self.settle(now);
    }

    /// Runs `list`, `monitor` or `status` on a device. [`Fencer::poll_found`] returns the result with this number.
    pub fn ask_device(&mut self, now: Duration, number: u64, device: &str, action: &str, timeout_s: u64) {
        if self.devices.contains_key(device) {
            let timeout_ms = timeout_s.saturating_mul(1000);
            self.enqueue(now, device, action, None, timeout_ms, None, Goal::Tool(number), "tool");
            self.settle(now);
        } else {
            let reason = format!("No device '{device}'");
            let result = FenceResult::failed(1, ExecutionStatus::NoFenceDevice, reason);
            self.found.push_back((number, Found::Result(result)));
        }
    }

    /// Returns the next query result.
    pub fn poll_found(&mut self) -> Option<(u64, Found)> {
        self.found.pop_front()
    }

    /// Adds a level that holds until this node's fencer ends, whatever the configuration says; devices of an equal one
    /// are appended [CT-9.4].
    ///
    /// # Errors
    /// An index outside 1..=9, a bad pattern, or no device.
    pub fn register_level(&mut self, level: Level) -> Result<(), LevelError> {
        level.check()?;
        self.manual_levels.push(level);
        Ok(())
    }

    /// Removes one or all of the levels that [`Fencer::register_level`] added for a target.
    pub fn remove_level(&mut self, target: &LevelTarget, index: Option<u32>) {
        self.manual_levels.retain(|level| level.target != *target || index.is_some_and(|index| index != level.index));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fencer::{Options, Output, Source};
    use crate::standard::Exit;

    const METADATA: &str = "<resource-agent name='x'><actions><action name='off'/><action name='list'/><action \
        name='monitor'/></actions></resource-agent>";

    fn answers(fencer: &mut Fencer) -> Vec<(u64, Found)> {
        let now = Duration::ZERO;
        while let Some(output) = fencer.poll_output() {
            if let Output::Run(call) = output {
                let stdout = match call.action.as_str() {
                    "metadata" => METADATA,
                    "list" => "n7,\nn8,\n",
                    _ => "",
                };
                fencer.handle_exit(
                    now,
                    call.run,
                    Exit::Exited { code: 0, stdout: stdout.to_owned(), stderr: String::new() },
                );
            }
        }
        std::iter::from_fn(|| fencer.poll_found()).collect()
    }

    #[test]
    fn devices_are_found_and_asked() {
        let now = Duration::ZERO;
        let mut fencer = Fencer::new(Options::new("n1", 1));
        fencer.register_device(
            now,
            "a",
            "fence_x",
            [("pcmk_host_list".to_owned(), "n7".to_owned())].into(),
            Source::Cib,
        );
        fencer.register_device(now, "b", "fence_x", [].into(), Source::Cib);
        fencer.find_devices(now, 1, "n7");
        fencer.find_devices(now, 2, "n8");
        fencer.find_devices(now, 3, "n9");
        fencer.ask_device(now, 4, "a", "list", 5);
        fencer.ask_device(now, 5, "nope", "monitor", 5);
        let mut found = answers(&mut fencer);
        found.sort_by_key(|(number, _)| *number);
        let Some((4, Found::Result(list))) = found.get(3) else { panic!("{found:?}") };
        assert!(list.is_ok() && list.output.contains("n8"));
        std::assert_matches!(&found[4], (5, Found::Result(result)) if result.status == ExecutionStatus::NoFenceDevice);
        let devices = |ids: &[&str]| Found::Devices(ids.iter().map(|id| (*id).to_owned()).collect());
        assert_eq!(found[..3], [(1, devices(&["a", "b"])), (2, devices(&["b"])), (3, devices(&[]))]);
    }

    #[test]
    fn manual_levels_add_to_configured_ones() {
        let mut fencer = Fencer::new(Options::new("n1", 1));
        let level =
            |index, device: &str| Level { index, target: LevelTarget::Name("n2".into()), devices: vec![device.into()] };
        fencer.register_level(level(2, "b")).unwrap();
        fencer.set_topology(vec![level(1, "a")]).unwrap();
        assert_eq!(fencer.levels_for("n2").unwrap(), [["a"], ["b"]]);
        fencer.remove_level(&LevelTarget::Name("n2".into()), Some(2));
        assert_eq!(fencer.levels_for("n2").unwrap(), [["a"]]);
        assert!(fencer.register_level(level(0, "a")).is_err());
    }
}
