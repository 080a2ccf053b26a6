//! Lists, which come in pages. A page ends at a key and not at a position, so that changes between
//! two requests neither repeat nor skip the other items.

use serde::{Deserialize, Serialize};

use crate::route::Endpoint;
use crate::shape::{Shape, Shaped};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// The `after` of the next page; `None` on the last one.
    pub next: Option<String>,
}

impl<T: Shaped> Shaped for Page<T> {
    const SHAPE: Shape = Shape::Page(&T::SHAPE);
}

/// The maximum number of items on a page.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Limit(pub usize);

impl Limit {
    /// The most that a request over HTTP can ask for.
    pub const MAX: Self = Self(10_000);
}

impl Default for Limit {
    fn default() -> Self {
        Self(1_000)
    }
}

impl Shaped for Limit {
    const SHAPE: Shape = Shape::Integer { min: 1, max: Self::MAX.0 as i64 };
}

/// A request for a list.
pub trait Paged: Endpoint + Clone {
    fn position(&self) -> (Option<&str>, Limit);

    #[must_use]
    fn at(self, after: Option<String>, limit: Limit) -> Self;

    /// The requested page of all `items`, in the order of their unique keys.
    fn page<T>(&self, items: impl IntoIterator<Item = T>, key: impl Fn(&T) -> String) -> Page<T> {
        let (after, Limit(limit)) = self.position();
        let mut keyed: Vec<_> = items.into_iter().map(|item| (key(&item), item)).collect();
        keyed.retain(|(key, _)| after.is_none_or(|after| key.as_str() > after));
        keyed.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let has_more = keyed.len() > limit;
        keyed.truncate(limit);
        let next = keyed.last().filter(|_| has_more).map(|(key, _)| key.clone());
        Page { items: keyed.into_iter().map(|(_, item)| item).collect(), next }
    }
}

/// As [`objects`](crate::shape::objects), for [`Paged`] requests.
macro_rules! lists {
    ($($(#[doc = $doc:literal])* struct $name:ident { $($fields:tt)* })*) => {$(
        $crate::shape::objects! {
            $(#[doc = $doc])*
            struct $name {
                $($fields)*
                /// The `next` of the previous page.
                after: Option<String>,
                /// The maximum number of items; 1,000 by default.
                limit: $crate::page::Limit = default,
            }
        }

        impl $crate::page::Paged for $name {
            fn position(&self) -> (Option<&str>, $crate::page::Limit) {
                (self.after.as_deref(), self.limit)
            }

            fn at(mut self, after: Option<String>, limit: $crate::page::Limit) -> Self {
                (self.after, self.limit) = (after, limit);
                self
            }
        }
    )*};
}

pub(crate) use lists;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ListTopics;

    #[test]
    fn a_deleted_item_does_not_shift_the_next_page() {
        let page = |after, items: &[&'static str]| {
            ListTopics { after, limit: Limit(2), ..Default::default() }
                .page(items.to_vec(), |item| (*item).to_owned())
        };
        let first = page(None, &["d", "b", "a", "c"]);
        assert_eq!(first.items, ["a", "b"]);
        let second = page(first.next, &["d", "c", "a"]);
        assert_eq!((second.items, second.next), (vec!["c", "d"], None));
    }
}
