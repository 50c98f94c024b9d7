//! Which release of SQL Server an image or an instance is.

/// The year and the cumulative update in the tag of an image or in `@@VERSION`: 2022 and 24 for
/// `2022-CU24-ubuntu-22.04` and for `SQL Server 2022 (RTM-CU24)`.
pub fn release(text: &str) -> Option<(u32, Option<u32>)> {
    let tag = text.split('@').next()?.rsplit('/').next()?;
    let mut words = tag.split(|c: char| !c.is_ascii_alphanumeric());
    let year = words.find_map(|word| word.parse().ok().filter(|it| (2017..2100).contains(it)))?;
    let update = words.find_map(|word| match word.to_uppercase().as_str() {
        "GA" => Some(0),
        word => word.strip_prefix("CU")?.parse().ok(),
    });
    Some((year, update.or(tag.contains("RTM").then_some(0))))
}
