//! The problems of a spec.

use std::fmt;

/// One problem of a spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// The field, as in a manifest: `spec.synchronous.replicas`.
    pub field: String,
    /// What is wrong with it.
    pub message: String,
    /// How to correct it.
    pub remedy: String,
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}; {}", self.field, self.message, self.remedy)
    }
}

/// All problems of a spec. There is at least one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldErrors(pub Vec<FieldError>);

impl fmt::Display for FieldErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, error) in self.0.iter().enumerate() {
            write!(f, "{}{error}", if i == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}

impl std::error::Error for FieldErrors {}

/// Collects problems while the spec is read, so that the user sees all of them at once.
#[derive(Default)]
pub struct Validator(pub Vec<FieldError>);

impl Validator {
    pub fn reject(&mut self, field: impl Into<String>, message: impl Into<String>, remedy: impl Into<String>) {
        self.0.push(FieldError { field: field.into(), message: message.into(), remedy: remedy.into() });
    }

    pub fn require(&mut self, good: bool, field: &str, message: &str, remedy: &str) {
        if !good {
            self.reject(field, message, remedy);
        }
    }
}
