//! Text and certificates as editors and shells save them.

use encoding_rs::UTF_8;
use std::borrow::Cow;

/// The byte order mark.
pub const BOM: char = '\u{feff}';

/// Decodes UTF-8, or UTF-16 that begins with a byte order mark. `None`: some bytes cannot be read,
/// or there is a NUL character, as in UTF-16 without the mark.
pub fn unicode(bytes: &[u8]) -> Option<Cow<'_, str>> {
    let (text, _, has_errors) = UTF_8.decode(bytes);
    (!has_errors && !text.contains('\0')).then_some(text)
}

/// A file of certificates as PEM in UTF-8. It may be one certificate in DER, or several files that
/// were joined.
pub fn certificates(bytes: &[u8]) -> String {
    if x509_parser::parse_x509_certificate(bytes).is_ok() {
        let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        return pem::encode_config(&pem::Pem::new("CERTIFICATE", bytes), config);
    }
    let (text, ..) = UTF_8.decode(bytes);
    text.replace(BOM, "").replace("----------BEGIN", "-----\n-----BEGIN")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved(text: &str) -> Vec<Vec<u8>> {
        let marked = format!("{BOM}{text}");
        let little = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        vec![text.into(), marked.into_bytes(), little, big]
    }

    #[test]
    fn every_form_of_unicode_gives_the_same_text() {
        for bytes in saved("SELECT N'ä€𝄞'") {
            assert_eq!(unicode(&bytes).unwrap(), "SELECT N'ä€𝄞'");
        }
        assert_eq!(unicode(b"caf\xe9"), None);
        assert_eq!(unicode(b"S\0E\0"), None);
        assert_eq!(unicode(b"\xff\xfeS\0E"), None);
    }

    #[test]
    fn every_form_of_a_certificate_gives_the_same_pem() {
        let certificate = rcgen::generate_simple_self_signed(["a.example".into()]).unwrap().cert;
        let clean = certificate.pem();
        for bytes in saved(&clean).into_iter().chain([certificate.der().to_vec()]) {
            assert_eq!(certificates(&bytes), clean);
        }
        assert_eq!(
            certificates(format!("{}{BOM}{clean}", clean.trim()).as_bytes()),
            clean.repeat(2)
        );
    }
}
