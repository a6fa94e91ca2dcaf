//! Tools without the protos can ask for them.

use std::collections::BTreeSet;

use tokio_stream::StreamExt as _;

use crate::cluster::Cluster;

/// What grpcurl needs to call a replica and to show its errors in clear.
const SYMBOLS: [&str; 9] = [
    "ftqueue.v1.FTQueue",
    "ftqueue.v1.FTQueue.QPush",
    "ftqueue.v1.QPopResponse",
    "google.rpc.Status",
    "google.rpc.ErrorInfo",
    "google.rpc.BadRequest",
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];
const FILES: [&str; 3] = [
    "google/protobuf/descriptor.proto",
    "google/protobuf/any.proto",
    "google/protobuf/duration.proto",
];
const SERVICES: [&str; 7] = [
    "ftqueue.v1.FTQueue",
    "ftqueue.v1.FTQueueAdmin",
    "ftqueue.v1.Monitor",
    "ftqueue.v1.Queues",
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];

/// Both versions have the same messages in different packages.
macro_rules! reflection {
    ($name:ident, $version:ident) => {
        #[tokio::test]
        async fn $name() {
            use tonic_reflection::pb::$version::server_reflection_client::ServerReflectionClient;
            use tonic_reflection::pb::$version::server_reflection_request::MessageRequest;
            use tonic_reflection::pb::$version::server_reflection_response::MessageResponse;
            use tonic_reflection::pb::$version::{
                ServerReflectionRequest, ServerReflectionResponse,
            };

            let cluster = Cluster::start(1).await;
            let mut client = ServerReflectionClient::new(cluster.replicas[0].channel().await);
            let mut ask = async |message: MessageRequest| -> MessageResponse {
                let request =
                    ServerReflectionRequest { host: String::new(), message_request: Some(message) };
                let requests = tokio_stream::iter([request]);
                let mut answers =
                    client.server_reflection_info(requests).await.unwrap().into_inner();
                let answer: ServerReflectionResponse = answers.next().await.unwrap().unwrap();
                answer.message_response.unwrap()
            };

            let MessageResponse::ListServicesResponse(list) =
                ask(MessageRequest::ListServices(String::new())).await
            else {
                panic!("no list");
            };
            let listed: BTreeSet<_> =
                list.service.into_iter().map(|service| service.name).collect();
            assert_eq!(listed, SERVICES.map(str::to_owned).into());

            for symbol in SYMBOLS {
                let answer = ask(MessageRequest::FileContainingSymbol(symbol.to_owned())).await;
                let found = matches!(answer, MessageResponse::FileDescriptorResponse(_));
                assert!(found, "{symbol}: {answer:?}");
            }
            for file in FILES {
                let answer = ask(MessageRequest::FileByFilename(file.to_owned())).await;
                let found = matches!(answer, MessageResponse::FileDescriptorResponse(_));
                assert!(found, "{file}: {answer:?}");
            }

            // What is not known is told, and the stream goes on.
            let unknown = || "ftqueue.v1.Another".to_owned();
            let questions = [
                MessageRequest::FileContainingSymbol(unknown()),
                MessageRequest::FileByFilename(unknown()),
                MessageRequest::FileContainingSymbol(SYMBOLS[0].to_owned()),
            ]
            .map(|question| ServerReflectionRequest {
                host: String::new(),
                message_request: Some(question),
            });
            let requests = tokio_stream::iter(questions.clone());
            let answers = client.server_reflection_info(requests).await.unwrap().into_inner();
            let answers: Vec<_> = answers.map(Result::unwrap).collect().await;
            assert_eq!(answers.len(), questions.len(), "{answers:?}");
            for (answer, question) in answers.iter().zip(&questions) {
                assert_eq!(answer.original_request.as_ref(), Some(question));
            }
            for answer in &answers[..2] {
                let Some(MessageResponse::ErrorResponse(error)) = &answer.message_response else {
                    panic!("no error: {answer:?}");
                };
                assert_eq!(error.error_code, i32::from(tonic::Code::NotFound));
                assert!(error.error_message.contains(&unknown()), "{error:?}");
            }
            let found = &answers[2].message_response;
            assert!(matches!(found, Some(MessageResponse::FileDescriptorResponse(_))), "{found:?}");
        }
    };
}

reflection!(version_1, v1);
reflection!(version_1_alpha, v1alpha);
