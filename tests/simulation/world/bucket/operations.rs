//! The operations of S3 that SQL Server and Quorate use. Any other is answered with NotImplemented.

use super::state::{Fault, Object, Shared, Upload, unanswered};
use bytes::Bytes;
use futures::TryStreamExt;
use s3s::{S3, S3Request, S3Response, S3Result, dto, s3_error};
use std::{collections::BTreeMap, time::SystemTime};

type Answer<T> = S3Result<S3Response<T>>;

/// Each part of an upload but the last has at least so many bytes.
const SMALLEST_PART: usize = 5 << 20;

#[async_trait::async_trait]
impl S3 for Shared {
    async fn put_object(
        &self,
        request: S3Request<dto::PutObjectInput>,
    ) -> Answer<dto::PutObjectOutput> {
        let input = request.input;
        let bytes = read(input.body).await?;
        let tag = self.effect("put", &input.key, |state| {
            if input.if_none_match.is_some() && state.objects.contains_key(&input.key) {
                return Err(s3_error!(PreconditionFailed));
            }
            Ok(state.store(&input.key, bytes, state.now()))
        })?;
        Ok(S3Response::new(dto::PutObjectOutput { e_tag: Some(tag), ..Default::default() }))
    }

    async fn get_object(
        &self,
        request: S3Request<dto::GetObjectInput>,
    ) -> Answer<dto::GetObjectOutput> {
        let object = self.object(&request.input.key)?;
        if matches!(self.lock().fault, Some(Fault::Archived(part)) if request.input.key.contains(part))
        {
            return Err(s3_error!(InvalidObjectState));
        }
        let size = object.bytes.len() as u64;
        let asked = request.input.range.map(|range| range.check(size)).transpose()?;
        let range = asked.clone().unwrap_or(0..size);
        let bytes = object.bytes.slice(range.start as usize..range.end as usize);
        Ok(S3Response::new(dto::GetObjectOutput {
            content_length: Some(bytes.len() as i64),
            content_range: asked
                .map(|range| format!("bytes {}-{}/{size}", range.start, range.end - 1)),
            body: Some(s3s::Body::from(bytes).into()),
            last_modified: Some(modified(&object)),
            e_tag: Some(object.tag),
            ..Default::default()
        }))
    }

    async fn head_object(
        &self,
        request: S3Request<dto::HeadObjectInput>,
    ) -> Answer<dto::HeadObjectOutput> {
        let object = self.object(&request.input.key)?;
        Ok(S3Response::new(dto::HeadObjectOutput {
            content_length: Some(object.bytes.len() as i64),
            last_modified: Some(modified(&object)),
            e_tag: Some(object.tag),
            ..Default::default()
        }))
    }

    async fn delete_object(
        &self,
        request: S3Request<dto::DeleteObjectInput>,
    ) -> Answer<dto::DeleteObjectOutput> {
        if self.delete(&request.input.key)? {
            Ok(S3Response::new(Default::default()))
        } else {
            Err(s3_error!(AccessDenied))
        }
    }

    async fn delete_objects(
        &self,
        request: S3Request<dto::DeleteObjectsInput>,
    ) -> Answer<dto::DeleteObjectsOutput> {
        let (mut deleted, mut errors) = (Vec::new(), Vec::new());
        for object in request.input.delete.objects {
            if self.delete(&object.key)? {
                deleted.push(dto::DeletedObject { key: Some(object.key), ..Default::default() });
            } else {
                let (code, message) = (Some("AccessDenied".into()), Some("Access Denied".into()));
                errors.push(dto::Error { key: Some(object.key), code, message, version_id: None });
            }
        }
        Ok(S3Response::new(dto::DeleteObjectsOutput {
            deleted: Some(deleted),
            errors: Some(errors),
            ..Default::default()
        }))
    }

    async fn list_objects_v2(
        &self,
        request: S3Request<dto::ListObjectsV2Input>,
    ) -> Answer<dto::ListObjectsV2Output> {
        let (input, state) = (request.input, self.lock());
        let prefix = input.prefix.unwrap_or_default();
        let after = input.continuation_token.or(input.start_after).unwrap_or_default();
        // An entry without an object is a folder.
        let mut entries = BTreeMap::new();
        for (key, object) in &state.objects {
            let Some(rest) = key.strip_prefix(&prefix) else { continue };
            match input.delimiter.as_deref().and_then(|end| Some((rest.split_once(end)?.0, end))) {
                Some((folder, end)) => entries.insert(format!("{prefix}{folder}{end}"), None),
                None => entries.insert(key.clone(), Some(object)),
            };
        }
        let mut entries = entries.into_iter().filter(|(key, _)| *key > after);
        let most = input.max_keys.map_or(state.page, |asked| state.page.min(asked as usize));
        let page: Vec<_> = entries.by_ref().take(most).collect();
        let next = entries.next().and(page.last()).map(|(key, _)| key.clone());
        let folders = page.iter().filter(|(_, object)| object.is_none());
        Ok(S3Response::new(dto::ListObjectsV2Output {
            key_count: Some(page.len() as i32),
            is_truncated: Some(next.is_some()),
            next_continuation_token: next.filter(|_| state.fault != Some(Fault::NoToken)),
            contents: Some(
                page.iter().filter_map(|(key, object)| Some(listed(key, (*object)?))).collect(),
            ),
            common_prefixes: Some(
                folders.map(|(key, _)| dto::CommonPrefix { prefix: Some(key.clone()) }).collect(),
            ),
            ..Default::default()
        }))
    }

