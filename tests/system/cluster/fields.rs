//! Every field of every request, over its whole range. The fields come from the protos, so new ones are covered too.

use std::sync::OnceLock;

use ftqueue::testing::proto::DESCRIPTORS;
use ftqueue::testing::proto::FindItemsRequest;
use ftqueue::testing::proto::queues_client::QueuesClient;
use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor,
    MethodDescriptor, Value,
};
use tokio::task::JoinSet;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;
use tonic_types::StatusExt as _;

use crate::cluster::Cluster;

/// The leases of a cluster count on from its clock.
static FIRST_LEASE: OnceLock<i64> = OnceLock::new();

/// Seeded bits, by a linear congruential generator.
struct Random(i64);

impl Random {
    fn next(&mut self) -> i64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        self.0
    }

    fn pick(&mut self, values: &[Value]) -> Value {
        values[usize::try_from(self.next().cast_unsigned() >> 33).unwrap() % values.len()].clone()
    }

    /// The ends of a signed range, the numbers around zero, and numbers of all sizes. Cast, they cover an unsigned one.
    fn integers(&mut self, bits: u32) -> Vec<i64> {
        let most = i64::MAX >> (64 - bits);
        let mut all = vec![-most - 1, -most, -2, -1, 0, 1, 2, 3, 4, 5, most - 1, most];
        all.extend((64 - bits..64).step_by(2).map(|shift| self.next() >> shift));
        // Some are ids and leases that exist: the lists of earlier calls have ended those up to 129.
        let existing = Vec::from_iter((0..6).map(|_| 130 + (self.next() >> 33).rem_euclid(100)));
        let first_lease = FIRST_LEASE.get().filter(|_| bits == 64);
        all.extend(
            first_lease.iter().flat_map(|first| existing.iter().map(move |it| **first + it)),
        );
        all.extend(existing);
        all
    }

    fn of_kind(&mut self, kind: &Kind) -> Vec<Value> {
        let long = self.integers(64).into_iter();
        let short = self.integers(32).into_iter().map(|it| i32::try_from(it).unwrap());
        match kind {
            Kind::Bool => [false, true].map(Value::Bool).into(),
            Kind::Int64 => long.map(Value::I64).collect(),
            Kind::Uint64 => long.map(|it| Value::U64(it.cast_unsigned())).collect(),
            Kind::Int32 | Kind::Sint32 => short.map(Value::I32).collect(),
            Kind::Uint32 => short.map(|it| Value::U32(it.cast_unsigned())).collect(),
            Kind::Enum(_) => short.map(Value::EnumNumber).collect(),
            Kind::Bytes => [0, 1, 70_000, (1 << 20) + 1]
                .map(|length| Value::Bytes(vec![0xff; length].into()))
                .into(),
            Kind::String => {
                let lengths = [0, 1, 64, 65, 100, 101, 1_000, 1_001, 4_096, 4_097, 70_000];
                let mut all = lengths.map(|length| "x".repeat(length)).to_vec();
                all.extend(["\0", "\n\u{202e}\u{10ffff}", "-0", "+1"].map(str::to_owned));
                all.extend([33, 334].map(|count| "語".repeat(count)));
                // Names and page tokens can be read as numbers.
                let ends = [i64::MIN.into(), i64::MAX.into(), i128::from(u64::MAX)];
                all.extend(
                    ends.iter().flat_map(|end| [end - 1, *end, end + 1]).map(|it| it.to_string()),
                );
                all.into_iter().map(Value::String).collect()
            }
            Kind::Message(message) => {
                self.messages(message).into_iter().map(Value::Message).collect()
            }
            _ => panic!("add the range of {kind:?}"),
        }
    }

    fn of_field(&mut self, field: &FieldDescriptor) -> Vec<Value> {
        let counts = [0, 2, 8, 9, 16, 17, 100, 101, 129];
        if field.is_map() {
            let kind = field.kind().as_message().unwrap().map_entry_value_field().kind();
            let (keys, values) = (self.of_kind(&Kind::String), self.of_kind(&kind));
            let empty = Value::String(String::new());
            let pairs = keys.into_iter().map(|key| (key, Value::default_value(&kind)));
            let pairs = pairs.chain(values.into_iter().map(|value| (empty.clone(), value)));
            let value = if kind == Kind::Bool { Value::Bool(true) } else { usual_value(&kind, 1) };
            let single = pairs.map(|(key, value)| [(key.into_map_key().unwrap(), value)].into());
            let many = counts.map(|count| {
                (0..count).map(|key| (MapKey::String(key.to_string()), value.clone())).collect()
            });
            return single.chain(many).map(Value::Map).collect();
        }
        let mut values = self.of_kind(&field.kind());
        if field.name() == "release" {
            values.extend(["0.7.0", "0.0.0", "0.7"].map(|it| Value::String(it.to_owned())));
        }
        if !field.is_list() {
            return values;
        }
        let many = counts
            .map(|count| (1..=count).map(|place| usual_value(&field.kind(), place)).collect());
        let twice = vec![usual_value(&field.kind(), 1); 2];
        values
            .into_iter()
            .map(|value| vec![value])
            .chain(many)
            .chain([twice])
            .map(Value::List)
            .collect()
    }

    /// Each value of each field while the others are valid, so that no refusal hides it. Then some mixtures.
    fn messages(&mut self, kind: &MessageDescriptor) -> Vec<DynamicMessage> {
        let (mut all, mut mixed) = (Vec::new(), vec![usual(kind); 12]);
        for field in kind.fields() {
            let values = self.of_field(&field);
            for (place, message) in mixed.iter_mut().enumerate() {
                // The first one has the lowest value in all fields at once.
                message.set_field(
                    &field,
                    if place == 0 { values[0].clone() } else { self.pick(&values) },
                );
            }
            for value in values {
                let mut message = usual(kind);
                if kind.name() == "NewItem"
                    && ["key_scope", "keep_key", "key_window"].contains(&field.name())
                {
                    message.set_field_by_name("key", usual_value(&Kind::String, 1));
                }
                if field.name() == "text" && kind.name() != "Traceback" {
                    // An item has one of the two.
                    message.clear_field_by_name("body");
                }
                if field.name() == "archive" {
                    message.clear_field_by_name("children");
                    message.set_field_by_name("checkpoint", usual_value(&Kind::Bytes, 1));
                }
                if (kind.name(), field.name()) == ("Batch", "topic") {
                    message.clear_field_by_name("queue");
                }
                if field.name() == "ids" && kind.get_field_by_name("leases").is_some() {
                    message.clear_field_by_name("leases");
                    message.set_field_by_name("queue", usual_value(&Kind::String, 1));
                }
                message.set_field(&field, value);
                all.push(message);
            }
        }
        [all, mixed].concat()
    }
}

