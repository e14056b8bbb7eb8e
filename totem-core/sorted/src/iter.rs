//! Walking through runs, from either end.

/// The entries of `front`, of all `runs`, and of `back`.
///
/// `std::iter::Flatten` does the same, but brings folds of its own, which are compiled for every closure.
#[derive(Clone, Debug, Default)]
pub(crate) struct Walk<Runs, Run> {
    pub(crate) front: Run,
    pub(crate) runs: Runs,
    pub(crate) back: Run,
}

impl<Runs, Run> Iterator for Walk<Runs, Run>
where
    Runs: Iterator<Item: IntoIterator<IntoIter = Run>>,
    Run: Iterator,
{
    type Item = Run::Item;

    fn next(&mut self) -> Option<Run::Item> {
        loop {
            if let Some(entry) = self.front.next() {
                return Some(entry);
            }
            let Some(run) = self.runs.next() else { return self.back.next() };
            self.front = run.into_iter();
        }
    }
}

impl<Runs, Run> DoubleEndedIterator for Walk<Runs, Run>
where
    Runs: DoubleEndedIterator<Item: IntoIterator<IntoIter = Run>>,
    Run: DoubleEndedIterator,
{
    fn next_back(&mut self) -> Option<Run::Item> {
        loop {
            if let Some(entry) = self.back.next_back() {
                return Some(entry);
            }
            let Some(run) = self.runs.next_back() else { return self.front.next_back() };
            self.back = run.into_iter();
        }
    }
}

/// Defines an iterator that gives one part of each entry of a [`Walk`], and knows how many are left.
macro_rules! iterator {
    ($(#[$about:meta])* $name:ident<$($generic:tt),*>: $walk:ty, $entry:pat => $part:expr, $item:ty) => {
        $(#[$about])*
        #[derive(Debug)]
        #[must_use]
        pub struct $name<$($generic),*> {
            pub(crate) walk: $walk,
            pub(crate) left: usize,
        }

        impl<$($generic),*> Iterator for $name<$($generic),*> {
            type Item = $item;

            fn next(&mut self) -> Option<$item> {
                let $entry = self.walk.next()?;
                self.left -= 1;
                Some($part)
            }

            fn size_hint(&self) -> (usize, Option<usize>) {
                (self.left, Some(self.left))
            }

            fn last(mut self) -> Option<$item> {
                self.next_back()
            }
        }

        impl<$($generic),*> DoubleEndedIterator for $name<$($generic),*> {
            fn next_back(&mut self) -> Option<$item> {
                let $entry = self.walk.next_back()?;
                self.left -= 1;
                Some($part)
            }
        }

        impl<$($generic),*> ExactSizeIterator for $name<$($generic),*> {}
    };
}
pub(crate) use iterator;

/// Lets iterators over references be cloned, whatever they refer to.
macro_rules! cloned {
    ($($name:ident<$($generic:tt),*>),*) => {$(
        impl<$($generic),*> Clone for $name<'_, $($generic),*> {
            fn clone(&self) -> Self {
                Self { walk: self.walk.clone(), left: self.left }
            }
        }
    )*};
}
pub(crate) use cloned;

pub(crate) type Shared<'a, T> = Walk<std::slice::Iter<'a, Vec<T>>, std::slice::Iter<'a, T>>;
pub(crate) type Exclusive<'a, T> = Walk<std::slice::IterMut<'a, Vec<T>>, std::slice::IterMut<'a, T>>;
pub(crate) type Owned<T> = Walk<std::vec::IntoIter<Vec<T>>, std::vec::IntoIter<T>>;

/// A walk through all of `runs`.
pub(crate) fn walk<Runs, Run: Default>(runs: Runs) -> Walk<Runs, Run> {
    Walk { front: Run::default(), runs, back: Run::default() }
}
