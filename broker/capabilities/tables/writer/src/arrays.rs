//! Collects rows into Arrow's arrays. Appending cannot fail, so a record is in a batch as a whole or
//! not at all.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

use anyhow::Result;
use arrow_array::{RecordBatch, make_array};
use arrow_buffer::{BooleanBufferBuilder, Buffer, MutableBuffer, NullBufferBuilder};
use arrow_data::ArrayData;
use arrow_schema::{DataType, SchemaRef};
use iceberg::arrow::schema_to_arrow_schema;
use iceberg::spec::Schema;
use strandline_schema::rows::{self, Datum};

use crate::columns::Binding;
use crate::layout::{COMMON_COLUMNS, HEADERS, KEY, OFFSET, PARTITION, ROW_STATE, TIMESTAMP};

/// The size at which a batch is handed on.
const BATCH_ROWS: usize = 4_096;
const BATCH_BYTES: usize = 4 << 20;

/// The memory of a value or a null besides its text, at most.
const VALUE_BYTES: usize = 8;

/// The values and nulls that the lists and maps of one row may have in all their columns.
pub(crate) const CELLS_MAX: usize = 1 << 22;

static HEADERS_BINDING: LazyLock<Binding> = LazyLock::new(|| Binding::pairs(Binding::Scalar));

/// What the common columns hold.
#[derive(Debug)]
pub(crate) struct Envelope<'a> {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp_ms: i64,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) headers: Datum<'a>,
    /// For a table that has this column.
    pub(crate) row_state: Option<&'a [u8]>,
}

#[derive(Debug)]
pub(crate) struct Rows {
    schema: SchemaRef,
    columns: Vec<Column>,
    bytes: usize,
}

#[derive(Debug)]
struct Column {
    data_type: DataType,
    nulls: NullBufferBuilder,
    /// Numbers, or the bytes of all texts.
    values: MutableBuffer,
    booleans: BooleanBufferBuilder,
    /// Where each text or list ends.
    ends: Vec<usize>,
    /// The members of a struct, or the items of a list or a map.
    children: Vec<Self>,
    /// The columns that get a value or a null whenever this one does.
    width: usize,
    has_lists: bool,
}

pub(crate) fn bytes(bytes: Option<&[u8]>) -> Datum<'_> {
    bytes.map_or(Datum::Null, |bytes| Datum::Bytes(Cow::Borrowed(bytes)))
}

pub(crate) fn headers<'a>(
    headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
) -> Datum<'a> {
    let header =
        |(key, value)| Datum::Struct(vec![Datum::Text(String::from_utf8_lossy(key)), bytes(value)]);
    Datum::List(headers.map(header).collect())
}

impl Rows {
    pub(crate) fn new(schema: &Schema) -> Result<Self> {
        let schema = Arc::new(schema_to_arrow_schema(schema)?);
        let columns = schema.fields().iter().map(|field| Column::new(field.data_type())).collect();
        Ok(Self { schema, columns, bytes: 0 })
    }

    pub(crate) fn len(&self) -> usize {
        self.columns[PARTITION].nulls.len()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.len() >= BATCH_ROWS || self.bytes >= BATCH_BYTES
    }

