//! A value whose destructor is compiled once.

use std::fmt::{self, Debug};
use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};

/// A private field with many parts, which is used as the value in it.
///
/// An optimising build copies the code that drops a value into every unit of every crate that may drop it, with that of
/// all its parts. For a state machine that is hundreds of functions. With this around it, all of them call one
/// function.
///
/// ```
/// let counted = std::rc::Rc::new(());
/// let mut many = sorted_runs::Outlined::new(vec![counted.clone()]);
/// many.push(counted.clone());
/// assert_eq!(format!("{many:?}"), "[(), ()]");
/// drop(many);
/// assert_eq!(std::rc::Rc::strong_count(&counted), 1);
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Outlined<T>(ManuallyDrop<Option<T>>);

const PRESENT: &str = "only the destructor takes the value";

impl<T> Outlined<T> {
    /// Holds `value` in place, without an allocation.
    pub const fn new(value: T) -> Self {
        Self(ManuallyDrop::new(Some(value)))
    }
}

impl<T> Drop for Outlined<T> {
    #[inline(never)]
    fn drop(&mut self) {
        *self.0 = None;
    }
}

impl<T> Deref for Outlined<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect(PRESENT)
    }
}

impl<T> DerefMut for Outlined<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.as_mut().expect(PRESENT)
    }
}

impl<T: Default> Default for Outlined<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T: Debug> Debug for Outlined<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}
