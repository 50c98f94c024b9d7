//! Versions of SQL Server.

/// Major, minor and build of a product version: 16, 0 and 4225 for `16.0.4225.2`. `None`: the text
/// is no version.
pub fn parts(version: &str) -> Option<[u32; 3]> {
    let mut parts = version.split('.').map(|part| part.parse().ok());
    Some([parts.next()??, parts.next()??, parts.next()??])
}

/// Major part of a product version: 16 for SQL Server 2022.
pub fn major(version: &str) -> Option<u32> {
    parts(version).map(|[major, ..]| major)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_has_three_numbers_at_least() {
        assert_eq!(parts("16.0.4225.2"), Some([16, 0, 4225]));
        assert_eq!(major("17.0.1000.7"), Some(17));
        assert!(parts("14.0.900.75") < parts("14.0.3006.16"), "they are compared by number");
        assert_eq!([major(""), major("16"), major("16.0.x")], [None; 3]);
    }
}
