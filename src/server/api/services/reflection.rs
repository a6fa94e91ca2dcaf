//! Reflection over all services, and over the types of error details, so that tools can decode them.

use std::pin::Pin;

use tokio_stream::{Stream, StreamExt as _};
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Request, Response, Status, Streaming};
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
use tonic_reflection::pb::v1::server_reflection_server::{
    ServerReflection, ServerReflectionServer,
};
use tonic_reflection::pb::v1::{ErrorResponse, ServerReflectionRequest, ServerReflectionResponse};
use tonic_reflection::server::{Builder, Error};
use tower::util::BoxCloneSyncService;

/// The path that tools use for the v1alpha version of reflection.
const VERSION_1_ALPHA: &str = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";
/// The path at which both versions are answered.
const VERSION_1: &str = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";

/// tonic-reflection, called within this process.
type Library =
    ServerReflectionClient<BoxCloneSyncService<http::Request<Body>, http::Response<Body>, !>>;

/// The reflection service. To a question that it cannot answer it responds with an error, and the stream goes on;
/// tonic-reflection alone would end the stream.
pub(in crate::server::api) struct Reflection {
    library: Library,
}

/// Makes the service, for the calls that these `descriptors` have.
///
/// # Errors
/// When the descriptors cannot be read.
pub(in crate::server::api) fn service(
    descriptors: &[&'static [u8]],
) -> Result<ServerReflectionServer<Reflection>, Error> {
    let library = (descriptors.iter().copied())
        .fold(Builder::configure(), Builder::register_encoded_file_descriptor_set)
        .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET)
        .include_reflection_service(false)
        .build_v1()?;
    let library = ServerReflectionClient::new(BoxCloneSyncService::new(library));
    Ok(ServerReflectionServer::new(Reflection { library }))
}

/// Redirects v1alpha requests to v1: their messages are the same.
pub(in crate::server::api) fn in_one_version<B>(mut request: http::Request<B>) -> http::Request<B> {
    if request.uri().path() == VERSION_1_ALPHA {
        *request.uri_mut() = http::Uri::from_static(VERSION_1);
    }
    request
}

#[tonic::async_trait]
impl ServerReflection for Reflection {
    type ServerReflectionInfoStream =
        Pin<Box<dyn Stream<Item = Result<ServerReflectionResponse, Status>> + Send>>;

    async fn server_reflection_info(
        &self,
        requests: Request<Streaming<ServerReflectionRequest>>,
    ) -> Result<Response<Self::ServerReflectionInfoStream>, Status> {
        let library = self.library.clone();
        let answers = requests.into_inner().then(move |request| {
            let library = library.clone();
            async move { answer(library, request?).await }
        });
        Ok(Response::new(Box::pin(answers)))
    }
}

async fn answer(
    library: Library,
    request: ServerReflectionRequest,
) -> Result<ServerReflectionResponse, Status> {
    match ask(library, request.clone()).await {
        Ok(Some(answer)) => Ok(answer),
        Ok(None) => Err(Status::internal("reflection gave no answer")),
        Err(status) => Ok(ServerReflectionResponse {
            valid_host: request.host.clone(),
            original_request: Some(request),
            message_response: Some(MessageResponse::ErrorResponse(ErrorResponse {
                error_code: status.code().into(),
                error_message: status.message().to_owned(),
            })),
        }),
    }
}

async fn ask(
    mut library: Library,
    request: ServerReflectionRequest,
) -> Result<Option<ServerReflectionResponse>, Status> {
    let answers = library.server_reflection_info(tokio_stream::once(request)).await?;
    answers.into_inner().message().await
}
