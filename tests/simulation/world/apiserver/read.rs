//! GET and LIST, and how watches see the log of changes.

use super::{
    kind::Kind,
    request::{Request, Verb},
    selector::Selector,
    status::Failure,
    store::{Change, Key, Outcome, Sort, Store},
};
use serde_json::{Value, json};
use std::sync::Arc;

impl Store {
    pub fn read(&self, request: &Request) -> Result<Outcome, Failure> {
        let kind = self.kind_of(request)?;
        let body = if request.verb == Verb::Get {
            self.get(&kind, request)?
        } else {
            self.list(&kind, request)?.into()
        };
        Ok(Outcome { code: 200, body, diff: None })
    }

    fn get(&self, kind: &Kind, request: &Request) -> Result<Arc<Value>, Failure> {
        let key = self.key(kind, request);
        let stored = self.objects.get(&key).ok_or_else(|| Failure::not_found(kind, &key.name))?;
        Ok(view(&stored.object, request.metadata_only))
    }

    fn list(&self, kind: &Kind, request: &Request) -> Result<Value, Failure> {
        let selector = selector(request)?;
        // Later pages have the revision of the first one, so that a watch from there misses
        // nothing.
        let token = Some(request.parameter("continue")).filter(|token| !token.is_empty());
        let token = token
            .map_or_else(|| format!("{}_{}_", self.revision, request.namespace), str::to_owned);
        let [revision, namespace, name] = token.splitn(3, '_').collect::<Vec<_>>()[..] else {
            panic!("{token}")
        };
        let first =
            Key { resource: kind.full_name(), namespace: namespace.into(), name: name.into() };
        let mut all =
            self.from(first, &request.namespace).filter(|object| selector.selects(object));
        let page = all.by_ref().take(request.parameter("limit").parse().unwrap_or(usize::MAX));
        let items: Vec<Value> =
            page.map(|object| Value::clone(&view(object, request.metadata_only))).collect();
        let (api_version, list) = if request.metadata_only {
            ("meta.k8s.io/v1".to_owned(), "PartialObjectMetadataList".to_owned())
        } else {
            (kind.api_version(), format!("{}List", kind.kind))
        };
        let mut metadata = json!({"resourceVersion": revision});
        if let Some(next) = all.next() {
            let text = |field: &str| next["metadata"][field].as_str().unwrap_or_default();
            metadata["continue"] =
                format!("{revision}_{}_{}", text("namespace"), text("name")).into();
        }
        Ok(json!({"apiVersion": api_version, "kind": list, "metadata": metadata, "items": items}))
    }
}

pub fn selector(request: &Request) -> Result<Selector, Failure> {
    let mut fields = request.parameter("fieldSelector").to_owned();
    if !request.name.is_empty() {
        fields = format!("metadata.name={}", request.name);
    }
    Selector::parse(request.parameter("labelSelector"), &fields)
}

/// The object, or only its metadata.
pub fn view(object: &Arc<Value>, metadata_only: bool) -> Arc<Value> {
    if metadata_only {
        json!({"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": object["metadata"]}).into()
    } else {
        object.clone()
    }
}

/// How one watch sees a change. An object can enter and leave its selection.
pub fn as_seen(change: &Change, selector: &Selector) -> Option<(&'static str, Arc<Value>)> {
    let before = change.sort != Sort::Added
        && change.before.as_ref().is_some_and(|object| selector.selects(object));
    let after = change.sort != Sort::Deleted && selector.selects(&change.object);
    match (before, after) {
        (false, true) => Some(("ADDED", change.object.clone())),
        (true, true) => Some(("MODIFIED", change.object.clone())),
        (true, false) => {
            let mut last = change.before.clone().unwrap_or_default();
            Arc::make_mut(&mut last)["metadata"]["resourceVersion"] =
                change.revision.to_string().into();
            Some(("DELETED", last))
        }
        (false, false) => None,
    }
}
