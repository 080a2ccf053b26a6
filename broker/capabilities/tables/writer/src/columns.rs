//! Schema evolution: finds the column for each member of a record's shape, and adds, widens or
//! renames columns where Iceberg allows it. A column is never removed, and never changes its meaning.
//!
//! Schemas are met in any order, because partitions are read side by side. So an older schema must
//! find its columns too, without undoing what a newer one did.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use iceberg::spec::{
    ListType, MapType, NestedField, NestedFieldRef, PrimitiveType, Schema, StructType, Type,
};
use serde::{Deserialize, Serialize};
use strandline_schema::rows::{Member, SHAPE_TYPES_MAX, Shape};

use crate::partitioning::FIELD_PREFIX;

/// The names of the columns that engines add to every table.
const RESERVED: [&str; 7] = [
    "_file",
    "_pos",
    "_deleted",
    "_spec_id",
    "_partition",
    "_row_id",
    "_last_updated_sequence_number",
];

const NAME_CHARS_MAX: usize = 200;

/// The member that becomes the column `kafka_type`. No field of Avro or Protobuf has this name.
const TYPE_MEMBER: &str = "kafka type";

/// No column has this id. Its source has the name of the first type of values.
const FIRST_TYPE: i32 = 0;

/// What a column of strings holds. Each has its own column, or different values would look equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Content {
    Text,
    Json,
    Time,
    Decimal,
}

/// The members of schemas that a column holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Source {
    name: String,
    /// The id of the schema that has given it this name.
    named_by: i32,
    /// Its names in older schemas.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    former: BTreeSet<String>,
    /// Its field number in each Protobuf message.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    numbers: BTreeMap<String, u32>,
    /// The name that it had first, if it was renamed.
    #[serde(skip_serializing_if = "Option::is_none")]
    original: Option<String>,
    /// The Avro records whose fields it holds.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    records: BTreeSet<String>,
    /// The full names of the type, if it holds a branch of an Avro union.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    branch: BTreeSet<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<String>,
    /// A column of level 4 has none until it is used again.
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<Content>,
    /// Whether it is part of the record's key.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_key: bool,
}

/// Where the parts of a value go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Binding {
    Scalar,
    /// Also for the entries of a map.
    List(Box<Self>),
    /// For each column, the position of the member that it holds.
    Struct(Vec<Option<(usize, Self)>>),
}

/// The columns of a table.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Columns {
    pub(crate) fields: Vec<NestedFieldRef>,
    pub(crate) sources: BTreeMap<i32, Source>,
    last_id: i32,
    /// What the table's readers should know about the changes.
    pub(crate) notes: Vec<String>,
    /// Whether the catalog would change the names of new columns to lower case.
    pub(crate) is_lower_case: bool,
}

/// The schema that is being bound.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) schema_id: i32,
    pub(crate) is_key: bool,
}

impl Binding {
    /// For a list of structs with two scalars or with a scalar and `second`.
    pub(crate) fn pairs(second: Self) -> Self {
        Self::List(Box::new(Self::Struct(vec![Some((0, Self::Scalar)), Some((1, second))])))
    }
}

impl Columns {
    pub(crate) fn new(schema: &Schema, last_id: i32, sources: BTreeMap<i32, Source>) -> Self {
        let fields = schema.as_struct().fields().to_vec();
        Self { fields, sources, last_id, notes: Vec::new(), is_lower_case: false }
    }

    /// The member for the name of a value's type, from the moment at which the table meets a second
    /// type.
    pub(crate) fn type_member(&mut self, name: &str) -> Option<Member> {
        let has_column = self.sources.values().any(|source| source.name == TYPE_MEMBER);
        let first = self.sources.entry(FIRST_TYPE);
        let first =
            &first.or_insert_with(|| Source { name: name.to_owned(), ..Source::default() }).name;
        if !has_column && first != name {
            self.notes.push(format!(
                "the values have several types, so kafka_type names them; it is null in earlier \
                 rows, which had {first}"
            ));
        }
        (has_column || first != name).then(|| Member::new(TYPE_MEMBER, Shape::Text))
    }

    /// The shape of a key that `binding` was made for, with the first names of its members.
    pub(crate) fn with_original_names(&self, mut shape: Shape, binding: &Binding) -> Shape {
        let bound = bound_fields(&self.fields, binding).next();
        if let (Shape::Struct(members), Some((key, _, inner))) = (&mut shape, bound)
            && let Type::Struct(key) = &*key.field_type
        {
            for (field, at, _) in bound_fields(key.fields(), inner) {
                let source = &self.sources[&field.id];
                members[at].name.clone_from(source.original.as_ref().unwrap_or(&source.name));
            }
        }
        shape
    }

