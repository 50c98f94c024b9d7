//! Writes stripes to backup devices and reads them (SQL Server docs, "Media sets, media families,
//! and backup sets").

use super::{
    blob::Blob,
    file::{Header, Label, MediaSet, checksum},
    https::OsError,
    s3::{Moved, Object},
};
use crate::{
    errors::{Message, SqlResult},
    store::disk::Disk,
};
use bytes::Bytes;
use std::{io, ops::Range};

/// Size of a part of an object, unless MAXTRANSFERSIZE says otherwise.
pub const PART: usize = 10 << 20;
/// So much of a file is read to find a label.
const BEGINNING: usize = 256 << 10;

pub enum Place {
    /// NUL
    Nowhere,
    File(Disk, String),
    Url(Box<Object>),
    Blob(Box<Blob>),
}

pub struct Device {
    /// As the statement names it.
    pub name: String,
    pub place: Place,
}

/// A device that is open for a backup.
pub struct Writer {
    pub device: Device,
    /// Number of the new set in the file, from 1 on.
    pub position: usize,
    /// The media set that the file stays a part of.
    pub media: Option<MediaSet>,
    /// What stays in the file.
    before: Bytes,
    upload: String,
}

/// A device that is open for a restore.
pub struct Reader {
    pub device: Device,
    /// The stripes in the file, each with the offset of its content.
    pub stripes: Vec<(Label, usize)>,
    /// The size of the file, and its beginning.
    size: usize,
    known: Bytes,
}

pub fn cannot_open(name: &str, error: OsError) -> Message {
    Message::new(
        3201,
        16,
        format!("Cannot open backup device '{name}'. Operating system error {error}."),
    )
}

fn of_disk(error: &io::Error) -> OsError {
    match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => OsError::DENIED,
        io::ErrorKind::StorageFull => OsError::FULL,
        _ => OsError::DEVICE,
    }
}

impl Device {
    /// The size of the file and its first bytes. `None`: it does not exist.
    async fn beginning(&self) -> Result<Option<(usize, Bytes)>, OsError> {
        Ok(match &self.place {
            Place::Nowhere => None,
            Place::File(disk, file) => disk
                .read_part(file, 0..BEGINNING)
                .map_err(|error| of_disk(&error))?
                .map(|(size, bytes)| (size, bytes.into())),
            Place::Blob(blob) => match blob.size().await? {
                None => None,
                Some(0) => Some((0, Bytes::new())),
                Some(size) => {
                    blob.open().await?;
                    Some((size, blob.read(0..size.min(BEGINNING)).await?))
                }
            },
            Place::Url(object) => match object.size().await? {
                None => None,
                Some(0) => Some((0, Bytes::new())),
                Some(size) => Some((size, object.read(0..size.min(BEGINNING)).await?)),
            },
        })
    }

    /// Reads a range of bytes. `known` is the beginning of the file.
    async fn part(&self, known: &Bytes, range: Range<usize>) -> SqlResult<Bytes> {
        let part = match &self.place {
            _ if range.end <= known.len() => Ok(known.slice(range)),
            Place::Nowhere => Ok(Bytes::new()),
            Place::File(disk, file) => disk
                .read_part(file, range)
                .map(|part| part.unwrap_or_default().1.into())
                .map_err(|error| of_disk(&error)),
            Place::Blob(blob) => blob.read(range).await,
            Place::Url(object) => object.read(range).await,
        };
        part.map_err(|error| self.cannot_read(error))
    }

    fn cannot_read(&self, error: OsError) -> Message {
        Message::new(3203, 16, format!("Read on \"{}\" failed: {error}", self.name))
    }

    async fn stripes(&self, known: &Bytes, size: usize) -> SqlResult<Vec<(Label, usize)>> {
        let (mut stripes, mut at) = (Vec::new(), 0);
        while at < size {
            let part = self.part(known, at..size.min(at + BEGINNING)).await?;
            let Some((label, length)) = Label::read(&part) else {
                let text = format!(
                    "The media family on device '{}' is incorrectly formed. SQL Server cannot \
                     process this media family.",
                    self.name
                );
                return Err(Message::new(3241, 16, text));
            };
            let content = at + length;
            at = content + label.length;
            stripes.push((label, content));
        }
        Ok(stripes)
    }

    pub async fn reader(self) -> SqlResult<Reader> {
        let found = self.beginning().await.and_then(|found| found.ok_or(OsError::NOT_FOUND));
        let (size, known) = found.map_err(|error| cannot_open(&self.name, error))?;
        if size == 0 {
            return Err(Message::new(
                3254,
                16,
                format!("The volume on device '{}' is empty.", self.name),
            ));
        }
        Ok(Reader { stripes: self.stripes(&known, size).await?, device: self, size, known })
    }

