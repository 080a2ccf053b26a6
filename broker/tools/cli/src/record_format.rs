//! `consume --format`: formats records with kcat's format strings.

use std::io::{self, Write};

use strandline_protocol::record_batch::RecordView;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    KeyLength,
    Value,
    ValueLength,
    Headers,
}

/// A text with places for the parts of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RecordFormat(Vec<Part>);

impl RecordFormat {
    /// # Errors
    /// If a `%` or `\` sequence is unknown.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut plain = Vec::new();
        let mut characters = text.chars();
        while let Some(character) = characters.next() {
            let escaped = match character {
                '%' | '\\' => characters.next().unwrap_or(' '),
                _ => character,
            };
            let part = match (character, escaped) {
                ('%', 't') => Part::Topic,
                ('%', 'p') => Part::Partition,
                ('%', 'o') => Part::Offset,
                ('%', 'T') => Part::Timestamp,
                ('%', 'k') => Part::Key,
                ('%', 'K') => Part::KeyLength,
                ('%', 's') => Part::Value,
                ('%', 'S') => Part::ValueLength,
                ('%', 'h') => Part::Headers,
                ('%', '%') | ('\\', '\\') => Part::Text(vec![escaped as u8]),
                ('\\', 'n') => Part::Text(vec![b'\n']),
                ('\\', 'r') => Part::Text(vec![b'\r']),
                ('\\', 't') => Part::Text(vec![b'\t']),
                ('\\', '0') => Part::Text(vec![0]),
                ('%' | '\\', _) => {
                    return Err(format!("unknown format sequence `{character}{escaped}`"));
                }
                _ => Part::Text(character.to_string().into_bytes()),
            };
            match part {
                Part::Text(text) => plain.extend(text),
                part => {
                    parts.push(Part::Text(std::mem::take(&mut plain)));
                    parts.push(part);
                }
            }
        }
        parts.push(Part::Text(plain));
        Ok(Self(parts))
    }

    pub(super) fn print(
        &self,
        out: &mut impl Write,
        topic: &str,
        partition: i32,
        record: &RecordView<'_>,
    ) -> io::Result<()> {
        // kcat says -1 for the length of a key or value that is not there.
        let length =
            |bytes: Option<&[u8]>| bytes.map_or_else(|| "-1".to_owned(), |it| it.len().to_string());
        for part in &self.0 {
            match part {
                Part::Text(text) => out.write_all(text)?,
                Part::Topic => out.write_all(topic.as_bytes())?,
                Part::Partition => write!(out, "{partition}")?,
                Part::Offset => write!(out, "{}", record.offset)?,
                Part::Timestamp => write!(out, "{}", record.timestamp)?,
                Part::Key => out.write_all(record.key.unwrap_or_default())?,
                Part::KeyLength => out.write_all(length(record.key).as_bytes())?,
                Part::Value => out.write_all(record.value.unwrap_or_default())?,
                Part::ValueLength => out.write_all(length(record.value).as_bytes())?,
                Part::Headers => {
                    for (at, (name, value)) in record.headers().enumerate() {
                        out.write_all(if at > 0 { b"," } else { b"" })?;
                        out.write_all(name)?;
                        out.write_all(b"=")?;
                        out.write_all(value.unwrap_or(b"NULL"))?;
                    }
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::codec::Records;
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    #[test]
    fn every_part_of_a_record_has_a_letter() {
        let mut batch = RecordBatchBuilder::new(Codec::None).base_offset(7);
        let headers: [(&[u8], Option<&[u8]>); 2] = [(b"a", Some(b"1")), (b"b", None)];
        batch.append(5, Some("ä".as_bytes()), None, &headers).unwrap();
        let records = Records::from(batch.build().unwrap());
        let batch = records.batches().next().unwrap().unwrap();
        let records = batch.records(1 << 10).unwrap();
        let record = records.into_iter().next().unwrap().unwrap();
        let format = RecordFormat::parse(r"ü %t[%p]@%o %T %k(%K) %s(%S) %h 100%%\n").unwrap();
        let mut out = Vec::new();
        format.print(&mut out, "orders", 3, &record).unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), "ü orders[3]@7 5 ä(2) (-1) a=1,b=NULL 100%\n");
        assert_eq!(RecordFormat::parse("%z").unwrap_err(), "unknown format sequence `%z`");
        assert!(RecordFormat::parse("100%").is_err());
    }
}