    /// Appends a row whose other columns are scalars.
    pub(crate) fn append_scalars(&mut self, envelope: &Envelope<'_>, scalars: &[Datum<'_>]) {
        let first = self.append_envelope(envelope);
        for (column, scalar) in self.columns[first..].iter_mut().zip(scalars) {
            self.bytes += column.append(scalar, &Binding::Scalar);
        }
    }

    /// Appends a row whose other columns come from the decoded value and key, each a struct.
    pub(crate) fn append_decoded(
        &mut self,
        envelope: &Envelope<'_>,
        parts: [Option<(&Binding, &Datum<'_>)>; 2],
    ) {
        let first = self.append_envelope(envelope);
        for (at, column) in self.columns.iter_mut().enumerate().skip(first) {
            let found =
                parts.iter().flatten().find_map(|(binding, datum)| member(datum, binding, at));
            let (datum, binding) = found.unwrap_or((&Datum::Null, &Binding::Scalar));
            self.bytes += column.append(datum, binding);
        }
    }

    /// Whether a decoded key or value is within [`CELLS_MAX`]. Each item of a list fills all columns of
    /// the list's struct, even if it is null, or its schema has only one of them.
    pub(crate) fn can_hold(&self, binding: &Binding, datum: &Datum<'_>) -> bool {
        cells_in_members(&self.columns, datum, binding) <= CELLS_MAX
    }

    /// Returns the number of columns that it has filled.
    fn append_envelope(&mut self, envelope: &Envelope<'_>) -> usize {
        let micros =
            Some(envelope.timestamp_ms).filter(|ms| *ms >= 0).and_then(|ms| ms.checked_mul(1_000));
        let scalars = [
            (PARTITION, Datum::Int(envelope.partition)),
            (OFFSET, Datum::Long(envelope.offset)),
            (TIMESTAMP, rows::timestamp(micros).unwrap_or_default()),
            (KEY, bytes(envelope.key)),
        ];
        for (at, scalar) in &scalars {
            self.bytes += self.columns[*at].append(scalar, &Binding::Scalar);
        }
        self.bytes += self.columns[HEADERS].append(&envelope.headers, &HEADERS_BINDING);
        let state @ Some(_) = envelope.row_state else { return COMMON_COLUMNS };
        self.bytes += self.columns[ROW_STATE].append(&bytes(state), &Binding::Scalar);
        ROW_STATE + 1
    }

    /// Takes the rows; `None` if there are none.
    pub(crate) fn finish(&mut self) -> Result<Option<RecordBatch>> {
        if self.len() == 0 {
            return Ok(None);
        }
        self.bytes = 0;
        let arrays = self.columns.iter_mut().map(|column| column.finish().map(make_array));
        Ok(Some(RecordBatch::try_new(Arc::clone(&self.schema), arrays.collect::<Result<_>>()?)?))
    }
}

/// The member of a struct that the column at `at` holds.
#[inline]
fn member<'a, 'b>(
    datum: &'a Datum<'b>,
    binding: &'a Binding,
    at: usize,
) -> Option<(&'a Datum<'b>, &'a Binding)> {
    let (Datum::Struct(members), Binding::Struct(bound)) = (datum, binding) else { return None };
    bound.get(at)?.as_ref().map(|(index, binding)| (&members[*index], binding))
}

/// The cells that the items of all lists within a struct would take.
fn cells_in_members(columns: &[Column], datum: &Datum<'_>, binding: &Binding) -> usize {
    let with_lists = columns.iter().enumerate().filter(|(_, column)| column.has_lists);
    let cells = |(at, column): (usize, &Column)| {
        member(datum, binding, at).map_or(0, |(datum, binding)| column.cells(datum, binding))
    };
    with_lists.map(cells).sum()
}

impl Column {
    fn new(data_type: &DataType) -> Self {
        let children: Vec<Self> = match data_type {
            DataType::Struct(fields) => {
                fields.iter().map(|field| Self::new(field.data_type())).collect()
            }
            DataType::List(item) | DataType::Map(item, _) => vec![Self::new(item.data_type())],
            _ => Vec::new(),
        };
        let (width, has_lists) = match data_type {
            DataType::Struct(_) => (
                children.iter().map(|child| child.width).sum(),
                children.iter().any(|child| child.has_lists),
            ),
            _ => (1, !children.is_empty()),
        };
        Self {
            width,
            has_lists,
            data_type: data_type.clone(),
            nulls: NullBufferBuilder::new(0),
            values: MutableBuffer::new(0),
            booleans: BooleanBufferBuilder::new(0),
            ends: Vec::new(),
            children,
        }
    }

    /// The cells that the items of all lists within a value would take.
    fn cells(&self, datum: &Datum<'_>, binding: &Binding) -> usize {
        let (Datum::List(items), Binding::List(binding), [child]) =
            (datum, binding, &self.children[..])
        else {
            return cells_in_members(&self.children, datum, binding);
        };
        let nested = if child.has_lists { &items[..] } else { &[] };
        items.len() * child.width
            + nested.iter().map(|item| child.cells(item, binding)).sum::<usize>()
    }

    /// Returns an estimate of the memory that it has taken.
    ///
    /// # Panics
    /// If the datum is not of the shape that the binding was made for.
    fn append(&mut self, datum: &Datum<'_>, binding: &Binding) -> usize {
        self.nulls.append(!matches!(datum, Datum::Null));
        match (&self.data_type, datum) {
            (DataType::Struct(_), _) => {
                let append = |(at, child): (usize, &mut Self)| {
                    let (datum, binding) =
                        member(datum, binding, at).unwrap_or((&Datum::Null, binding));
                    child.append(datum, binding)
                };
                return self.children.iter_mut().enumerate().map(append).sum();
            }
            (DataType::List(_) | DataType::Map(..), _) => {
                let (child, mut bytes) = (&mut self.children[0], VALUE_BYTES);
                if let (Datum::List(items), Binding::List(binding)) = (datum, binding) {
                    bytes += items.iter().map(|item| child.append(item, binding)).sum::<usize>();
                }
                self.ends.push(child.nulls.len());
                return bytes;
            }
            (DataType::Utf8, Datum::Text(text)) => return self.append_bytes(text.as_bytes()),
            (DataType::LargeBinary, Datum::Bytes(bytes)) => return self.append_bytes(bytes),
            (DataType::Utf8 | DataType::LargeBinary, Datum::Null) => return self.append_bytes(&[]),
            (DataType::Boolean, _) => self.booleans.append(*datum == Datum::Boolean(true)),
            (fixed, Datum::Null) => self.values.extend_zeros(fixed.primitive_width().unwrap_or(0)),
            (DataType::Int64, Datum::Int(number)) => self.values.push(i64::from(*number)),
            (DataType::Int32 | DataType::Date32, Datum::Int(number)) => self.values.push(*number),
            (
                DataType::Int64 | DataType::Time64(_) | DataType::Timestamp(..),
                Datum::Long(number),
            ) => {
                self.values.push(*number);
            }
            (DataType::Float32, Datum::Float(number)) => self.values.push(*number),
            (DataType::Float64, Datum::Float(number)) => self.values.push(f64::from(*number)),
            (DataType::Float64, Datum::Double(number)) => self.values.push(*number),
            (DataType::Decimal128(..), Datum::Decimal(number)) => self.values.push(*number),
            (other, _) => panic!("a column of the type {other} is bound to another shape"),
        }
        VALUE_BYTES
    }

    #[inline]
    fn append_bytes(&mut self, bytes: &[u8]) -> usize {
        self.values.extend_from_slice(bytes);
        self.ends.push(self.values.len());
        VALUE_BYTES + bytes.len()
    }

    fn finish(&mut self) -> Result<ArrayData> {
        let data = ArrayData::builder(self.data_type.clone())
            .len(self.nulls.len())
            .nulls(self.nulls.finish());
        // The copy is of the exact size, and the buffer is large enough for the next batch.
        let values = Buffer::from_slice_ref(self.values.as_slice());
        self.values.clear();
        let ends = std::iter::once(0).chain(self.ends.drain(..));
        let buffers = match self.data_type {
            DataType::Struct(_) => Vec::new(),
            DataType::Boolean => vec![self.booleans.finish().into_inner()],
            DataType::LargeBinary => {
                vec![Buffer::from_vec(ends.map(|end| end as i64).collect()), values]
            }
            DataType::Utf8 | DataType::List(_) | DataType::Map(..) => {
                let ends = Buffer::from_vec(ends.map(i32::try_from).collect::<Result<_, _>>()?);
                if self.children.is_empty() { vec![ends, values] } else { vec![ends] }
            }
            _ => vec![values],
        };
        let children = self.children.iter_mut().map(Self::finish).collect::<Result<_>>()?;
        Ok(data.buffers(buffers).child_data(children).build()?)
    }
}

#[cfg(test)]
mod tests {
    use arrow_schema::Field;

    use super::*;

    #[test]
    fn a_null_item_counts_with_all_columns_of_its_struct() {
        let list_of = |item| DataType::new_list(item, true);
        let fields = (0..1_024).map(|at| Field::new(format!("f{at}"), DataType::Int64, true));
        let column = Column::new(&list_of(list_of(DataType::Struct(fields.collect()))));
        let rows = Rows {
            schema: Arc::new(arrow_schema::Schema::empty()),
            columns: vec![column],
            bytes: 0,
        };
        let list = |item| Binding::List(Box::new(item));
        let binding = Binding::Struct(vec![Some((0, list(list(Binding::Struct(Vec::new())))))]);
        let row = |nulls| {
            let inner = Datum::List(vec![Datum::Null; nulls]);
            Datum::Struct(vec![Datum::List(vec![inner; 2])])
        };
        assert!(rows.can_hold(&binding, &row(2_047)));
        assert!(!rows.can_hold(&binding, &row(2_048)));
    }
}
