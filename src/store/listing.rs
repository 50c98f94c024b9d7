//! What is done to a page of a listing before object_store reads it.
//!
//! That library takes any XML for a complete page, which may be empty. And it fails a whole listing
//! for one name with `//`, `..` or a control character, and takes the slash from a folder marker. So
//! names pass through it in a form that it leaves alone.

use super::Error;
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use quick_xml::{Reader, events::Event};

const HIDDEN: &AsciiSet = &CONTROLS.add(b'%').add(b'/').add(b'.').add(b'&').add(b' ');

/// Marks the request for a listing, with the XML elements of its answer.
#[derive(Clone, Copy)]
pub(super) struct Listing {
    root: &'static str,
    names: &'static [&'static str],
}

impl Listing {
    pub const S3: Self = Self { root: "ListBucketResult", names: &["<Key>", "<Prefix>"] };
    pub const AZURE: Self = Self { root: "EnumerationResults", names: &["<Name>"] };

    /// Fails unless the page is the answer to the request. A gateway may send a page of its own with
    /// status 200, and so may S3 with an error (S3 API reference, ListObjectsV2).
    pub fn prepare(self, page: &str) -> Result<String, Error> {
        if root(page).is_none_or(|root| root != self.root) {
            return Err(Error::Unreachable("it answers with something that is no listing".into()));
        }
        let token = page.split_once("<NextContinuationToken>").map(|(_, rest)| rest);
        if page.contains("<IsTruncated>true<") && token.is_none_or(|it| it.starts_with('<')) {
            let why = "it ends a listing early, without the continuation token of ListObjectsV2";
            return Err(Error::Refused(why.into()));
        }
        Ok(self.names.iter().fold(page.into(), |page, tag| wrap_names(&page, tag)))
    }
}

fn wrap_names(page: &str, tag: &str) -> String {
    let mut parts = page.split(tag);
    let mut wrapped = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let (name, rest) = part.split_at(part.find('<').unwrap_or_default());
        wrapped.push_str(tag);
        wrapped.extend(utf8_percent_encode(name, HIDDEN));
        wrapped.push_str(rest);
    }
    wrapped
}

fn root(page: &str) -> Option<String> {
    let mut reader = Reader::from_str(page);
    loop {
        match reader.read_event().ok()? {
            Event::Start(tag) | Event::Empty(tag) => return Some(tag.local_name().as_ref().into()),
            Event::Eof => return None,
            _ => {}
        }
    }
}

pub(super) fn unwrapped(name: &str) -> String {
    let xml = percent_decode_str(name).decode_utf8_lossy();
    quick_xml::escape::unescape(&xml).as_deref().unwrap_or(&xml).into()
}
