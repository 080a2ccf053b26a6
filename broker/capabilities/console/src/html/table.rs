//! Tables, and the order of their rows.
//!
//! The title of a column can begin with markers: `#` for numbers, whose cells need the class `n`,
//! `^` if the table can be sorted by it, and `~` if a phone leaves it out.

use maud::{Markup, html};

use crate::context::Context;

const MARKERS: [char; 3] = ['#', '^', '~'];

#[derive(Debug, Clone, Copy)]
struct Column<'a> {
    markers: &'a str,
    title: &'a str,
}

impl<'a> Column<'a> {
    fn new(text: &'a str) -> Self {
        let title = text.trim_start_matches(MARKERS);
        Self { markers: &text[..text.len() - title.len()], title }
    }

    fn has(self, marker: char) -> bool {
        self.markers.contains(marker)
    }
}

/// A table that scrolls sideways on a small screen.
pub(crate) fn table(
    label: &str,
    columns: &[&str],
    rows: impl IntoIterator<Item = Markup>,
) -> Markup {
    let heading =
        |column: Column<'_>| html! { th.n[column.has('#')] scope="col" { (column.title) } };
    frame(label, columns, heading, rows)
}

fn frame(
    label: &str,
    columns: &[&str],
    heading: impl Fn(Column<'_>) -> Markup,
    rows: impl IntoIterator<Item = Markup>,
) -> Markup {
    let columns = || columns.iter().map(|text| Column::new(text));
    let minor = (1..).zip(columns()).filter(|(_, column)| column.has('~'));
    let classes: Vec<_> = minor.map(|(number, _)| format!("minor-{number}")).collect();
    html! {
        div.table role="region" aria-label=(label) tabindex="0" {
            table class=[(!classes.is_empty()).then(|| classes.join(" "))] {
                thead { tr { @for column in columns() { (heading(column)) } } }
                tbody { @for row in rows { tr { (row) } } }
            }
        }
    }
}

/// What a row is sorted by. Unknown numbers are the smallest.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key<'a> {
    Text(&'a str),
    Number(Option<i64>),
}

impl Key<'_> {
    pub(crate) fn number(number: impl TryInto<i64>) -> Self {
        Self::Number(number.try_into().ok())
    }

    pub(crate) fn fraction(number: Option<f64>) -> Self {
        Self::Number(number.map(|number| (number * 1e3) as i64))
    }
}

/// The order that the parameters `sort` and `order` ask for.
#[derive(Debug)]
pub(crate) struct Sorting<'a> {
    cx: &'a Context<'a>,
    columns: &'a [&'a str],
    /// The title of the column; by default that of the first one.
    pub(crate) by: &'a str,
    is_descending: bool,
}

impl<'a> Sorting<'a> {
    /// The parameters that a filter form has to keep.
    pub(crate) const PARAMETERS: [&'static str; 2] = ["sort", "order"];

    pub(crate) fn new(cx: &'a Context<'a>, columns: &'a [&'a str]) -> Self {
        let mut all = columns.iter().map(|text| Column::new(text));
        let asked = all.find(|of| of.has('^') && of.title.eq_ignore_ascii_case(cx.text("sort")));
        let column = asked.unwrap_or_else(|| Column::new(columns[0]));
        let is_descending = match cx.text("order") {
            "" => column.has('#'),
            order => order == "descending",
        };
        Self { cx, columns, by: column.title, is_descending }
    }

    /// Equal rows keep their order. `key` gets a row and the title of the column.
    pub(crate) fn sort<T>(&self, rows: &mut [T], key: impl for<'r> Fn(&'r T, &str) -> Key<'r>) {
        rows.sort_by(|one, other| {
            let order = key(one, self.by).cmp(&key(other, self.by));
            if self.is_descending { order.reverse() } else { order }
        });
    }

    /// A [`table`] whose headings are links that change the order.
    pub(crate) fn table(&self, label: &str, rows: impl IntoIterator<Item = Markup>) -> Markup {
        let word = |is_descending| if is_descending { "descending" } else { "ascending" };
        let heading = |column: Column<'_>| {
            let is_current = column.title == self.by;
            let next = word(if is_current { !self.is_descending } else { column.has('#') });
            let href = self.cx.url_with(&[("sort", column.title), ("order", next), ("from", "0")]);
            html! {
                th.n[column.has('#')] scope="col" aria-sort=[is_current.then(|| word(self.is_descending))] {
                    @if column.has('^') { a href=(href) { (column.title) } } @else { (column.title) }
                }
            }
        };
        frame(label, self.columns, heading, rows)
    }
}
