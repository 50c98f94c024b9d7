//! What an assessment has found, as comments of YAML.

use std::collections::{BTreeMap, BTreeSet};
use textwrap::{Options, WordSplitter};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum Heading {
    #[strum(to_string = "Will not work")]
    Blocked,
    #[strum(to_string = "Not checked")]
    Unknown,
    #[strum(to_string = "Needs a person")]
    Manual,
    #[strum(to_string = "In the manifest")]
    Carried,
}

#[derive(Debug, Default)]
pub struct Findings(pub BTreeMap<Heading, Vec<String>>);

impl Findings {
    pub(super) fn add(&mut self, heading: Heading, text: impl Into<String>) {
        self.0.entry(heading).or_default().push(text.into());
    }

    /// Adds a fact about some objects, unless there are none.
    pub(super) fn about(
        &mut self,
        heading: Heading,
        fact: &str,
        names: impl IntoIterator<Item = impl ToString>,
        remedy: &str,
    ) {
        let names: BTreeSet<_> = names.into_iter().map(|it| it.to_string()).collect();
        if !names.is_empty() {
            let names = Vec::from_iter(names).join(", ");
            self.add(heading, format!("{fact}: {names}. To fix: {remedy}"));
        }
    }

    pub fn count(&self, heading: Heading) -> usize {
        self.0.get(&heading).map_or(0, Vec::len)
    }

    pub fn comments(&self, title: &str) -> String {
        let mut text = comment("# ", "# ", title);
        for (heading, all) in &self.0 {
            text += &format!("#\n# {heading}\n");
            text.extend(all.iter().map(|it| comment("# - ", "#   ", &format!("{it}."))));
        }
        text
    }
}

/// A line break in a name must not end the comment.
fn comment(first: &str, further: &str, text: &str) -> String {
    let text = text.replace(|c: char| c.is_whitespace() || c.is_control(), " ");
    let options = Options::new(100).initial_indent(first).subsequent_indent(further);
    textwrap::fill(&text, options.break_words(false).word_splitter(WordSplitter::NoHyphenation))
        + "\n"
}