fn usual_value(kind: &Kind, number: u64) -> Value {
    match kind {
        Kind::String => Value::String("q".to_owned()),
        // An integer, so that QPop and QTop can answer it.
        Kind::Bytes => Value::Bytes("1".into()),
        Kind::Int64 => Value::I64(1),
        Kind::Uint64 => Value::U64(number),
        Kind::Message(message) => Value::Message(usual(message)),
        _ => Value::default_value(kind),
    }
}

/// A valid message about the queue `q`.
fn usual(kind: &MessageDescriptor) -> DynamicMessage {
    let mut message = DynamicMessage::new(kind.clone());
    let optional = [
        "page_token",
        "group",
        "acks",
        "time_zone",
        "one_time_name",
        "key_scope",
        "digest",
        "json",
        "archive",
    ];
    for field in kind
        .fields()
        .filter(|it| !it.is_map() && !it.supports_presence() && !optional.contains(&it.name()))
    {
        let value = match field.name() {
            "cron" => Value::String("0 0 1 1 *".to_owned()),
            "action" | "states" => Value::EnumNumber(1),
            // A worker's call does the most.
            "mode" if kind.name() == "DeclareRequest" => Value::EnumNumber(4),
            "clear_overrides" => Value::String("*".to_owned()),
            // Elsewhere there is a body instead.
            "text" if kind.name() != "Traceback" => continue,
            // A batch has a queue or a topic.
            "topic" if kind.name() == "Batch" => continue,
            // A report has leases, or else a queue and ids.
            "queue" | "ids" if kind.get_field_by_name("leases").is_some() => continue,
            // Without one, items go back to their sources.
            "to_queue" => continue,
            // Elsewhere a key is optional.
            "key" if !["GetKeyRequest", "FreeKeyRequest"].contains(&kind.name()) => continue,
            _ => usual_value(&field.kind(), 1),
        };
        message.set_field(&field, if field.is_list() { Value::List(vec![value]) } else { value });
    }
    message
}

async fn call(
    channel: &Channel,
    method: &MethodDescriptor,
    request: DynamicMessage,
) -> Result<(), Status> {
    let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.unwrap();
    let codec = ProstCodec::<DynamicMessage, ()>::default();
    grpc.unary(Request::new(request), path.parse().unwrap(), codec).await.map(drop)
}

