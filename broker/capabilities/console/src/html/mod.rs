//! The parts that pages are made of.

pub(crate) mod bytes;
pub(crate) mod form;
pub(crate) mod format;
pub(crate) mod layout;
pub(crate) mod losses;
pub(crate) mod paging;
pub(crate) mod placement;
pub(crate) mod table;
pub(crate) mod widgets;

/// Builds a URL. Names go in the query, because browsers normalize `..` in a path.
pub(crate) fn url(path: &str, parameters: &[(&str, &str)]) -> String {
    if parameters.is_empty() { path.to_owned() } else { format!("{path}?{}", query(parameters)) }
}

pub(crate) fn query(parameters: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(parameters).finish()
}
