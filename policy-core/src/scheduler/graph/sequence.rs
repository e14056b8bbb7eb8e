//! Puts things that wait for each other in order, and finds those that wait in a circle.

use super::Steps;
use rustc_hash::FxHashMap;

/// The order of things that are numbered from 0.
pub(crate) struct Sequence {
    /// What each one waits for.
    pub(crate) inputs: Vec<Vec<usize>>,
    /// Those that get their turn, each after its inputs.
    pub(crate) order: Vec<usize>,
    pub(crate) deadlocks: Vec<Deadlock>,
}

/// Things that never get their turn, for one reason.
pub(crate) struct Deadlock {
    /// Each waits for the next, and the last for the first. Empty if the reason is an input that does not exist.
    pub(crate) circle: Vec<usize>,
    /// The circle, and all that waits for it.
    pub(crate) stuck: Vec<usize>,
}

impl Sequence {
    /// The steps of a graph, by their positions.
    pub(crate) fn of(graph: &impl Steps) -> Sequence {
        let count = graph.count();
        let places: FxHashMap<u32, usize> = (0..count).map(|at| (graph.step(at).0.element.id, at)).collect();
        let inputs = |at| graph.inputs(at).map(|id| places.get(&id).copied().unwrap_or(count)).collect();
        Sequence::new((0..count).map(inputs).collect())
    }

    /// A depth-first search, linear in the inputs. An input beyond the last number never ends.
    pub(crate) fn new(inputs: Vec<Vec<usize>>) -> Sequence {
        let mut marks = vec![Mark::New; inputs.len()];
        let mut sequence = Sequence { inputs, order: Vec::new(), deadlocks: Vec::new() };
        let mut path = Vec::new();
        for start in 0..marks.len() {
            if marks[start] == Mark::New {
                path.push((start, 0));
                sequence.search(&mut path, &mut marks);
            }
        }
        sequence
    }

    /// Follows a path, of things with the number of their next input, until nothing is left of it.
    fn search(&mut self, path: &mut Vec<(usize, usize)>, marks: &mut [Mark]) {
        while let Some((at, next)) = path.last_mut() {
            marks[*at] = Mark::OnPath;
            let Some(&input) = self.inputs[*at].get(*next) else {
                marks[*at] = Mark::Done;
                self.order.push(*at);
                path.pop();
                continue;
            };
            *next += 1;
            let deadlock = match marks.get(input) {
                Some(Mark::Done) => continue,
                Some(Mark::New) => {
                    path.push((input, 0));
                    continue;
                }
                Some(&Mark::Stuck(known)) => known,
                Some(Mark::OnPath) | None => {
                    let circle = path.iter().map(|&(at, _)| at).skip_while(|&at| at != input).collect();
                    self.deadlocks.push(Deadlock { circle, stuck: Vec::new() });
                    self.deadlocks.len() - 1
                }
            };
            for (at, _) in path.drain(..) {
                marks[at] = Mark::Stuck(deadlock);
                self.deadlocks[deadlock].stuck.push(at);
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Mark {
    New,
    OnPath,
    Done,
    Stuck(usize),
}
