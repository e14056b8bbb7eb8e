//! Topological order of a dependency graph that may have cycles.
//!
//! `petgraph` does not give this result: `toposort` fails at the first cycle, its strongly connected components do not
//! give the path of a cycle, and `depth_first_search` recurses, which long chains of actions rule out.

use super::Steps;
use rustc_hash::FxHashMap;

/// A topological order of vertices numbered from 0.
pub(crate) struct Sequence {
    /// The dependencies of each vertex.
    pub(crate) inputs: Vec<Vec<usize>>,
    /// The vertices that can run, each after its inputs.
    pub(crate) order: Vec<usize>,
    pub(crate) deadlocks: Vec<Deadlock>,
}

/// Vertices that are blocked by the same cycle or missing input.
pub(crate) struct Deadlock {
    /// Each waits for the next, and the last for the first. Empty if the reason is an input that does not exist.
    pub(crate) cycle: Vec<usize>,
    /// The cycle, and all that waits for it.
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

    /// Continues the search until `path` is empty. Each entry is a vertex and the index of its next input.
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
                    let cycle = path.iter().map(|&(at, _)| at).skip_while(|&at| at != input).collect();
                    self.deadlocks.push(Deadlock { cycle, stuck: Vec::new() });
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