    /// Binds the top-level members of a schema. An error is the reason to reject its records, and
    /// leaves the columns unusable.
    pub(crate) fn bind(&mut self, members: &[Member], origin: Origin) -> Result<Binding, String> {
        let (fields, binding) = self.bind_struct(self.fields.clone(), members, origin);
        self.fields = fields;
        match usize::try_from(self.last_id).is_ok_and(|ids| ids <= SHAPE_TYPES_MAX) {
            true => Ok(binding),
            false => Err(format!("the table would have more than {SHAPE_TYPES_MAX} columns")),
        }
    }

    fn bind_struct(
        &mut self,
        mut fields: Vec<NestedFieldRef>,
        members: &[Member],
        origin: Origin,
    ) -> (Vec<NestedFieldRef>, Binding) {
        let places = self.places(&fields, members, origin);
        let mut names: HashSet<String> =
            fields.iter().map(|field| field.name.to_lowercase()).collect();
        let mut bound = vec![None; fields.len()];
        // Renames come first, so that a new column can have a name that they free.
        let mut order: Vec<_> = places.into_iter().enumerate().collect();
        order.sort_by_key(|(_, place)| place.is_none());
        for (index, place) in order {
            let member = &members[index];
            let existing = place.map(|at| (*fields[at]).clone());
            let id = existing.as_ref().map_or_else(|| self.next_id(), |field| field.id);
            let source = self.sources.entry(id).or_default();
            let is_known = source.is_called(&member.name);
            let is_renamed = source.learn(member, origin, existing.is_none());
            if let Some(field) = existing.as_ref().filter(|_| !is_known && source.is_shared()) {
                self.notes.push(format!(
                    "`{}` of schema {} stays in the column {}, which other types share",
                    member.name, origin.schema_id, field.name
                ));
            }
            let name = match &existing {
                Some(field) if !is_renamed => field.name.clone(),
                _ => {
                    existing.iter().for_each(|field| _ = names.remove(&field.name.to_lowercase()));
                    self.free_name(&member.name, &mut names, origin)
                }
            };
            let (of_type, binding) = self.bind_type(
                (id, existing.map(|field| *field.field_type)),
                &member.shape,
                origin,
            );
            let (field, slot) =
                (Arc::new(NestedField::optional(id, name, of_type)), Some((index, binding)));
            match place {
                Some(at) => (fields[at], bound[at]) = (field, slot),
                None => {
                    fields.push(field);
                    bound.push(slot);
                }
            }
        }
        (fields, Binding::Struct(bound))
    }

    /// For each member, the position of the existing column that holds it.
    fn places(
        &self,
        fields: &[NestedFieldRef],
        members: &[Member],
        origin: Origin,
    ) -> Vec<Option<usize>> {
        type Rule = fn(&Source, &Member, Origin) -> bool;
        let rules: [Rule; 4] = [
            |source, member, _| source.holds(member) == Some(true),
            |source, member, origin| {
                origin.schema_id < source.named_by && source.had_name_of(member)
            },
            |source, member, _| source.name == member.name,
            |source, member, _| member.aliases.contains(&source.name) || source.had_name_of(member),
        ];
        let candidates = fields
            .iter()
            .map(|field| self.sources.get(&field.id).filter(|of| of.is_key == origin.is_key));
        let (mut free, mut places): (Vec<_>, _) = (candidates.collect(), vec![None; members.len()]);
        for rule in rules {
            for (member, place) in
                members.iter().zip(&mut places).filter(|(_, place)| place.is_none())
            {
                *place = free.iter().zip(fields).position(|(source, field)| {
                    source.is_some_and(|of| {
                        rule(of, member, origin) && of.holds(member) != Some(false)
                    }) && self.fits(field, &member.shape)
                });
                place.iter().for_each(|at| free[*at] = None);
            }
        }
        places
    }

