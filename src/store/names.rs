//! object_store fails a whole listing for one name with `//`, `..` or a control character, and takes
//! the slash from a folder marker. So names pass through it in a form that it leaves alone.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

const HIDDEN: &AsciiSet = &CONTROLS.add(b'%').add(b'/').add(b'.').add(b'&').add(b' ');

/// Marks the request for a listing, with the XML element that holds a name.
#[derive(Clone, Copy)]
pub(super) struct NameElement(pub &'static str);

impl NameElement {
    pub fn wrap_all(self, listing: &str) -> String {
        let mut parts = listing.split(self.0);
        let mut wrapped = parts.next().unwrap_or_default().to_string();
        for part in parts {
            let (name, rest) = part.split_at(part.find('<').unwrap_or_default());
            wrapped.push_str(self.0);
            wrapped.extend(utf8_percent_encode(name, HIDDEN));
            wrapped.push_str(rest);
        }
        wrapped
    }
}

pub(super) fn unwrapped(name: &str) -> String {
    let xml = percent_decode_str(name).decode_utf8_lossy();
    quick_xml::escape::unescape(&xml).as_deref().unwrap_or(&xml).into()
}
