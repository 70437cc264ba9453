//! Finds the OSV records in a zip archive, a directory or a JSON file.

use std::{
    fmt,
    fs::{self, File},
    io::{self, BufReader, Read},
    path::Path,
};

use encoding_rs_io::DecodeReaderBytes;
use serde::{
    Deserialize as _, Deserializer as _,
    de::{MapAccess, SeqAccess, Visitor, value::MapAccessDeserializer},
};
use serde_json::de::{IoRead, SliceRead};
use zip::ZipArchive;

use super::record::Record;
use crate::ScanError;

/// A file is read whole up to this size, which parses faster. A larger one streams.
const BUFFERED_BYTES: u64 = 32 << 20;

type Visit<'a> = &'a mut dyn FnMut(Record);

pub(super) fn read(path: &Path, visit: Visit) -> Result<(), ScanError> {
    if path.is_dir() {
        return directory(path, visit);
    }
    let mut file = BufReader::new(File::open(path).map_err(naming(path))?);
    if has_extension(path, "zip") {
        return archive(path, file, visit);
    }
    json(&mut file, visit).map_err(naming(path))
}

fn directory(path: &Path, visit: Visit) -> Result<(), ScanError> {
    let entries = fs::read_dir(path).map_err(naming(path))?;
    let mut paths = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()
        .map_err(naming(path))?;
    paths.sort();
    for path in paths {
        // A link to a directory could form a loop.
        let wanted = if path.is_dir() {
            !path.is_symlink()
        } else {
            has_extension(&path, "json")
        };
        if wanted && !is_hidden(&path) {
            read(&path, visit)?;
        }
    }
    Ok(())
}

fn archive(path: &Path, file: BufReader<File>, visit: Visit) -> Result<(), ScanError> {
    let mut archive = ZipArchive::new(file).map_err(naming(path))?;
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).map_err(naming(path))?;
        let name = path.join(entry.name().map_err(naming(path))?.trim_start_matches('/'));
        if entry.is_file() && has_extension(&name, "json") && !is_hidden(&name) {
            json(&mut entry, visit).map_err(naming(&name))?;
        }
    }
    Ok(())
}

fn json(file: &mut dyn Read, visit: Visit) -> io::Result<()> {
    let mut text = DecodeReaderBytes::new(file);
    let mut start = Vec::new();
    if (text.by_ref().take(BUFFERED_BYTES).read_to_end(&mut start)? as u64) < BUFFERED_BYTES {
        return records(SliceRead::new(&start), visit);
    }
    records(
        IoRead::new(BufReader::new(start.as_slice().chain(text))),
        visit,
    )
}

fn records<'de>(source: impl serde_json::de::Read<'de>, visit: Visit) -> io::Result<()> {
    let mut document = serde_json::Deserializer::new(source);
    document.deserialize_any(EachRecord(visit))?;
    Ok(document.end()?)
}

struct EachRecord<'a>(Visit<'a>);

impl<'de> Visitor<'de> for EachRecord<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("an OSV record, or an array of them")
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<(), A::Error> {
        Record::deserialize(MapAccessDeserializer::new(fields)).map(self.0)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut records: A) -> Result<(), A::Error> {
        while let Some(record) = records.next_element()? {
            (self.0)(record);
        }
        Ok(())
    }
}

fn has_extension(path: &Path, expected: &str) -> bool {
    path.extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case(expected))
}

/// Such as `.git`, and the `._` files of macOS.
fn is_hidden(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
}

fn naming<E: Into<io::Error>>(path: &Path) -> impl Fn(E) -> ScanError {
    move |cause| ScanError::Import {
        file: path.display().to_string(),
        cause: cause.into(),
    }
}