    /// `existing` is a type that [`fits`] the shape.
    fn bind_type(
        &mut self,
        (id, existing): (i32, Option<Type>),
        shape: &Shape,
        origin: Origin,
    ) -> (Type, Binding) {
        match (shape, existing) {
            (Shape::Struct(members), existing) => {
                let fields = existing.and_then(Type::to_struct_type).map(|of| of.fields().to_vec());
                let (fields, binding) =
                    self.bind_struct(fields.unwrap_or_default(), members, origin);
                (StructType::new(fields).into(), binding)
            }
            (Shape::List(item), existing) => {
                let element = if let Some(Type::List(list)) = existing {
                    Some(list.element_field)
                } else {
                    None
                };
                let (id, of_type, binding) = self.bind_item(element, item, origin);
                let element = NestedField::list_element(id, of_type, false);
                (ListType::new(element.into()).into(), Binding::List(Box::new(binding)))
            }
            (Shape::Map(item), existing) => {
                let map = if let Some(Type::Map(map)) = existing { Some(map) } else { None };
                let key_id = map.as_ref().map_or_else(|| self.next_id(), |map| map.key_field.id);
                let (id, of_type, binding) =
                    self.bind_item(map.map(|map| map.value_field), item, origin);
                let map = MapType::optional(key_id, PrimitiveType::String.into(), id, of_type);
                (map.into(), Binding::pairs(binding))
            }
            (scalar, existing) => {
                if let content @ Some(_) = Content::of(scalar) {
                    self.sources.entry(id).or_default().content = content;
                }
                let own = primitive(scalar).expect("the other shapes were matched");
                let wide = existing
                    .as_ref()
                    .and_then(Type::as_primitive_type)
                    .and_then(|of| wider(of, &own));
                (wide.unwrap_or(own).into(), Binding::Scalar)
            }
        }
    }

    fn bind_item(
        &mut self,
        existing: Option<NestedFieldRef>,
        shape: &Shape,
        origin: Origin,
    ) -> (i32, Type, Binding) {
        let id = existing.as_ref().map_or_else(|| self.next_id(), |field| field.id);
        let (of_type, binding) =
            self.bind_type((id, existing.map(|field| (*field.field_type).clone())), shape, origin);
        (id, of_type, binding)
    }

    fn next_id(&mut self) -> i32 {
        self.last_id += 1;
        self.last_id
    }

    /// Takes a name that differs from all others by more than letter case, which SQL ignores.
    fn free_name(&mut self, wanted: &str, taken: &mut HashSet<String>, origin: Origin) -> String {
        let plain = wanted
            .chars()
            .take(NAME_CHARS_MAX)
            .map(|of| if of.is_alphanumeric() { of } else { '_' });
        let mut base: String = plain.collect();
        let lower = base.to_lowercase();
        if self.is_lower_case {
            base.clone_from(&lower);
        }
        if lower.is_empty() || lower.starts_with(FIELD_PREFIX) || RESERVED.contains(&&*lower) {
            base.insert_str(0, "field");
        }
        let mut names =
            std::iter::once(base.clone()).chain((2..).map(|number| format!("{base}_{number}")));
        let name =
            names.find(|name| taken.insert(name.to_lowercase())).expect("the numbers do not end");
        if name != base {
            self.notes.push(format!(
                "`{wanted}` of schema {} is in the new column {name}, because {base} has another type or field",
                origin.schema_id
            ));
        }
        name
    }

    /// Whether a column can hold a shape, if need be after it is widened or extended.
    fn fits(&self, column: &NestedField, shape: &Shape) -> bool {
        match (&*column.field_type, shape) {
            (Type::Struct(_), Shape::Struct(_)) => true,
            (Type::List(list), Shape::List(item)) => self.fits(&list.element_field, item),
            (Type::Map(map), Shape::Map(item)) => self.fits(&map.value_field, item),
            (Type::Primitive(PrimitiveType::String), _) => {
                match self.sources.get(&column.id).and_then(|source| source.content) {
                    None => matches!(shape, Shape::Text | Shape::Json),
                    content => content == Content::of(shape),
                }
            }
            (Type::Primitive(own), _) => {
                primitive(shape).is_some_and(|other| wider(own, &other).is_some())
            }
            _ => false,
        }
    }
}

/// The columns that hold members, each with the position and the binding of its member.
fn bound_fields<'a>(
    fields: &'a [NestedFieldRef],
    binding: &'a Binding,
) -> impl Iterator<Item = (&'a NestedFieldRef, usize, &'a Binding)> {
    let slots = if let Binding::Struct(slots) = binding { &slots[..] } else { &[] };
    fields
        .iter()
        .zip(slots)
        .filter_map(|(field, slot)| slot.as_ref().map(|(at, of)| (field, *at, of)))
}