    async fn create_multipart_upload(
        &self,
        request: S3Request<dto::CreateMultipartUploadInput>,
    ) -> Answer<dto::CreateMultipartUploadOutput> {
        let (input, mut state) = (request.input, self.lock());
        let (id, began) = (state.new_name(), state.now());
        state
            .uploads
            .insert((input.key.clone(), id.clone()), Upload { began, parts: BTreeMap::new() });
        Ok(S3Response::new(dto::CreateMultipartUploadOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            upload_id: Some(id),
            ..Default::default()
        }))
    }

    async fn upload_part(
        &self,
        request: S3Request<dto::UploadPartInput>,
    ) -> Answer<dto::UploadPartOutput> {
        let input = request.input;
        let bytes = read(input.body).await?;
        let mut state = self.lock();
        let tag = dto::ETag::Strong(state.new_name());
        let upload = state
            .uploads
            .get_mut(&(input.key, input.upload_id))
            .ok_or_else(|| s3_error!(NoSuchUpload))?;
        upload.parts.insert(input.part_number, (tag.clone(), bytes));
        Ok(S3Response::new(dto::UploadPartOutput { e_tag: Some(tag), ..Default::default() }))
    }

    async fn complete_multipart_upload(
        &self,
        request: S3Request<dto::CompleteMultipartUploadInput>,
    ) -> Answer<dto::CompleteMultipartUploadOutput> {
        let input = request.input;
        let parts = input.multipart_upload.and_then(|upload| upload.parts).unwrap_or_default();
        let id = (input.key.clone(), input.upload_id);
        let tag = self.effect("complete", &input.key, |state| {
            let upload = state.uploads.get(&id).ok_or_else(|| s3_error!(NoSuchUpload))?;
            // At Amazon such an object is as old as the beginning of its upload.
            let (bytes, began) = (join(upload, &parts)?, upload.began);
            state.uploads.remove(&id);
            Ok(state.store(&input.key, bytes, began))
        })?;
        if self.lock().fault.take_if(|fault| *fault == Fault::LastAnswerLost).is_some() {
            return Err(unanswered());
        }
        Ok(S3Response::new(dto::CompleteMultipartUploadOutput {
            bucket: Some(input.bucket),
            key: Some(input.key),
            e_tag: Some(tag),
            ..Default::default()
        }))
    }

    async fn abort_multipart_upload(
        &self,
        request: S3Request<dto::AbortMultipartUploadInput>,
    ) -> Answer<dto::AbortMultipartUploadOutput> {
        let id = (request.input.key, request.input.upload_id);
        self.lock().uploads.remove(&id).ok_or_else(|| s3_error!(NoSuchUpload))?;
        Ok(S3Response::new(Default::default()))
    }
}

impl Shared {
    fn object(&self, key: &str) -> S3Result<Object> {
        self.lock().objects.get(key).cloned().ok_or_else(|| s3_error!(NoSuchKey))
    }

    /// Returns whether it was allowed. It is no error that the object is not there.
    fn delete(&self, key: &str) -> S3Result<bool> {
        let allowed = self.lock().fault != Some(Fault::DeletesRefused);
        if allowed {
            self.effect("delete", key, |state| Ok(state.objects.remove(key)))?;
        }
        Ok(allowed)
    }
}

async fn read(body: Option<dto::StreamingBlob>) -> S3Result<Bytes> {
    let Some(body) = body else { return Ok(Bytes::new()) };
    let pieces: Vec<Bytes> =
        body.try_collect().await.map_err(|error| s3_error!(BadDigest, "{error}"))?;
    Ok(pieces.concat().into())
}

fn join(upload: &Upload, parts: &[dto::CompletedPart]) -> S3Result<Bytes> {
    if parts.is_empty() || !parts.is_sorted_by(|a, b| a.part_number < b.part_number) {
        return Err(s3_error!(InvalidPartOrder));
    }
    let mut whole = Vec::new();
    for (index, part) in parts.iter().enumerate() {
        let found = part.part_number.and_then(|number| upload.parts.get(&number));
        let found = found.filter(|(tag, _)| Some(tag) == part.e_tag.as_ref());
        let (_, bytes) = found.ok_or_else(|| s3_error!(InvalidPart))?;
        if bytes.len() < SMALLEST_PART && index + 1 < parts.len() {
            return Err(s3_error!(EntityTooSmall));
        }
        whole.extend_from_slice(bytes);
    }
    Ok(whole.into())
}

fn modified(object: &Object) -> dto::Timestamp {
    SystemTime::from(object.modified).into()
}

fn listed(key: &str, object: &Object) -> dto::Object {
    dto::Object {
        key: Some(key.to_owned()),
        size: Some(object.bytes.len() as i64),
        last_modified: Some(modified(object)),
        e_tag: Some(object.tag.clone()),
        ..Default::default()
    }
}