    pub fn cannot_write(&self, error: OsError) -> Message {
        Message::new(3202, 16, format!("Write on \"{}\" failed: {error}", self.name))
    }

    /// Opens one of `count` devices. A file grows by the new set unless INIT or FORMAT is said. An
    /// object cannot grow, and only FORMAT replaces it.
    pub async fn writer(self, count: usize, init: bool, format: bool) -> SqlResult<Writer> {
        let name = &self.name;
        let failed = |error| cannot_open(name, error);
        let mut media = None;
        let (mut position, mut before, mut upload) = (1, Bytes::new(), String::new());
        let may_write = |size: Result<Option<usize>, OsError>| {
            let text = format!(
                "The file {name} exists on the remote endpoint, and WITH FORMAT was not specified. \
                 Backup cannot proceed."
            );
            if size.map_err(failed)?.is_none() || format {
                Ok(())
            } else {
                Err(Message::new(3296, 16, text))
            }
        };
        if let Place::Url(object) = &self.place {
            may_write(object.size().await)?;
            upload = object.begin().await.map_err(failed)?;
        } else if let Place::Blob(blob) = &self.place {
            may_write(blob.size().await)?;
            upload = blob.begin().await.map_err(failed)?;
        } else if !format && let Some((size, known)) = self.beginning().await.map_err(failed)? {
            let stripes = self.stripes(&known, size).await?;
            if let Some((label, _)) = stripes.first().filter(|(label, _)| label.stripes != count) {
                return Err(other_count(name, label.stripes, count));
            }
            media = stripes.first().map(|(label, _)| label.media.clone());
            if !init {
                position = stripes.len() + 1;
                before = self.part(&known, 0..size).await?;
            }
        }
        Ok(Writer { device: self, position, media, before, upload })
    }
}

/// The error for a statement that names more or fewer devices than the media set has.
pub fn other_count(name: &str, has: usize, named: usize) -> Message {
    if named < has {
        let text = format!(
            "The media set has {has} media families but only {named} are provided. All members \
             must be provided."
        );
        return Message::new(3132, 16, text);
    }
    let text = format!(
        "The media loaded on \"{name}\" is formatted to support {has} media families, but {named} \
         media families are expected according to the backup device specification."
    );
    Message::new(3231, 16, text)
}

impl Writer {
    pub async fn write(
        &self,
        label: &Label,
        content: Bytes,
        part: usize,
        moved: Moved<'_>,
    ) -> SqlResult<()> {
        let failed = |error| self.device.cannot_write(error);
        let label = label.write().map_err(|_| failed(OsError::DEVICE))?;
        match &self.device.place {
            Place::Nowhere => Ok(()),
            Place::File(disk, file) => disk
                .write_parts(file, &[&self.before, &label, &content])
                .map_err(|error| failed(of_disk(&error))),
            Place::Blob(blob) => {
                blob.upload(&self.upload, [label, content], part, moved).await.map_err(failed)
            }
            Place::Url(object) => {
                object.upload(&self.upload, [label, content], part, moved).await.map_err(failed)
            }
        }
    }
}

impl Reader {
    /// The stripe of the set with this number, from 1 on.
    pub fn stripe(&self, set: usize) -> SqlResult<&(Label, usize)> {
        self.stripes.get(set.wrapping_sub(1)).ok_or_else(|| self.lacks(set))
    }

    pub fn lacks(&self, set: usize) -> Message {
        let name = &self.device.name;
        let text = format!(
            "The file ID {set} on device '{name}' is incorrectly formed and can not be read."
        );
        Message::new(3287, 16, text)
    }

    /// The header of a set. `None`: the file ends within the set. For a compressed one the worse
    /// case is assumed, in which only the restore notices that.
    pub fn header(&self, set: usize) -> SqlResult<Option<&Header>> {
        let (label, start) = self.stripe(set)?;
        let is_whole = start + label.length <= self.size;
        Ok((is_whole || label.header.order.compressed).then_some(&label.header))
    }

    /// Appends the content of a stripe to `out`. Returns whether its checksum is right.
    pub async fn read(&self, set: usize, out: &mut Vec<u8>, moved: Moved<'_>) -> SqlResult<bool> {
        let (label, start) = self.stripe(set)?;
        let (before, end) = (out.len(), start + label.length);
        for from in (*start..end).step_by(PART) {
            let range = from..end.min(from + PART);
            let part = self.device.part(&self.known, range.clone()).await?;
            if part.len() < range.len() {
                return Err(self.device.cannot_read(OsError::END_OF_FILE));
            }
            out.extend_from_slice(&part);
            moved(part.len());
        }
        Ok(checksum(out.get(before..).unwrap_or_default()).await == label.sum)
    }
}