/// Whether a `SetQueue` gives `q` a setting that empties or deletes it after a while.
fn removes_items(request: &DynamicMessage) -> bool {
    let policy = request.get_field_by_name("policy").unwrap();
    let has = |name| policy.as_message().unwrap().has_field_by_name(name);
    request.get_field_by_name("queue").unwrap().as_str() == Some("q")
        && (has("max_age") || has("max_idle"))
}

/// False if the request is refused, which must be with a reason.
async fn is_answered(
    channel: Channel,
    [method, push]: [MethodDescriptor; 2],
    mut request: DynamicMessage,
) -> bool {
    if method.name() == "Receive" {
        // It finds as many items as it can take, so that no call waits.
        let most = request.get_field_by_name("max_items").unwrap().as_u32().unwrap();
        let mut supply = usual(&push.input());
        let items = supply.get_field_by_name_mut("items").unwrap().as_list_mut().unwrap();
        items.resize(most.clamp(1, 100) as usize, items[0].clone());
        call(&channel, &push, supply).await.unwrap();
        let queues = request.get_field_by_name_mut("queues").unwrap().as_list_mut().unwrap();
        if queues.len() == 1 {
            queues.push(usual_value(&Kind::String, 1));
        }
    }
    if method.name() == "GetJob" && request.has_field_by_name("wait") {
        // No job of `q` would end.
        request.set_field_by_name("queue", Value::String("missing".to_owned()));
    }
    if method.name() == "SetQueue" && removes_items(&request) {
        // The later methods need the items of `q`.
        request.set_field_by_name("queue", Value::String("aging".to_owned()));
    }
    if method.name() == "Declare" {
        let queues = request.get_field_by_name_mut("queues").unwrap().as_list_mut().unwrap();
        for settings in queues.iter_mut().filter_map(Value::as_message_mut) {
            // The usual ones of a `SetQueue` cannot be declared.
            settings.clear_field_by_name("remove_annotations");
            settings.clear_field_by_name("remove_undoes");
            settings.clear_field_by_name("clear_overrides");
            if removes_items(settings) {
                settings.set_field_by_name("queue", Value::String("aging".to_owned()));
            }
        }
    }
    let Err(status) = call(&channel, &method, request.clone()).await else { return true };
    let is_fault = matches!(status.code(), Code::Internal | Code::Unknown);
    assert!(
        status.get_details_error_info().is_some() && !is_fault,
        "{} of {:.300}: {status}",
        method.name(),
        request.to_string()
    );
    false
}

#[tokio::test]
async fn any_value_is_answered_or_refused_with_a_reason() {
    let mut cluster = Cluster::start_with(1, &[("FTQUEUE_DURABILITY", "async")]).await;
    let channel = cluster.replicas[0].channel().await;
    let (pool, mut random) = (DescriptorPool::decode(DESCRIPTORS).unwrap(), Random(1));
    let services = ["ftqueue.v1.Queues", "ftqueue.v1.FTQueue"]
        .map(|name| pool.get_service_by_name(name).unwrap());
    let mut methods: Vec<_> = services.iter().flat_map(|service| service.methods()).collect();
    // Last, so that the others find their queue.
    methods.sort_by_key(|method| {
        ["QDestroy", "DeleteQueue"].iter().position(|name| *name == method.name())
    });
    let push = methods.iter().find(|method| method.name() == "Push").unwrap();
    call(&channel, push, usual(&push.input())).await.unwrap();
    let find = FindItemsRequest { queue: "q".into(), ..Default::default() };
    let found = QueuesClient::new(channel.clone()).find_items(find).await.unwrap().into_inner();
    FIRST_LEASE.set(found.next_lease.cast_signed()).unwrap();
    for method in &methods {
        let mut answered = 0;
        // Many at a time: on a busy machine, each round trip waits for a processor.
        for requests in random.messages(&method.input()).chunks(64) {
            let calls = requests.iter().map(|request| {
                is_answered(channel.clone(), [method, push].map(Clone::clone), request.clone())
            });
            let calls: JoinSet<_> = calls.collect();
            answered += calls.join_all().await.into_iter().filter(|it| *it).count();
        }
        assert!(answered > 0, "{} refused everything", method.name());
    }
    assert!(!cluster.replicas[0].log().contains("panicked"));
    // What was accepted can be read from the log again.
    cluster.replicas[0].signal(rustix::process::Signal::TERM);
    assert_eq!(cluster.replicas[0].exit_code().await, Some(0));
    cluster.start_all();
    assert!(cluster.all_serve().await);
}