impl Content {
    fn of(shape: &Shape) -> Option<Self> {
        Some(match shape {
            Shape::Text => Self::Text,
            Shape::Json => Self::Json,
            Shape::TimeText => Self::Time,
            Shape::DecimalText => Self::Decimal,
            _ => return None,
        })
    }
}

impl Source {
    /// Whether a member has or had this name.
    pub(crate) fn is_called(&self, name: &str) -> bool {
        self.name == name || self.former.contains(name)
    }

    /// Whether the member is the one that this column holds; `None` if only names can tell.
    fn holds(&self, member: &Member) -> Option<bool> {
        if self.unit.as_ref().zip(member.unit.as_ref()).is_some_and(|(own, other)| own != other) {
            return Some(false);
        }
        if !self.branch.is_empty() && !member.branch.is_empty() {
            return Some(member.branch.iter().any(|name| self.branch.contains(name)));
        }
        Some(*self.numbers.get(member.owner.as_ref()?)? == member.number?)
    }

    fn owners(&self) -> impl Iterator<Item = &String> {
        self.numbers.keys().chain(&self.records)
    }

    /// Whether it holds the fields of several types.
    fn is_shared(&self) -> bool {
        self.owners().nth(1).is_some()
    }

    /// A former name counts only in the type that had it.
    fn had_name_of(&self, member: &Member) -> bool {
        let is_own = |owner| self.owners().next().is_none() || self.owners().any(|of| of == owner);
        self.former.contains(&member.name) && member.owner.as_ref().is_none_or(is_own)
    }

    /// Records that the column holds `member`. Returns whether the column gets its name.
    fn learn(&mut self, member: &Member, origin: Origin, is_new: bool) -> bool {
        match (member.owner.clone(), member.number) {
            (Some(message), Some(number)) => _ = self.numbers.insert(message, number),
            (record, _) => self.records.extend(record),
        }
        self.branch.extend(member.branch.iter().cloned());
        self.unit = self.unit.take().or_else(|| member.unit.clone());
        if self.name != member.name && self.is_shared() {
            // The new name would be wrong for the values of the other types.
            self.former.insert(member.name.clone());
            return false;
        }
        let is_renamed = is_new || (self.name != member.name && origin.schema_id > self.named_by);
        if is_renamed {
            let former = std::mem::replace(&mut self.name, member.name.clone());
            if !is_new {
                self.original.get_or_insert_with(|| former.clone());
                self.former.insert(former);
            }
            self.former.extend(member.aliases.iter().cloned());
            (self.named_by, self.is_key) = (origin.schema_id, origin.is_key);
        }
        is_renamed
    }
}

/// The type for the values of both, by Iceberg's rules of promotion.
fn wider(one: &PrimitiveType, other: &PrimitiveType) -> Option<PrimitiveType> {
    use PrimitiveType::{Decimal, Double, Float, Int, Long};
    match (one, other) {
        _ if one == other => Some(one.clone()),
        (Int | Long, Int | Long) => Some(Long),
        (Float | Double, Float | Double) => Some(Double),
        (Decimal { precision: first, scale }, Decimal { precision, scale: same })
            if scale == same =>
        {
            Some(Decimal { precision: *first.max(precision), scale: *scale })
        }
        _ => None,
    }
}

fn primitive(shape: &Shape) -> Option<PrimitiveType> {
    Some(match *shape {
        Shape::Boolean => PrimitiveType::Boolean,
        Shape::Int => PrimitiveType::Int,
        Shape::Long => PrimitiveType::Long,
        Shape::Float => PrimitiveType::Float,
        Shape::Double => PrimitiveType::Double,
        Shape::Decimal { precision, scale } => PrimitiveType::Decimal { precision, scale },
        Shape::Date => PrimitiveType::Date,
        Shape::Time => PrimitiveType::Time,
        Shape::Timestamp => PrimitiveType::Timestamptz,
        Shape::LocalTimestamp => PrimitiveType::Timestamp,
        Shape::Text | Shape::Json | Shape::TimeText | Shape::DecimalText | Shape::NanosText => {
            PrimitiveType::String
        }
        Shape::Bytes => PrimitiveType::Binary,
        Shape::List(_) | Shape::Map(_) | Shape::Struct(_) => return None,
    })
}

#[cfg(test)]
#[path = "columns_test.rs"]
mod tests;
