# Generated from proto/ by clients/python/tools/generate.py. Do not edit.
# mypy: ignore-errors
from google.protobuf import descriptor_pb2 as _descriptor_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union



class RequestName(_message.Message):
    __slots__ = ("client", "number")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    client: str
    number: int
    def __init__(self, client: _Optional[str] = ..., number: _Optional[int] = ...) -> None: ...

class QCreateRequest(_message.Message):
    __slots__ = ("label", "request")
    LABEL_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    label: int
    request: RequestName
    def __init__(self, label: _Optional[int] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ...) -> None: ...

class QCreateResponse(_message.Message):
    __slots__ = ("queue_id", "sequence", "duplicate")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    sequence: int
    duplicate: bool
    def __init__(self, queue_id: _Optional[int] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class QDestroyRequest(_message.Message):
    __slots__ = ("queue_id", "request")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    request: RequestName
    def __init__(self, queue_id: _Optional[int] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ...) -> None: ...

class QDestroyResponse(_message.Message):
    __slots__ = ("sequence", "duplicate")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    duplicate: bool
    def __init__(self, sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class QIdRequest(_message.Message):
    __slots__ = ("label",)
    LABEL_FIELD_NUMBER: _ClassVar[int]
    label: int
    def __init__(self, label: _Optional[int] = ...) -> None: ...

class QIdResponse(_message.Message):
    __slots__ = ("queue_id", "sequence")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    sequence: int
    def __init__(self, queue_id: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class QPushRequest(_message.Message):
    __slots__ = ("queue_id", "item", "request")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    item: int
    request: RequestName
    def __init__(self, queue_id: _Optional[int] = ..., item: _Optional[int] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ...) -> None: ...

class QPushResponse(_message.Message):
    __slots__ = ("sequence", "duplicate")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    duplicate: bool
    def __init__(self, sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class QPopRequest(_message.Message):
    __slots__ = ("queue_id", "request")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    request: RequestName
    def __init__(self, queue_id: _Optional[int] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ...) -> None: ...

class QPopResponse(_message.Message):
    __slots__ = ("item", "empty", "sequence", "duplicate")
    ITEM_FIELD_NUMBER: _ClassVar[int]
    EMPTY_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    item: int
    empty: bool
    sequence: int
    duplicate: bool
    def __init__(self, item: _Optional[int] = ..., empty: _Optional[bool] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class QTopRequest(_message.Message):
    __slots__ = ("queue_id",)
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    def __init__(self, queue_id: _Optional[int] = ...) -> None: ...

class QTopResponse(_message.Message):
    __slots__ = ("item", "empty", "sequence")
    ITEM_FIELD_NUMBER: _ClassVar[int]
    EMPTY_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    item: int
    empty: bool
    sequence: int
    def __init__(self, item: _Optional[int] = ..., empty: _Optional[bool] = ..., sequence: _Optional[int] = ...) -> None: ...

class QSizeRequest(_message.Message):
    __slots__ = ("queue_id",)
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    queue_id: int
    def __init__(self, queue_id: _Optional[int] = ...) -> None: ...

class QSizeResponse(_message.Message):
    __slots__ = ("size", "sequence")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    size: int
    sequence: int
    def __init__(self, size: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StatusResponse(_message.Message):
    __slots__ = ("replica", "incarnation", "status", "status_ms", "view", "promised", "serving", "why_not", "serving_ms", "delivered", "committed", "durable", "ordered", "sequence", "open_calls", "durability", "peers", "reason", "rejects", "security", "usage", "configuration", "comparison", "upgrade", "cluster_name")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STATUS_MS_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    PROMISED_FIELD_NUMBER: _ClassVar[int]
    SERVING_FIELD_NUMBER: _ClassVar[int]
    WHY_NOT_FIELD_NUMBER: _ClassVar[int]
    SERVING_MS_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    OPEN_CALLS_FIELD_NUMBER: _ClassVar[int]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    PEERS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REJECTS_FIELD_NUMBER: _ClassVar[int]
    SECURITY_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    CONFIGURATION_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_FIELD_NUMBER: _ClassVar[int]
    UPGRADE_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_NAME_FIELD_NUMBER: _ClassVar[int]
    replica: int
    incarnation: int
    status: str
    status_ms: int
    view: View
    promised: str
    serving: bool
    why_not: str
    serving_ms: int
    delivered: int
    committed: int
    durable: int
    ordered: int
    sequence: int
    open_calls: int
    durability: str
    peers: _containers.RepeatedCompositeFieldContainer[Peer]
    reason: str
    rejects: str
    security: Security
    usage: Usage
    configuration: Configuration
    comparison: Comparison
    upgrade: Upgrade
    cluster_name: str
    def __init__(self, replica: _Optional[int] = ..., incarnation: _Optional[int] = ..., status: _Optional[str] = ..., status_ms: _Optional[int] = ..., view: _Optional[_Union[View, _Mapping]] = ..., promised: _Optional[str] = ..., serving: _Optional[bool] = ..., why_not: _Optional[str] = ..., serving_ms: _Optional[int] = ..., delivered: _Optional[int] = ..., committed: _Optional[int] = ..., durable: _Optional[int] = ..., ordered: _Optional[int] = ..., sequence: _Optional[int] = ..., open_calls: _Optional[int] = ..., durability: _Optional[str] = ..., peers: _Optional[_Iterable[_Union[Peer, _Mapping]]] = ..., reason: _Optional[str] = ..., rejects: _Optional[str] = ..., security: _Optional[_Union[Security, _Mapping]] = ..., usage: _Optional[_Union[Usage, _Mapping]] = ..., configuration: _Optional[_Union[Configuration, _Mapping]] = ..., comparison: _Optional[_Union[Comparison, _Mapping]] = ..., upgrade: _Optional[_Union[Upgrade, _Mapping]] = ..., cluster_name: _Optional[str] = ...) -> None: ...

class Upgrade(_message.Message):
    __slots__ = ("active_version", "target_version", "holds", "waiting_for")
    ACTIVE_VERSION_FIELD_NUMBER: _ClassVar[int]
    TARGET_VERSION_FIELD_NUMBER: _ClassVar[int]
    HOLDS_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    active_version: str
    target_version: str
    holds: bool
    waiting_for: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, active_version: _Optional[str] = ..., target_version: _Optional[str] = ..., holds: _Optional[bool] = ..., waiting_for: _Optional[_Iterable[int]] = ...) -> None: ...

class Configuration(_message.Message):
    __slots__ = ("number", "in_force", "places")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    IN_FORCE_FIELD_NUMBER: _ClassVar[int]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    number: int
    in_force: bool
    places: _containers.RepeatedCompositeFieldContainer[Place]
    def __init__(self, number: _Optional[int] = ..., in_force: _Optional[bool] = ..., places: _Optional[_Iterable[_Union[Place, _Mapping]]] = ...) -> None: ...

class Place(_message.Message):
    __slots__ = ("replica", "address", "endpoint", "role", "incarnation", "state", "percent")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ENDPOINT_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PERCENT_FIELD_NUMBER: _ClassVar[int]
    replica: int
    address: str
    endpoint: str
    role: str
    incarnation: int
    state: str
    percent: int
    def __init__(self, replica: _Optional[int] = ..., address: _Optional[str] = ..., endpoint: _Optional[str] = ..., role: _Optional[str] = ..., incarnation: _Optional[int] = ..., state: _Optional[str] = ..., percent: _Optional[int] = ...) -> None: ...

class SetReplicasRequest(_message.Message):
    __slots__ = ("number", "replicas")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    number: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaAddress]
    def __init__(self, number: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaAddress, _Mapping]]] = ...) -> None: ...

class ReplicaAddress(_message.Message):
    __slots__ = ("replica", "address")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    replica: int
    address: str
    def __init__(self, replica: _Optional[int] = ..., address: _Optional[str] = ...) -> None: ...

class SetReplicasResponse(_message.Message):
    __slots__ = ("number",)
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    number: int
    def __init__(self, number: _Optional[int] = ...) -> None: ...

class Usage(_message.Message):
    __slots__ = ("memory_bytes", "items_memory_bytes", "items_memory_limit_bytes", "disk_size_bytes", "disk_free_bytes", "disk_reserve_bytes", "disk_is_short", "body_bytes", "loose_bytes", "missing_bodies", "missing_bytes", "lost_bodies", "copy_percent", "snapshot_percent", "backup_percent", "check_percent", "damaged_bodies", "disks_refuse_pushes", "memory_holder", "disk_holder", "disks_lower_limit", "resources", "idempotency_window_ms")
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    ITEMS_MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    ITEMS_MEMORY_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_RESERVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_IS_SHORT_FIELD_NUMBER: _ClassVar[int]
    BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    LOOSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MISSING_BODIES_FIELD_NUMBER: _ClassVar[int]
    MISSING_BYTES_FIELD_NUMBER: _ClassVar[int]
    LOST_BODIES_FIELD_NUMBER: _ClassVar[int]
    COPY_PERCENT_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_PERCENT_FIELD_NUMBER: _ClassVar[int]
    BACKUP_PERCENT_FIELD_NUMBER: _ClassVar[int]
    CHECK_PERCENT_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_BODIES_FIELD_NUMBER: _ClassVar[int]
    DISKS_REFUSE_PUSHES_FIELD_NUMBER: _ClassVar[int]
    MEMORY_HOLDER_FIELD_NUMBER: _ClassVar[int]
    DISK_HOLDER_FIELD_NUMBER: _ClassVar[int]
    DISKS_LOWER_LIMIT_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    memory_bytes: int
    items_memory_bytes: int
    items_memory_limit_bytes: int
    disk_size_bytes: int
    disk_free_bytes: int
    disk_reserve_bytes: int
    disk_is_short: bool
    body_bytes: int
    loose_bytes: int
    missing_bodies: int
    missing_bytes: int
    lost_bodies: int
    copy_percent: int
    snapshot_percent: int
    backup_percent: int
    check_percent: int
    damaged_bodies: int
    disks_refuse_pushes: bool
    memory_holder: Holder
    disk_holder: Holder
    disks_lower_limit: bool
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    idempotency_window_ms: int
    def __init__(self, memory_bytes: _Optional[int] = ..., items_memory_bytes: _Optional[int] = ..., items_memory_limit_bytes: _Optional[int] = ..., disk_size_bytes: _Optional[int] = ..., disk_free_bytes: _Optional[int] = ..., disk_reserve_bytes: _Optional[int] = ..., disk_is_short: _Optional[bool] = ..., body_bytes: _Optional[int] = ..., loose_bytes: _Optional[int] = ..., missing_bodies: _Optional[int] = ..., missing_bytes: _Optional[int] = ..., lost_bodies: _Optional[int] = ..., copy_percent: _Optional[int] = ..., snapshot_percent: _Optional[int] = ..., backup_percent: _Optional[int] = ..., check_percent: _Optional[int] = ..., damaged_bodies: _Optional[int] = ..., disks_refuse_pushes: _Optional[bool] = ..., memory_holder: _Optional[_Union[Holder, _Mapping]] = ..., disk_holder: _Optional[_Union[Holder, _Mapping]] = ..., disks_lower_limit: _Optional[bool] = ..., resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ..., idempotency_window_ms: _Optional[int] = ...) -> None: ...

class Resource(_message.Message):
    __slots__ = ("name", "of_callers", "used", "limit", "refused", "holders")
    NAME_FIELD_NUMBER: _ClassVar[int]
    OF_CALLERS_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    name: str
    of_callers: bool
    used: int
    limit: int
    refused: int
    holders: _containers.RepeatedCompositeFieldContainer[Holding]
    def __init__(self, name: _Optional[str] = ..., of_callers: _Optional[bool] = ..., used: _Optional[int] = ..., limit: _Optional[int] = ..., refused: _Optional[int] = ..., holders: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ...) -> None: ...

class Holding(_message.Message):
    __slots__ = ("holder", "hidden", "held", "quota")
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    HIDDEN_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    holder: str
    hidden: bool
    held: int
    quota: int
    def __init__(self, holder: _Optional[str] = ..., hidden: _Optional[bool] = ..., held: _Optional[int] = ..., quota: _Optional[int] = ...) -> None: ...

class SetQuotaRequest(_message.Message):
    __slots__ = ("resource", "holder", "limit")
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    resource: str
    holder: str
    limit: int
    def __init__(self, resource: _Optional[str] = ..., holder: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class SetQuotaResponse(_message.Message):
    __slots__ = ("previous_limit", "sequence")
    PREVIOUS_LIMIT_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    previous_limit: int
    sequence: int
    def __init__(self, previous_limit: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class Holder(_message.Message):
    __slots__ = ("total_bytes", "queue_bytes", "queue", "state", "paused", "small_queues_fit", "prefix", "prefix_bytes", "parent_id", "parent_bytes", "held_for")
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    QUEUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    SMALL_QUEUES_FIT_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    PREFIX_BYTES_FIELD_NUMBER: _ClassVar[int]
    PARENT_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    HELD_FOR_FIELD_NUMBER: _ClassVar[int]
    total_bytes: int
    queue_bytes: int
    queue: str
    state: str
    paused: bool
    small_queues_fit: bool
    prefix: str
    prefix_bytes: int
    parent_id: int
    parent_bytes: int
    held_for: str
    def __init__(self, total_bytes: _Optional[int] = ..., queue_bytes: _Optional[int] = ..., queue: _Optional[str] = ..., state: _Optional[str] = ..., paused: _Optional[bool] = ..., small_queues_fit: _Optional[bool] = ..., prefix: _Optional[str] = ..., prefix_bytes: _Optional[int] = ..., parent_id: _Optional[int] = ..., parent_bytes: _Optional[int] = ..., held_for: _Optional[str] = ...) -> None: ...

class Security(_message.Message):
    __slots__ = ("tls", "certificate_expires", "callers_hash", "cluster_keys", "warnings", "file_errors")
    TLS_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRES_FIELD_NUMBER: _ClassVar[int]
    CALLERS_HASH_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_KEYS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    FILE_ERRORS_FIELD_NUMBER: _ClassVar[int]
    tls: str
    certificate_expires: int
    callers_hash: str
    cluster_keys: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    file_errors: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, tls: _Optional[str] = ..., certificate_expires: _Optional[int] = ..., callers_hash: _Optional[str] = ..., cluster_keys: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ..., file_errors: _Optional[_Iterable[str]] = ...) -> None: ...

class View(_message.Message):
    __slots__ = ("number", "members", "start", "passive")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    PASSIVE_FIELD_NUMBER: _ClassVar[int]
    number: str
    members: _containers.RepeatedCompositeFieldContainer[Member]
    start: int
    passive: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, number: _Optional[str] = ..., members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ..., start: _Optional[int] = ..., passive: _Optional[_Iterable[int]] = ...) -> None: ...

class Member(_message.Message):
    __slots__ = ("replica", "incarnation")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    replica: int
    incarnation: int
    def __init__(self, replica: _Optional[int] = ..., incarnation: _Optional[int] = ...) -> None: ...

class Peer(_message.Message):
    __slots__ = ("replica", "incarnation", "unheard_ms", "hears", "suspected", "delivered", "round_trip_us", "clock_offset_ms", "datagram_limit_bytes", "offload_fails", "disk_is_short")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    UNHEARD_MS_FIELD_NUMBER: _ClassVar[int]
    HEARS_FIELD_NUMBER: _ClassVar[int]
    SUSPECTED_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_US_FIELD_NUMBER: _ClassVar[int]
    CLOCK_OFFSET_MS_FIELD_NUMBER: _ClassVar[int]
    DATAGRAM_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    OFFLOAD_FAILS_FIELD_NUMBER: _ClassVar[int]
    DISK_IS_SHORT_FIELD_NUMBER: _ClassVar[int]
    replica: int
    incarnation: int
    unheard_ms: int
    hears: _containers.RepeatedScalarFieldContainer[int]
    suspected: str
    delivered: int
    round_trip_us: int
    clock_offset_ms: int
    datagram_limit_bytes: int
    offload_fails: bool
    disk_is_short: bool
    def __init__(self, replica: _Optional[int] = ..., incarnation: _Optional[int] = ..., unheard_ms: _Optional[int] = ..., hears: _Optional[_Iterable[int]] = ..., suspected: _Optional[str] = ..., delivered: _Optional[int] = ..., round_trip_us: _Optional[int] = ..., clock_offset_ms: _Optional[int] = ..., datagram_limit_bytes: _Optional[int] = ..., offload_fails: _Optional[bool] = ..., disk_is_short: _Optional[bool] = ...) -> None: ...

class CheckBodiesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CheckBodiesResponse(_message.Message):
    __slots__ = ("total_bytes",)
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    total_bytes: int
    def __init__(self, total_bytes: _Optional[int] = ...) -> None: ...

class CheckReplicasRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CheckReplicasResponse(_message.Message):
    __slots__ = ("before",)
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    before: Comparison
    def __init__(self, before: _Optional[_Union[Comparison, _Mapping]] = ...) -> None: ...

class Comparison(_message.Message):
    __slots__ = ("why_not", "begun", "ended", "no_majority", "standings")
    WHY_NOT_FIELD_NUMBER: _ClassVar[int]
    BEGUN_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    NO_MAJORITY_FIELD_NUMBER: _ClassVar[int]
    STANDINGS_FIELD_NUMBER: _ClassVar[int]
    why_not: str
    begun: int
    ended: int
    no_majority: bool
    standings: _containers.RepeatedCompositeFieldContainer[Standing]
    def __init__(self, why_not: _Optional[str] = ..., begun: _Optional[int] = ..., ended: _Optional[int] = ..., no_majority: _Optional[bool] = ..., standings: _Optional[_Iterable[_Union[Standing, _Mapping]]] = ...) -> None: ...

class Standing(_message.Message):
    __slots__ = ("replica", "agreed_in", "differences", "differed_since_start")
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    AGREED_IN_FIELD_NUMBER: _ClassVar[int]
    DIFFERENCES_FIELD_NUMBER: _ClassVar[int]
    DIFFERED_SINCE_START_FIELD_NUMBER: _ClassVar[int]
    replica: int
    agreed_in: int
    differences: int
    differed_since_start: bool
    def __init__(self, replica: _Optional[int] = ..., agreed_in: _Optional[int] = ..., differences: _Optional[int] = ..., differed_since_start: _Optional[bool] = ...) -> None: ...

class BackupRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ConfirmBackupRequest(_message.Message):
    __slots__ = ("time_ms",)
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    time_ms: int
    def __init__(self, time_ms: _Optional[int] = ...) -> None: ...

class ConfirmBackupResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class BackupResponse(_message.Message):
    __slots__ = ("piece", "total_bytes")
    PIECE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    piece: bytes
    total_bytes: int
    def __init__(self, piece: _Optional[bytes] = ..., total_bytes: _Optional[int] = ...) -> None: ...
import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union



class NewItem(_message.Message):
    __slots__ = ("body", "text", "headers", "group", "delay", "due_time", "priority", "key", "ttl", "replace", "key_scope", "max_age", "keep_key", "key_window", "on_failure", "max_delay")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    BODY_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    DUE_TIME_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_FIELD_NUMBER: _ClassVar[int]
    KEEP_KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_WINDOW_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    body: bytes
    text: str
    headers: _containers.ScalarMap[str, str]
    group: str
    delay: _duration_pb2.Duration
    due_time: _timestamp_pb2.Timestamp
    priority: int
    key: str
    ttl: _duration_pb2.Duration
    replace: bool
    key_scope: str
    max_age: _duration_pb2.Duration
    keep_key: _duration_pb2.Duration
    key_window: _duration_pb2.Duration
    on_failure: bool
    max_delay: _duration_pb2.Duration
    def __init__(self, body: _Optional[bytes] = ..., text: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., group: _Optional[str] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., due_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., priority: _Optional[int] = ..., key: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., replace: _Optional[bool] = ..., key_scope: _Optional[str] = ..., max_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep_key: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., key_window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., on_failure: _Optional[bool] = ..., max_delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Item(_message.Message):
    __slots__ = ("id", "lease", "queue", "body", "text", "headers", "attempts", "last_error", "time_left", "push_time", "state", "body_lost", "group", "due_time", "priority", "key", "replace", "expire_time", "worker", "waits_for", "topic", "first_time", "source", "move_time", "suspect", "max_attempts", "task", "saved", "child", "parent", "failure", "key_scope", "remove_time", "handler", "outdated")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATE_UNSPECIFIED: _ClassVar[Item.State]
        STATE_READY: _ClassVar[Item.State]
        STATE_LEASED: _ClassVar[Item.State]
        STATE_DELAYED: _ClassVar[Item.State]
        STATE_DEAD: _ClassVar[Item.State]
    STATE_UNSPECIFIED: Item.State
    STATE_READY: Item.State
    STATE_LEASED: Item.State
    STATE_DELAYED: Item.State
    STATE_DEAD: Item.State
    class Handler(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        HANDLER_UNSPECIFIED: _ClassVar[Item.Handler]
        HANDLER_PENDING: _ClassVar[Item.Handler]
        HANDLER_SUCCEEDED: _ClassVar[Item.Handler]
        HANDLER_FAILED: _ClassVar[Item.Handler]
    HANDLER_UNSPECIFIED: Item.Handler
    HANDLER_PENDING: Item.Handler
    HANDLER_SUCCEEDED: Item.Handler
    HANDLER_FAILED: Item.Handler
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    LAST_ERROR_FIELD_NUMBER: _ClassVar[int]
    TIME_LEFT_FIELD_NUMBER: _ClassVar[int]
    PUSH_TIME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    BODY_LOST_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    DUE_TIME_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    FIRST_TIME_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    MOVE_TIME_FIELD_NUMBER: _ClassVar[int]
    SUSPECT_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    SAVED_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    REMOVE_TIME_FIELD_NUMBER: _ClassVar[int]
    HANDLER_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_FIELD_NUMBER: _ClassVar[int]
    id: int
    lease: int
    queue: str
    body: bytes
    text: str
    headers: _containers.ScalarMap[str, str]
    attempts: int
    last_error: str
    time_left: _duration_pb2.Duration
    push_time: _timestamp_pb2.Timestamp
    state: Item.State
    body_lost: bool
    group: str
    due_time: _timestamp_pb2.Timestamp
    priority: int
    key: str
    replace: bool
    expire_time: _timestamp_pb2.Timestamp
    worker: str
    waits_for: int
    topic: str
    first_time: _timestamp_pb2.Timestamp
    source: Source
    move_time: _timestamp_pb2.Timestamp
    suspect: bool
    max_attempts: int
    task: str
    saved: Saved
    child: bool
    parent: JobId
    failure: Failure
    key_scope: str
    remove_time: _timestamp_pb2.Timestamp
    handler: Item.Handler
    outdated: bool
    def __init__(self, id: _Optional[int] = ..., lease: _Optional[int] = ..., queue: _Optional[str] = ..., body: _Optional[bytes] = ..., text: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., attempts: _Optional[int] = ..., last_error: _Optional[str] = ..., time_left: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., push_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., state: _Optional[_Union[Item.State, str]] = ..., body_lost: _Optional[bool] = ..., group: _Optional[str] = ..., due_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., priority: _Optional[int] = ..., key: _Optional[str] = ..., replace: _Optional[bool] = ..., expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., worker: _Optional[str] = ..., waits_for: _Optional[int] = ..., topic: _Optional[str] = ..., first_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., source: _Optional[_Union[Source, _Mapping]] = ..., move_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., suspect: _Optional[bool] = ..., max_attempts: _Optional[int] = ..., task: _Optional[str] = ..., saved: _Optional[_Union[Saved, _Mapping]] = ..., child: _Optional[bool] = ..., parent: _Optional[_Union[JobId, _Mapping]] = ..., failure: _Optional[_Union[Failure, _Mapping]] = ..., key_scope: _Optional[str] = ..., remove_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., handler: _Optional[_Union[Item.Handler, str]] = ..., outdated: _Optional[bool] = ...) -> None: ...

class Failure(_message.Message):
    __slots__ = ("queue", "id", "task", "cause", "error", "attempts", "key", "checkpoint", "archive_bytes")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    task: str
    cause: ItemFilter.Cause
    error: str
    attempts: int
    key: str
    checkpoint: bytes
    archive_bytes: int
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., task: _Optional[str] = ..., cause: _Optional[_Union[ItemFilter.Cause, str]] = ..., error: _Optional[str] = ..., attempts: _Optional[int] = ..., key: _Optional[str] = ..., checkpoint: _Optional[bytes] = ..., archive_bytes: _Optional[int] = ...) -> None: ...

class JobId(_message.Message):
    __slots__ = ("queue", "id")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ...) -> None: ...

class Saved(_message.Message):
    __slots__ = ("version", "checkpoint", "progress", "children", "wait", "signals", "wait_for", "archive_bytes")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    version: int
    checkpoint: bytes
    progress: Progress
    children: Children
    wait: int
    signals: _containers.RepeatedCompositeFieldContainer[Signal]
    wait_for: SignalWait
    archive_bytes: int
    def __init__(self, version: _Optional[int] = ..., checkpoint: _Optional[bytes] = ..., progress: _Optional[_Union[Progress, _Mapping]] = ..., children: _Optional[_Union[Children, _Mapping]] = ..., wait: _Optional[int] = ..., signals: _Optional[_Iterable[_Union[Signal, _Mapping]]] = ..., wait_for: _Optional[_Union[SignalWait, _Mapping]] = ..., archive_bytes: _Optional[int] = ...) -> None: ...

class Signal(_message.Message):
    __slots__ = ("number", "name", "body", "sender", "send_time")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SEND_TIME_FIELD_NUMBER: _ClassVar[int]
    number: int
    name: str
    body: bytes
    sender: str
    send_time: _timestamp_pb2.Timestamp
    def __init__(self, number: _Optional[int] = ..., name: _Optional[str] = ..., body: _Optional[bytes] = ..., sender: _Optional[str] = ..., send_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SignalWait(_message.Message):
    __slots__ = ("name", "timeout", "end_time", "state", "other_names")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATE_UNSPECIFIED: _ClassVar[SignalWait.State]
        STATE_WAITING: _ClassVar[SignalWait.State]
        STATE_SIGNALLED: _ClassVar[SignalWait.State]
        STATE_TIMED_OUT: _ClassVar[SignalWait.State]
    STATE_UNSPECIFIED: SignalWait.State
    STATE_WAITING: SignalWait.State
    STATE_SIGNALLED: SignalWait.State
    STATE_TIMED_OUT: SignalWait.State
    NAME_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    OTHER_NAMES_FIELD_NUMBER: _ClassVar[int]
    name: str
    timeout: _duration_pb2.Duration
    end_time: _timestamp_pb2.Timestamp
    state: SignalWait.State
    other_names: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., state: _Optional[_Union[SignalWait.State, str]] = ..., other_names: _Optional[_Iterable[str]] = ...) -> None: ...

class Progress(_message.Message):
    __slots__ = ("done", "total")
    DONE_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    done: int
    total: int
    def __init__(self, done: _Optional[int] = ..., total: _Optional[int] = ...) -> None: ...

class Children(_message.Message):
    __slots__ = ("live", "done", "dead", "removed", "skipped")
    LIVE_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    live: int
    done: int
    dead: int
    removed: int
    skipped: int
    def __init__(self, live: _Optional[int] = ..., done: _Optional[int] = ..., dead: _Optional[int] = ..., removed: _Optional[int] = ..., skipped: _Optional[int] = ...) -> None: ...

class Source(_message.Message):
    __slots__ = ("queue", "id", "attempts")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    attempts: int
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., attempts: _Optional[int] = ...) -> None: ...

class PushRequest(_message.Message):
    __slots__ = ("queue", "items", "request", "must_exist", "one_time_name")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    ONE_TIME_NAME_FIELD_NUMBER: _ClassVar[int]
    queue: str
    items: _containers.RepeatedCompositeFieldContainer[NewItem]
    request: RequestName
    must_exist: bool
    one_time_name: str
    def __init__(self, queue: _Optional[str] = ..., items: _Optional[_Iterable[_Union[NewItem, _Mapping]]] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ..., must_exist: _Optional[bool] = ..., one_time_name: _Optional[str] = ...) -> None: ...

class PushResponse(_message.Message):
    __slots__ = ("ids", "sequence", "duplicate")
    IDS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    ids: _containers.RepeatedScalarFieldContainer[int]
    sequence: int
    duplicate: bool
    def __init__(self, ids: _Optional[_Iterable[int]] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("topic", "items", "request")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    topic: str
    items: _containers.RepeatedCompositeFieldContainer[NewItem]
    request: RequestName
    def __init__(self, topic: _Optional[str] = ..., items: _Optional[_Iterable[_Union[NewItem, _Mapping]]] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("stored", "sequence", "duplicate", "dropped")
    STORED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    stored: int
    sequence: int
    duplicate: bool
    dropped: int
    def __init__(self, stored: _Optional[int] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ..., dropped: _Optional[int] = ...) -> None: ...

class Batch(_message.Message):
    __slots__ = ("queue", "items", "topic", "siblings")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    items: _containers.RepeatedCompositeFieldContainer[NewItem]
    topic: str
    siblings: bool
    def __init__(self, queue: _Optional[str] = ..., items: _Optional[_Iterable[_Union[NewItem, _Mapping]]] = ..., topic: _Optional[str] = ..., siblings: _Optional[bool] = ...) -> None: ...

class CommitRequest(_message.Message):
    __slots__ = ("acks", "pushes", "request", "must_exist", "results", "exceed_limits")
    ACKS_FIELD_NUMBER: _ClassVar[int]
    PUSHES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    EXCEED_LIMITS_FIELD_NUMBER: _ClassVar[int]
    acks: _containers.RepeatedScalarFieldContainer[int]
    pushes: _containers.RepeatedCompositeFieldContainer[Batch]
    request: RequestName
    must_exist: bool
    results: _containers.RepeatedCompositeFieldContainer[NewResult]
    exceed_limits: bool
    def __init__(self, acks: _Optional[_Iterable[int]] = ..., pushes: _Optional[_Iterable[_Union[Batch, _Mapping]]] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ..., must_exist: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[NewResult, _Mapping]]] = ..., exceed_limits: _Optional[bool] = ...) -> None: ...

class NewResult(_message.Message):
    __slots__ = ("lease", "body", "json", "keep", "task", "typed", "progress")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    JSON_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TYPED_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    body: bytes
    json: str
    keep: _duration_pb2.Duration
    task: str
    typed: str
    progress: Progress
    def __init__(self, lease: _Optional[int] = ..., body: _Optional[bytes] = ..., json: _Optional[str] = ..., keep: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., task: _Optional[str] = ..., typed: _Optional[str] = ..., progress: _Optional[_Union[Progress, _Mapping]] = ...) -> None: ...

class CommitResponse(_message.Message):
    __slots__ = ("skipped", "duplicate", "sequence", "ids", "stored", "dropped")
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    skipped: int
    duplicate: bool
    sequence: int
    ids: _containers.RepeatedScalarFieldContainer[int]
    stored: int
    dropped: int
    def __init__(self, skipped: _Optional[int] = ..., duplicate: _Optional[bool] = ..., sequence: _Optional[int] = ..., ids: _Optional[_Iterable[int]] = ..., stored: _Optional[int] = ..., dropped: _Optional[int] = ...) -> None: ...

class ReceiveRequest(_message.Message):
    __slots__ = ("queues", "max_items", "lease_duration", "wait", "acks", "worker", "as_text", "must_exist", "runs", "keep_first_time", "try_id", "unanswered")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    MAX_ITEMS_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIRST_TIME_FIELD_NUMBER: _ClassVar[int]
    TRY_ID_FIELD_NUMBER: _ClassVar[int]
    UNANSWERED_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    max_items: int
    lease_duration: _duration_pb2.Duration
    wait: _duration_pb2.Duration
    acks: _containers.RepeatedScalarFieldContainer[int]
    worker: str
    as_text: bool
    must_exist: bool
    runs: bool
    keep_first_time: bool
    try_id: int
    unanswered: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., max_items: _Optional[int] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., acks: _Optional[_Iterable[int]] = ..., worker: _Optional[str] = ..., as_text: _Optional[bool] = ..., must_exist: _Optional[bool] = ..., runs: _Optional[bool] = ..., keep_first_time: _Optional[bool] = ..., try_id: _Optional[int] = ..., unanswered: _Optional[_Iterable[int]] = ...) -> None: ...

class ReceiveResponse(_message.Message):
    __slots__ = ("items", "sequence", "lost", "acks_done")
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    ACKS_DONE_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[Item]
    sequence: int
    lost: _containers.RepeatedScalarFieldContainer[int]
    acks_done: bool
    def __init__(self, items: _Optional[_Iterable[_Union[Item, _Mapping]]] = ..., sequence: _Optional[int] = ..., lost: _Optional[_Iterable[int]] = ..., acks_done: _Optional[bool] = ...) -> None: ...

class AckRequest(_message.Message):
    __slots__ = ("leases", "request", "queue", "ids")
    LEASES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedScalarFieldContainer[int]
    request: RequestName
    queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, leases: _Optional[_Iterable[int]] = ..., request: _Optional[_Union[RequestName, _Mapping]] = ..., queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ...) -> None: ...

class AckResponse(_message.Message):
    __slots__ = ("lost", "sequence", "duplicate")
    LOST_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    lost: _containers.RepeatedScalarFieldContainer[int]
    sequence: int
    duplicate: bool
    def __init__(self, lost: _Optional[_Iterable[int]] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class RenewRequest(_message.Message):
    __slots__ = ("leases", "lease_duration", "queue", "ids")
    LEASES_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedScalarFieldContainer[int]
    lease_duration: _duration_pb2.Duration
    queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, leases: _Optional[_Iterable[int]] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ...) -> None: ...

class RenewResponse(_message.Message):
    __slots__ = ("lost", "sequence")
    LOST_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    lost: _containers.RepeatedScalarFieldContainer[int]
    sequence: int
    def __init__(self, lost: _Optional[_Iterable[int]] = ..., sequence: _Optional[int] = ...) -> None: ...

class CheckLeasesRequest(_message.Message):
    __slots__ = ("leases",)
    LEASES_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, leases: _Optional[_Iterable[int]] = ...) -> None: ...

class CheckLeasesResponse(_message.Message):
    __slots__ = ("cancelled", "lost")
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    cancelled: _containers.RepeatedScalarFieldContainer[int]
    lost: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, cancelled: _Optional[_Iterable[int]] = ..., lost: _Optional[_Iterable[int]] = ...) -> None: ...

class ReleaseRequest(_message.Message):
    __slots__ = ("leases", "error", "delay", "untried", "dead", "queue", "ids", "snooze", "not_begun", "misfit")
    class Misfit(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        MISFIT_UNSPECIFIED: _ClassVar[ReleaseRequest.Misfit]
        MISFIT_CODE: _ClassVar[ReleaseRequest.Misfit]
        MISFIT_ROOM: _ClassVar[ReleaseRequest.Misfit]
    MISFIT_UNSPECIFIED: ReleaseRequest.Misfit
    MISFIT_CODE: ReleaseRequest.Misfit
    MISFIT_ROOM: ReleaseRequest.Misfit
    LEASES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    UNTRIED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    SNOOZE_FIELD_NUMBER: _ClassVar[int]
    NOT_BEGUN_FIELD_NUMBER: _ClassVar[int]
    MISFIT_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedScalarFieldContainer[int]
    error: str
    delay: _duration_pb2.Duration
    untried: bool
    dead: bool
    queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    snooze: bool
    not_begun: bool
    misfit: ReleaseRequest.Misfit
    def __init__(self, leases: _Optional[_Iterable[int]] = ..., error: _Optional[str] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., untried: _Optional[bool] = ..., dead: _Optional[bool] = ..., queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ..., snooze: _Optional[bool] = ..., not_begun: _Optional[bool] = ..., misfit: _Optional[_Union[ReleaseRequest.Misfit, str]] = ...) -> None: ...

class ReleaseResponse(_message.Message):
    __slots__ = ("lost", "sequence")
    LOST_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    lost: _containers.RepeatedScalarFieldContainer[int]
    sequence: int
    def __init__(self, lost: _Optional[_Iterable[int]] = ..., sequence: _Optional[int] = ...) -> None: ...

class AddTracebacksRequest(_message.Message):
    __slots__ = ("queue", "tracebacks")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TRACEBACKS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    tracebacks: _containers.RepeatedCompositeFieldContainer[Traceback]
    def __init__(self, queue: _Optional[str] = ..., tracebacks: _Optional[_Iterable[_Union[Traceback, _Mapping]]] = ...) -> None: ...

class Traceback(_message.Message):
    __slots__ = ("leases", "text", "digest")
    LEASES_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedScalarFieldContainer[int]
    text: str
    digest: bytes
    def __init__(self, leases: _Optional[_Iterable[int]] = ..., text: _Optional[str] = ..., digest: _Optional[bytes] = ...) -> None: ...

class AddTracebacksResponse(_message.Message):
    __slots__ = ("sequence",)
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    def __init__(self, sequence: _Optional[int] = ...) -> None: ...

class SaveRequest(_message.Message):
    __slots__ = ("lease", "version", "checkpoint", "progress", "children", "drop_results_through", "wait", "allow_siblings", "finished_step", "wait_for", "read_signal", "archive", "detached", "recovers")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    DROP_RESULTS_THROUGH_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    ALLOW_SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_STEP_FIELD_NUMBER: _ClassVar[int]
    WAIT_FOR_FIELD_NUMBER: _ClassVar[int]
    READ_SIGNAL_FIELD_NUMBER: _ClassVar[int]
    ARCHIVE_FIELD_NUMBER: _ClassVar[int]
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    RECOVERS_FIELD_NUMBER: _ClassVar[int]
    lease: int
    version: int
    checkpoint: bytes
    progress: Progress
    children: _containers.RepeatedCompositeFieldContainer[Batch]
    drop_results_through: int
    wait: int
    allow_siblings: bool
    finished_step: bool
    wait_for: SignalWait
    read_signal: int
    archive: bytes
    detached: bool
    recovers: bool
    def __init__(self, lease: _Optional[int] = ..., version: _Optional[int] = ..., checkpoint: _Optional[bytes] = ..., progress: _Optional[_Union[Progress, _Mapping]] = ..., children: _Optional[_Iterable[_Union[Batch, _Mapping]]] = ..., drop_results_through: _Optional[int] = ..., wait: _Optional[int] = ..., allow_siblings: _Optional[bool] = ..., finished_step: _Optional[bool] = ..., wait_for: _Optional[_Union[SignalWait, _Mapping]] = ..., read_signal: _Optional[int] = ..., archive: _Optional[bytes] = ..., detached: _Optional[bool] = ..., recovers: _Optional[bool] = ...) -> None: ...

class ReadArchiveRequest(_message.Message):
    __slots__ = ("lease", "offset", "of_failure")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    OF_FAILURE_FIELD_NUMBER: _ClassVar[int]
    lease: int
    offset: int
    of_failure: bool
    def __init__(self, lease: _Optional[int] = ..., offset: _Optional[int] = ..., of_failure: _Optional[bool] = ...) -> None: ...

class ReadArchiveResponse(_message.Message):
    __slots__ = ("data", "sequence")
    DATA_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    sequence: int
    def __init__(self, data: _Optional[bytes] = ..., sequence: _Optional[int] = ...) -> None: ...

class SaveResponse(_message.Message):
    __slots__ = ("children", "sequence", "duplicate", "waits")
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    children: Children
    sequence: int
    duplicate: bool
    waits: bool
    def __init__(self, children: _Optional[_Union[Children, _Mapping]] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ..., waits: _Optional[bool] = ...) -> None: ...

class ListResultsRequest(_message.Message):
    __slots__ = ("lease", "job", "after", "page_size", "join")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    JOIN_FIELD_NUMBER: _ClassVar[int]
    lease: int
    job: JobId
    after: int
    page_size: int
    join: Join
    def __init__(self, lease: _Optional[int] = ..., job: _Optional[_Union[JobId, _Mapping]] = ..., after: _Optional[int] = ..., page_size: _Optional[int] = ..., join: _Optional[_Union[Join, _Mapping]] = ...) -> None: ...

class Join(_message.Message):
    __slots__ = ("missing", "needed", "lost", "allow_failures", "bad_before", "skipped_before", "has_siblings")
    MISSING_FIELD_NUMBER: _ClassVar[int]
    NEEDED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    ALLOW_FAILURES_FIELD_NUMBER: _ClassVar[int]
    BAD_BEFORE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_BEFORE_FIELD_NUMBER: _ClassVar[int]
    HAS_SIBLINGS_FIELD_NUMBER: _ClassVar[int]
    missing: int
    needed: int
    lost: int
    allow_failures: bool
    bad_before: int
    skipped_before: int
    has_siblings: bool
    def __init__(self, missing: _Optional[int] = ..., needed: _Optional[int] = ..., lost: _Optional[int] = ..., allow_failures: _Optional[bool] = ..., bad_before: _Optional[int] = ..., skipped_before: _Optional[int] = ..., has_siblings: _Optional[bool] = ...) -> None: ...

class Verdict(_message.Message):
    __slots__ = ("bad", "skipped", "failed", "excused", "error")
    BAD_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    EXCUSED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    bad: int
    skipped: int
    failed: int
    excused: int
    error: str
    def __init__(self, bad: _Optional[int] = ..., skipped: _Optional[int] = ..., failed: _Optional[int] = ..., excused: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...

class ListResultsResponse(_message.Message):
    __slots__ = ("results", "more", "children", "sequence", "first_failure", "verdict")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    FIRST_FAILURE_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[ChildResult]
    more: bool
    children: Children
    sequence: int
    first_failure: Failure
    verdict: Verdict
    def __init__(self, results: _Optional[_Iterable[_Union[ChildResult, _Mapping]]] = ..., more: _Optional[bool] = ..., children: _Optional[_Union[Children, _Mapping]] = ..., sequence: _Optional[int] = ..., first_failure: _Optional[_Union[Failure, _Mapping]] = ..., verdict: _Optional[_Union[Verdict, _Mapping]] = ...) -> None: ...

class SendSignalRequest(_message.Message):
    __slots__ = ("queue", "id", "key", "name", "body", "text", "one_time_name", "key_scope", "task", "topics", "dry_run")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ONE_TIME_NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    key: str
    name: str
    body: bytes
    text: str
    one_time_name: str
    key_scope: str
    task: str
    topics: _containers.RepeatedScalarFieldContainer[str]
    dry_run: bool
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., key: _Optional[str] = ..., name: _Optional[str] = ..., body: _Optional[bytes] = ..., text: _Optional[str] = ..., one_time_name: _Optional[str] = ..., key_scope: _Optional[str] = ..., task: _Optional[str] = ..., topics: _Optional[_Iterable[str]] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class SendSignalResponse(_message.Message):
    __slots__ = ("id", "ended_wait", "sequence", "duplicate")
    ID_FIELD_NUMBER: _ClassVar[int]
    ENDED_WAIT_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    id: int
    ended_wait: bool
    sequence: int
    duplicate: bool
    def __init__(self, id: _Optional[int] = ..., ended_wait: _Optional[bool] = ..., sequence: _Optional[int] = ..., duplicate: _Optional[bool] = ...) -> None: ...

class ChangeFlowRequest(_message.Message):
    __slots__ = ("queue", "id", "key", "action", "page_token", "key_scope", "task", "topics", "dry_run")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ACTION_UNSPECIFIED: _ClassVar[ChangeFlowRequest.Action]
        ACTION_CANCEL: _ClassVar[ChangeFlowRequest.Action]
        ACTION_RETRY: _ClassVar[ChangeFlowRequest.Action]
        ACTION_RESTART: _ClassVar[ChangeFlowRequest.Action]
        ACTION_RESUME: _ClassVar[ChangeFlowRequest.Action]
    ACTION_UNSPECIFIED: ChangeFlowRequest.Action
    ACTION_CANCEL: ChangeFlowRequest.Action
    ACTION_RETRY: ChangeFlowRequest.Action
    ACTION_RESTART: ChangeFlowRequest.Action
    ACTION_RESUME: ChangeFlowRequest.Action
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    key: str
    action: ChangeFlowRequest.Action
    page_token: str
    key_scope: str
    task: str
    topics: _containers.RepeatedScalarFieldContainer[str]
    dry_run: bool
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., key: _Optional[str] = ..., action: _Optional[_Union[ChangeFlowRequest.Action, str]] = ..., page_token: _Optional[str] = ..., key_scope: _Optional[str] = ..., task: _Optional[str] = ..., topics: _Optional[_Iterable[str]] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class ChangeFlowResponse(_message.Message):
    __slots__ = ("jobs", "descendants", "unreached", "gone", "next_page_token", "sequence", "skipped", "left_dead", "ids")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    DESCENDANTS_FIELD_NUMBER: _ClassVar[int]
    UNREACHED_FIELD_NUMBER: _ClassVar[int]
    GONE_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    jobs: int
    descendants: int
    unreached: int
    gone: int
    next_page_token: str
    sequence: int
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, jobs: _Optional[int] = ..., descendants: _Optional[int] = ..., unreached: _Optional[int] = ..., gone: _Optional[int] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ..., ids: _Optional[_Iterable[int]] = ...) -> None: ...

class ChildResult(_message.Message):
    __slots__ = ("number", "body", "body_lost")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    BODY_LOST_FIELD_NUMBER: _ClassVar[int]
    number: int
    body: bytes
    body_lost: bool
    def __init__(self, number: _Optional[int] = ..., body: _Optional[bytes] = ..., body_lost: _Optional[bool] = ...) -> None: ...

class SetQueueRequest(_message.Message):
    __slots__ = ("queue", "paused", "lease_duration", "max_attempts", "policy", "must_exist", "must_be_new", "annotations", "remove_annotations", "on_failure", "as_override", "clear_overrides", "task_attempts", "default_attempts", "override_declared", "undoes", "remove_undoes")
    class AnnotationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class OnFailureEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    class TaskAttemptsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class UndoesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    MUST_BE_NEW_FIELD_NUMBER: _ClassVar[int]
    ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    REMOVE_ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    AS_OVERRIDE_FIELD_NUMBER: _ClassVar[int]
    CLEAR_OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    TASK_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    OVERRIDE_DECLARED_FIELD_NUMBER: _ClassVar[int]
    UNDOES_FIELD_NUMBER: _ClassVar[int]
    REMOVE_UNDOES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    paused: bool
    lease_duration: _duration_pb2.Duration
    max_attempts: int
    policy: Policy
    must_exist: bool
    must_be_new: bool
    annotations: _containers.ScalarMap[str, str]
    remove_annotations: _containers.RepeatedScalarFieldContainer[str]
    on_failure: _containers.ScalarMap[str, bool]
    as_override: bool
    clear_overrides: _containers.RepeatedScalarFieldContainer[str]
    task_attempts: _containers.ScalarMap[str, int]
    default_attempts: bool
    override_declared: bool
    undoes: _containers.ScalarMap[str, bool]
    remove_undoes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, queue: _Optional[str] = ..., paused: _Optional[bool] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_attempts: _Optional[int] = ..., policy: _Optional[_Union[Policy, _Mapping]] = ..., must_exist: _Optional[bool] = ..., must_be_new: _Optional[bool] = ..., annotations: _Optional[_Mapping[str, str]] = ..., remove_annotations: _Optional[_Iterable[str]] = ..., on_failure: _Optional[_Mapping[str, bool]] = ..., as_override: _Optional[bool] = ..., clear_overrides: _Optional[_Iterable[str]] = ..., task_attempts: _Optional[_Mapping[str, int]] = ..., default_attempts: _Optional[bool] = ..., override_declared: _Optional[bool] = ..., undoes: _Optional[_Mapping[str, bool]] = ..., remove_undoes: _Optional[_Iterable[str]] = ...) -> None: ...

class Policy(_message.Message):
    __slots__ = ("max_items", "max_bytes", "max_leased", "max_per_hour", "max_leased_per_group", "retry_delay", "max_retry_delay", "retry_jitter", "keep_keys", "keep_dead", "rate", "max_age", "max_idle", "key_window", "dead_queue", "rate_per_group", "exempt_wakes", "keep_arguments")
    MAX_ITEMS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_LEASED_FIELD_NUMBER: _ClassVar[int]
    MAX_PER_HOUR_FIELD_NUMBER: _ClassVar[int]
    MAX_LEASED_PER_GROUP_FIELD_NUMBER: _ClassVar[int]
    RETRY_DELAY_FIELD_NUMBER: _ClassVar[int]
    MAX_RETRY_DELAY_FIELD_NUMBER: _ClassVar[int]
    RETRY_JITTER_FIELD_NUMBER: _ClassVar[int]
    KEEP_KEYS_FIELD_NUMBER: _ClassVar[int]
    KEEP_DEAD_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_FIELD_NUMBER: _ClassVar[int]
    MAX_IDLE_FIELD_NUMBER: _ClassVar[int]
    KEY_WINDOW_FIELD_NUMBER: _ClassVar[int]
    DEAD_QUEUE_FIELD_NUMBER: _ClassVar[int]
    RATE_PER_GROUP_FIELD_NUMBER: _ClassVar[int]
    EXEMPT_WAKES_FIELD_NUMBER: _ClassVar[int]
    KEEP_ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    max_items: int
    max_bytes: int
    max_leased: int
    max_per_hour: int
    max_leased_per_group: int
    retry_delay: _duration_pb2.Duration
    max_retry_delay: _duration_pb2.Duration
    retry_jitter: bool
    keep_keys: _duration_pb2.Duration
    keep_dead: _duration_pb2.Duration
    rate: Rate
    max_age: _duration_pb2.Duration
    max_idle: _duration_pb2.Duration
    key_window: _duration_pb2.Duration
    dead_queue: str
    rate_per_group: Rate
    exempt_wakes: bool
    keep_arguments: bool
    def __init__(self, max_items: _Optional[int] = ..., max_bytes: _Optional[int] = ..., max_leased: _Optional[int] = ..., max_per_hour: _Optional[int] = ..., max_leased_per_group: _Optional[int] = ..., retry_delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_retry_delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retry_jitter: _Optional[bool] = ..., keep_keys: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep_dead: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., rate: _Optional[_Union[Rate, _Mapping]] = ..., max_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_idle: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., key_window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., dead_queue: _Optional[str] = ..., rate_per_group: _Optional[_Union[Rate, _Mapping]] = ..., exempt_wakes: _Optional[bool] = ..., keep_arguments: _Optional[bool] = ...) -> None: ...

class Rate(_message.Message):
    __slots__ = ("count", "period", "burst")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    count: int
    period: _duration_pb2.Duration
    burst: int
    def __init__(self, count: _Optional[int] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., burst: _Optional[int] = ...) -> None: ...

class SetQueueResponse(_message.Message):
    __slots__ = ("queue", "sequence")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    queue: Queue
    sequence: int
    def __init__(self, queue: _Optional[_Union[Queue, _Mapping]] = ..., sequence: _Optional[int] = ...) -> None: ...

class Queue(_message.Message):
    __slots__ = ("name", "queue_id", "paused", "lease_duration", "max_attempts", "ready", "leased", "delayed", "dead", "policy", "bytes", "annotations", "children", "waiting_parents", "waiting_for_signals", "on_failure", "overrides", "task_attempts", "default_attempts", "undoes")
    class AnnotationsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class TaskAttemptsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class UndoesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    LEASED_FIELD_NUMBER: _ClassVar[int]
    DELAYED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    CHILDREN_FIELD_NUMBER: _ClassVar[int]
    WAITING_PARENTS_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_SIGNALS_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    TASK_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    UNDOES_FIELD_NUMBER: _ClassVar[int]
    name: str
    queue_id: int
    paused: bool
    lease_duration: _duration_pb2.Duration
    max_attempts: int
    ready: int
    leased: int
    delayed: int
    dead: int
    policy: Policy
    bytes: int
    annotations: _containers.ScalarMap[str, str]
    children: int
    waiting_parents: int
    waiting_for_signals: int
    on_failure: _containers.RepeatedScalarFieldContainer[str]
    overrides: Overrides
    task_attempts: _containers.ScalarMap[str, int]
    default_attempts: bool
    undoes: _containers.ScalarMap[str, bool]
    def __init__(self, name: _Optional[str] = ..., queue_id: _Optional[int] = ..., paused: _Optional[bool] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_attempts: _Optional[int] = ..., ready: _Optional[int] = ..., leased: _Optional[int] = ..., delayed: _Optional[int] = ..., dead: _Optional[int] = ..., policy: _Optional[_Union[Policy, _Mapping]] = ..., bytes: _Optional[int] = ..., annotations: _Optional[_Mapping[str, str]] = ..., children: _Optional[int] = ..., waiting_parents: _Optional[int] = ..., waiting_for_signals: _Optional[int] = ..., on_failure: _Optional[_Iterable[str]] = ..., overrides: _Optional[_Union[Overrides, _Mapping]] = ..., task_attempts: _Optional[_Mapping[str, int]] = ..., default_attempts: _Optional[bool] = ..., undoes: _Optional[_Mapping[str, bool]] = ...) -> None: ...

class Overrides(_message.Message):
    __slots__ = ("settings", "paused", "lease_duration", "max_attempts", "policy")
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    LEASE_DURATION_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    settings: _containers.RepeatedScalarFieldContainer[str]
    paused: bool
    lease_duration: _duration_pb2.Duration
    max_attempts: int
    policy: Policy
    def __init__(self, settings: _Optional[_Iterable[str]] = ..., paused: _Optional[bool] = ..., lease_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_attempts: _Optional[int] = ..., policy: _Optional[_Union[Policy, _Mapping]] = ...) -> None: ...

class GetQueueRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class GetQueueResponse(_message.Message):
    __slots__ = ("queue", "sequence")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    queue: Queue
    sequence: int
    def __init__(self, queue: _Optional[_Union[Queue, _Mapping]] = ..., sequence: _Optional[int] = ...) -> None: ...

class DeleteQueueRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class DeleteQueueResponse(_message.Message):
    __slots__ = ("sequence",)
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    def __init__(self, sequence: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("prefix", "page_size", "page_token")
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    prefix: str
    page_size: int
    page_token: str
    def __init__(self, prefix: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues", "next_page_token", "sequence")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[Queue]
    next_page_token: str
    sequence: int
    def __init__(self, queues: _Optional[_Iterable[_Union[Queue, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class ListItemsRequest(_message.Message):
    __slots__ = ("queue", "state", "page_size", "page_token", "as_text")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    state: Item.State
    page_size: int
    page_token: str
    as_text: bool
    def __init__(self, queue: _Optional[str] = ..., state: _Optional[_Union[Item.State, str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., as_text: _Optional[bool] = ...) -> None: ...

class ListItemsResponse(_message.Message):
    __slots__ = ("items", "next_page_token", "sequence")
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[Item]
    next_page_token: str
    sequence: int
    def __init__(self, items: _Optional[_Iterable[_Union[Item, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class GetJobRequest(_message.Message):
    __slots__ = ("queue", "id", "key", "key_scope", "task", "topics", "wait", "as_text")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    key: str
    key_scope: str
    task: str
    topics: _containers.RepeatedScalarFieldContainer[str]
    wait: _duration_pb2.Duration
    as_text: bool
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., key: _Optional[str] = ..., key_scope: _Optional[str] = ..., task: _Optional[str] = ..., topics: _Optional[_Iterable[str]] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., as_text: _Optional[bool] = ...) -> None: ...

class GetJobResponse(_message.Message):
    __slots__ = ("state", "id", "item", "result", "progress", "error", "sequence")
    class State(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATE_UNSPECIFIED: _ClassVar[GetJobResponse.State]
        STATE_READY: _ClassVar[GetJobResponse.State]
        STATE_RUNNING: _ClassVar[GetJobResponse.State]
        STATE_DELAYED: _ClassVar[GetJobResponse.State]
        STATE_WAITING: _ClassVar[GetJobResponse.State]
        STATE_DEAD: _ClassVar[GetJobResponse.State]
        STATE_DONE: _ClassVar[GetJobResponse.State]
        STATE_GONE: _ClassVar[GetJobResponse.State]
    STATE_UNSPECIFIED: GetJobResponse.State
    STATE_READY: GetJobResponse.State
    STATE_RUNNING: GetJobResponse.State
    STATE_DELAYED: GetJobResponse.State
    STATE_WAITING: GetJobResponse.State
    STATE_DEAD: GetJobResponse.State
    STATE_DONE: GetJobResponse.State
    STATE_GONE: GetJobResponse.State
    STATE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    state: GetJobResponse.State
    id: int
    item: Item
    result: JobResult
    progress: Progress
    error: str
    sequence: int
    def __init__(self, state: _Optional[_Union[GetJobResponse.State, str]] = ..., id: _Optional[int] = ..., item: _Optional[_Union[Item, _Mapping]] = ..., result: _Optional[_Union[JobResult, _Mapping]] = ..., progress: _Optional[_Union[Progress, _Mapping]] = ..., error: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class JobResult(_message.Message):
    __slots__ = ("json", "task", "typed", "lost")
    JSON_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    TYPED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    json: str
    task: str
    typed: str
    lost: bool
    def __init__(self, json: _Optional[str] = ..., task: _Optional[str] = ..., typed: _Optional[str] = ..., lost: _Optional[bool] = ...) -> None: ...

class GetItemRequest(_message.Message):
    __slots__ = ("queue", "id", "key", "as_text", "key_scope")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    id: int
    key: str
    as_text: bool
    key_scope: str
    def __init__(self, queue: _Optional[str] = ..., id: _Optional[int] = ..., key: _Optional[str] = ..., as_text: _Optional[bool] = ..., key_scope: _Optional[str] = ...) -> None: ...

class GetItemResponse(_message.Message):
    __slots__ = ("item", "sequence")
    ITEM_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    item: Item
    sequence: int
    def __init__(self, item: _Optional[_Union[Item, _Mapping]] = ..., sequence: _Optional[int] = ...) -> None: ...

class ItemFilter(_message.Message):
    __slots__ = ("states", "group", "key", "error", "error_pattern", "headers", "since_time", "before_time", "cause", "source_queue", "source_ids", "task", "body", "parent", "has_children")
    class Cause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CAUSE_UNSPECIFIED: _ClassVar[ItemFilter.Cause]
        CAUSE_FAILED: _ClassVar[ItemFilter.Cause]
        CAUSE_EXPIRED: _ClassVar[ItemFilter.Cause]
        CAUSE_CANCELLED: _ClassVar[ItemFilter.Cause]
    CAUSE_UNSPECIFIED: ItemFilter.Cause
    CAUSE_FAILED: ItemFilter.Cause
    CAUSE_EXPIRED: ItemFilter.Cause
    CAUSE_CANCELLED: ItemFilter.Cause
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    STATES_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ERROR_PATTERN_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    SINCE_TIME_FIELD_NUMBER: _ClassVar[int]
    BEFORE_TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_QUEUE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_IDS_FIELD_NUMBER: _ClassVar[int]
    TASK_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    HAS_CHILDREN_FIELD_NUMBER: _ClassVar[int]
    states: _containers.RepeatedScalarFieldContainer[Item.State]
    group: str
    key: str
    error: str
    error_pattern: str
    headers: _containers.ScalarMap[str, str]
    since_time: _timestamp_pb2.Timestamp
    before_time: _timestamp_pb2.Timestamp
    cause: ItemFilter.Cause
    source_queue: str
    source_ids: _containers.RepeatedScalarFieldContainer[int]
    task: str
    body: str
    parent: JobId
    has_children: bool
    def __init__(self, states: _Optional[_Iterable[_Union[Item.State, str]]] = ..., group: _Optional[str] = ..., key: _Optional[str] = ..., error: _Optional[str] = ..., error_pattern: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., since_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., before_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[_Union[ItemFilter.Cause, str]] = ..., source_queue: _Optional[str] = ..., source_ids: _Optional[_Iterable[int]] = ..., task: _Optional[str] = ..., body: _Optional[str] = ..., parent: _Optional[_Union[JobId, _Mapping]] = ..., has_children: _Optional[bool] = ...) -> None: ...

class FindItemsRequest(_message.Message):
    __slots__ = ("queue", "filter", "page_size", "page_token", "as_text", "ids_only", "with_places")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    IDS_ONLY_FIELD_NUMBER: _ClassVar[int]
    WITH_PLACES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    filter: ItemFilter
    page_size: int
    page_token: str
    as_text: bool
    ids_only: bool
    with_places: bool
    def __init__(self, queue: _Optional[str] = ..., filter: _Optional[_Union[ItemFilter, _Mapping]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., as_text: _Optional[bool] = ..., ids_only: _Optional[bool] = ..., with_places: _Optional[bool] = ...) -> None: ...

class FindItemsResponse(_message.Message):
    __slots__ = ("items", "next_page_token", "sequence", "ids", "next_lease", "places")
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_LEASE_FIELD_NUMBER: _ClassVar[int]
    PLACES_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[Item]
    next_page_token: str
    sequence: int
    ids: _containers.RepeatedScalarFieldContainer[int]
    next_lease: int
    places: _containers.RepeatedCompositeFieldContainer[GroupPlace]
    def __init__(self, items: _Optional[_Iterable[_Union[Item, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ..., ids: _Optional[_Iterable[int]] = ..., next_lease: _Optional[int] = ..., places: _Optional[_Iterable[_Union[GroupPlace, _Mapping]]] = ...) -> None: ...

class GroupPlace(_message.Message):
    __slots__ = ("behind", "turn")
    BEHIND_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    behind: int
    turn: int
    def __init__(self, behind: _Optional[int] = ..., turn: _Optional[int] = ...) -> None: ...

class ChangeJobsRequest(_message.Message):
    __slots__ = ("queue", "change", "filter", "ids", "dry_run", "page_token", "to_queue", "mode", "failed_only", "with_descendants", "without_letters", "limit")
    class Change(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CHANGE_UNSPECIFIED: _ClassVar[ChangeJobsRequest.Change]
        CHANGE_RETRY: _ClassVar[ChangeJobsRequest.Change]
        CHANGE_RETRY_NOW: _ClassVar[ChangeJobsRequest.Change]
        CHANGE_CANCEL: _ClassVar[ChangeJobsRequest.Change]
        CHANGE_REMOVE: _ClassVar[ChangeJobsRequest.Change]
        CHANGE_MOVE: _ClassVar[ChangeJobsRequest.Change]
    CHANGE_UNSPECIFIED: ChangeJobsRequest.Change
    CHANGE_RETRY: ChangeJobsRequest.Change
    CHANGE_RETRY_NOW: ChangeJobsRequest.Change
    CHANGE_CANCEL: ChangeJobsRequest.Change
    CHANGE_REMOVE: ChangeJobsRequest.Change
    CHANGE_MOVE: ChangeJobsRequest.Change
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TO_QUEUE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    FAILED_ONLY_FIELD_NUMBER: _ClassVar[int]
    WITH_DESCENDANTS_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_LETTERS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    change: ChangeJobsRequest.Change
    filter: ItemFilter
    ids: _containers.RepeatedScalarFieldContainer[int]
    dry_run: bool
    page_token: str
    to_queue: str
    mode: RetryMode
    failed_only: bool
    with_descendants: bool
    without_letters: bool
    limit: int
    def __init__(self, queue: _Optional[str] = ..., change: _Optional[_Union[ChangeJobsRequest.Change, str]] = ..., filter: _Optional[_Union[ItemFilter, _Mapping]] = ..., ids: _Optional[_Iterable[int]] = ..., dry_run: _Optional[bool] = ..., page_token: _Optional[str] = ..., to_queue: _Optional[str] = ..., mode: _Optional[_Union[RetryMode, str]] = ..., failed_only: _Optional[bool] = ..., with_descendants: _Optional[bool] = ..., without_letters: _Optional[bool] = ..., limit: _Optional[int] = ...) -> None: ...

class ChangeJobsResponse(_message.Message):
    __slots__ = ("found", "changed", "left_out", "skipped", "left_dead", "next_page_token", "start_token", "parents", "descendants", "sleeping", "key_owners", "freed_keys", "sequence", "letters")
    FOUND_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    START_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PARENTS_FIELD_NUMBER: _ClassVar[int]
    DESCENDANTS_FIELD_NUMBER: _ClassVar[int]
    SLEEPING_FIELD_NUMBER: _ClassVar[int]
    KEY_OWNERS_FIELD_NUMBER: _ClassVar[int]
    FREED_KEYS_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    LETTERS_FIELD_NUMBER: _ClassVar[int]
    found: int
    changed: int
    left_out: _containers.RepeatedCompositeFieldContainer[LeftOut]
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    next_page_token: str
    start_token: str
    parents: int
    descendants: int
    sleeping: int
    key_owners: _containers.RepeatedScalarFieldContainer[str]
    freed_keys: int
    sequence: int
    letters: int
    def __init__(self, found: _Optional[int] = ..., changed: _Optional[int] = ..., left_out: _Optional[_Iterable[_Union[LeftOut, _Mapping]]] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., start_token: _Optional[str] = ..., parents: _Optional[int] = ..., descendants: _Optional[int] = ..., sleeping: _Optional[int] = ..., key_owners: _Optional[_Iterable[str]] = ..., freed_keys: _Optional[int] = ..., sequence: _Optional[int] = ..., letters: _Optional[int] = ...) -> None: ...

class LeftOut(_message.Message):
    __slots__ = ("why", "count", "message")
    class Why(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        WHY_UNSPECIFIED: _ClassVar[LeftOut.Why]
        WHY_CANCELLED: _ClassVar[LeftOut.Why]
        WHY_EXPIRED: _ClassVar[LeftOut.Why]
        WHY_ERROR_NOT_KEPT: _ClassVar[LeftOut.Why]
        WHY_HANDLER: _ClassVar[LeftOut.Why]
        WHY_WAITING: _ClassVar[LeftOut.Why]
        WHY_IN_FLOW: _ClassVar[LeftOut.Why]
        WHY_NO_SOURCE: _ClassVar[LeftOut.Why]
        WHY_NO_SUCH_JOB: _ClassVar[LeftOut.Why]
        WHY_UNCHANGED: _ClassVar[LeftOut.Why]
        WHY_NOT_ALLOWED: _ClassVar[LeftOut.Why]
        WHY_LETTERS_HIDDEN: _ClassVar[LeftOut.Why]
        WHY_REMOVED: _ClassVar[LeftOut.Why]
        WHY_SETTLING: _ClassVar[LeftOut.Why]
        WHY_OUT_OF_REACH: _ClassVar[LeftOut.Why]
        WHY_MUST_GO_BACK: _ClassVar[LeftOut.Why]
    WHY_UNSPECIFIED: LeftOut.Why
    WHY_CANCELLED: LeftOut.Why
    WHY_EXPIRED: LeftOut.Why
    WHY_ERROR_NOT_KEPT: LeftOut.Why
    WHY_HANDLER: LeftOut.Why
    WHY_WAITING: LeftOut.Why
    WHY_IN_FLOW: LeftOut.Why
    WHY_NO_SOURCE: LeftOut.Why
    WHY_NO_SUCH_JOB: LeftOut.Why
    WHY_UNCHANGED: LeftOut.Why
    WHY_NOT_ALLOWED: LeftOut.Why
    WHY_LETTERS_HIDDEN: LeftOut.Why
    WHY_REMOVED: LeftOut.Why
    WHY_SETTLING: LeftOut.Why
    WHY_OUT_OF_REACH: LeftOut.Why
    WHY_MUST_GO_BACK: LeftOut.Why
    WHY_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    why: LeftOut.Why
    count: int
    message: str
    def __init__(self, why: _Optional[_Union[LeftOut.Why, str]] = ..., count: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class ChangeItemsRequest(_message.Message):
    __slots__ = ("queue", "action", "ids", "states", "before_lease", "mode", "failed_only")
    class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ACTION_UNSPECIFIED: _ClassVar[ChangeItemsRequest.Action]
        ACTION_RETRY: _ClassVar[ChangeItemsRequest.Action]
        ACTION_RETRY_NOW: _ClassVar[ChangeItemsRequest.Action]
        ACTION_CANCEL: _ClassVar[ChangeItemsRequest.Action]
        ACTION_REMOVE: _ClassVar[ChangeItemsRequest.Action]
    ACTION_UNSPECIFIED: ChangeItemsRequest.Action
    ACTION_RETRY: ChangeItemsRequest.Action
    ACTION_RETRY_NOW: ChangeItemsRequest.Action
    ACTION_CANCEL: ChangeItemsRequest.Action
    ACTION_REMOVE: ChangeItemsRequest.Action
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    STATES_FIELD_NUMBER: _ClassVar[int]
    BEFORE_LEASE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    FAILED_ONLY_FIELD_NUMBER: _ClassVar[int]
    queue: str
    action: ChangeItemsRequest.Action
    ids: _containers.RepeatedScalarFieldContainer[int]
    states: _containers.RepeatedScalarFieldContainer[Item.State]
    before_lease: int
    mode: RetryMode
    failed_only: bool
    def __init__(self, queue: _Optional[str] = ..., action: _Optional[_Union[ChangeItemsRequest.Action, str]] = ..., ids: _Optional[_Iterable[int]] = ..., states: _Optional[_Iterable[_Union[Item.State, str]]] = ..., before_lease: _Optional[int] = ..., mode: _Optional[_Union[RetryMode, str]] = ..., failed_only: _Optional[bool] = ...) -> None: ...

class ChangeItemsResponse(_message.Message):
    __slots__ = ("changed", "sequence", "skipped", "left_dead")
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    changed: int
    sequence: int
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    def __init__(self, changed: _Optional[int] = ..., sequence: _Optional[int] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ...) -> None: ...

class GetKeyRequest(_message.Message):
    __slots__ = ("queue", "key", "key_scope")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    key: str
    key_scope: str
    def __init__(self, queue: _Optional[str] = ..., key: _Optional[str] = ..., key_scope: _Optional[str] = ...) -> None: ...

class GetKeyResponse(_message.Message):
    __slots__ = ("taken", "sequence", "holder", "kept_for")
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    KEPT_FOR_FIELD_NUMBER: _ClassVar[int]
    taken: bool
    sequence: int
    holder: int
    kept_for: _duration_pb2.Duration
    def __init__(self, taken: _Optional[bool] = ..., sequence: _Optional[int] = ..., holder: _Optional[int] = ..., kept_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class FreeKeyRequest(_message.Message):
    __slots__ = ("queue", "key", "oldest", "key_scope")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIELD_NUMBER: _ClassVar[int]
    KEY_SCOPE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    key: str
    oldest: bool
    key_scope: str
    def __init__(self, queue: _Optional[str] = ..., key: _Optional[str] = ..., oldest: _Optional[bool] = ..., key_scope: _Optional[str] = ...) -> None: ...

class FreeKeyResponse(_message.Message):
    __slots__ = ("freed", "sequence", "count")
    FREED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    freed: bool
    sequence: int
    count: int
    def __init__(self, freed: _Optional[bool] = ..., sequence: _Optional[int] = ..., count: _Optional[int] = ...) -> None: ...

class RemoveItemsRequest(_message.Message):
    __slots__ = ("queue", "ids", "state", "key")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    state: Item.State
    key: str
    def __init__(self, queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ..., state: _Optional[_Union[Item.State, str]] = ..., key: _Optional[str] = ...) -> None: ...

class RemoveItemsResponse(_message.Message):
    __slots__ = ("removed", "sequence")
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    removed: int
    sequence: int
    def __init__(self, removed: _Optional[int] = ..., sequence: _Optional[int] = ...) -> None: ...

class LeftDead(_message.Message):
    __slots__ = ("reason", "count", "id", "message")
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        REASON_UNSPECIFIED: _ClassVar[LeftDead.Reason]
        REASON_FLOW_ENDED: _ClassVar[LeftDead.Reason]
        REASON_OUTDATED: _ClassVar[LeftDead.Reason]
        REASON_KEY_USED: _ClassVar[LeftDead.Reason]
        REASON_UNDOES_NOT_SET: _ClassVar[LeftDead.Reason]
        REASON_NOT_UNDONE: _ClassVar[LeftDead.Reason]
        REASON_GONE: _ClassVar[LeftDead.Reason]
        REASON_OUT_OF_REACH: _ClassVar[LeftDead.Reason]
    REASON_UNSPECIFIED: LeftDead.Reason
    REASON_FLOW_ENDED: LeftDead.Reason
    REASON_OUTDATED: LeftDead.Reason
    REASON_KEY_USED: LeftDead.Reason
    REASON_UNDOES_NOT_SET: LeftDead.Reason
    REASON_NOT_UNDONE: LeftDead.Reason
    REASON_GONE: LeftDead.Reason
    REASON_OUT_OF_REACH: LeftDead.Reason
    REASON_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    reason: LeftDead.Reason
    count: int
    id: int
    message: str
    def __init__(self, reason: _Optional[_Union[LeftDead.Reason, str]] = ..., count: _Optional[int] = ..., id: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class RetryItemsRequest(_message.Message):
    __slots__ = ("queue", "ids")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ...) -> None: ...

class RetryItemsResponse(_message.Message):
    __slots__ = ("retried", "sequence", "skipped", "left_dead")
    RETRIED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    retried: int
    sequence: int
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    def __init__(self, retried: _Optional[int] = ..., sequence: _Optional[int] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ...) -> None: ...

class MoveItemsRequest(_message.Message):
    __slots__ = ("queue", "to_queue", "page_size", "page_token", "with_delayed")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TO_QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    WITH_DELAYED_FIELD_NUMBER: _ClassVar[int]
    queue: str
    to_queue: str
    page_size: int
    page_token: str
    with_delayed: bool
    def __init__(self, queue: _Optional[str] = ..., to_queue: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., with_delayed: _Optional[bool] = ...) -> None: ...

class MoveItemsResponse(_message.Message):
    __slots__ = ("moved", "sequence", "stayed", "next_page_token", "skipped", "left_dead")
    MOVED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    STAYED_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    moved: int
    sequence: int
    stayed: int
    next_page_token: str
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    def __init__(self, moved: _Optional[int] = ..., sequence: _Optional[int] = ..., stayed: _Optional[int] = ..., next_page_token: _Optional[str] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ...) -> None: ...

class MoveItemsByIdRequest(_message.Message):
    __slots__ = ("queue", "to_queue", "ids", "mode")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TO_QUEUE_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    to_queue: str
    ids: _containers.RepeatedScalarFieldContainer[int]
    mode: RetryMode
    def __init__(self, queue: _Optional[str] = ..., to_queue: _Optional[str] = ..., ids: _Optional[_Iterable[int]] = ..., mode: _Optional[_Union[RetryMode, str]] = ...) -> None: ...

class MoveItemsByIdResponse(_message.Message):
    __slots__ = ("moved", "sequence", "skipped", "left_dead")
    MOVED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LEFT_DEAD_FIELD_NUMBER: _ClassVar[int]
    moved: int
    sequence: int
    skipped: int
    left_dead: _containers.RepeatedCompositeFieldContainer[LeftDead]
    def __init__(self, moved: _Optional[int] = ..., sequence: _Optional[int] = ..., skipped: _Optional[int] = ..., left_dead: _Optional[_Iterable[_Union[LeftDead, _Mapping]]] = ...) -> None: ...

class Schedule(_message.Message):
    __slots__ = ("queue", "name", "cron", "time_zone", "item", "next_time", "last_time", "skipped", "last_skipped_time")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CRON_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    NEXT_TIME_FIELD_NUMBER: _ClassVar[int]
    LAST_TIME_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    LAST_SKIPPED_TIME_FIELD_NUMBER: _ClassVar[int]
    queue: str
    name: str
    cron: str
    time_zone: str
    item: NewItem
    next_time: _timestamp_pb2.Timestamp
    last_time: _timestamp_pb2.Timestamp
    skipped: int
    last_skipped_time: _timestamp_pb2.Timestamp
    def __init__(self, queue: _Optional[str] = ..., name: _Optional[str] = ..., cron: _Optional[str] = ..., time_zone: _Optional[str] = ..., item: _Optional[_Union[NewItem, _Mapping]] = ..., next_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., skipped: _Optional[int] = ..., last_skipped_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class SetScheduleRequest(_message.Message):
    __slots__ = ("schedule",)
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    schedule: Schedule
    def __init__(self, schedule: _Optional[_Union[Schedule, _Mapping]] = ...) -> None: ...

class SetScheduleResponse(_message.Message):
    __slots__ = ("schedule", "sequence")
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    schedule: Schedule
    sequence: int
    def __init__(self, schedule: _Optional[_Union[Schedule, _Mapping]] = ..., sequence: _Optional[int] = ...) -> None: ...

class DeleteScheduleRequest(_message.Message):
    __slots__ = ("queue", "name")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    queue: str
    name: str
    def __init__(self, queue: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class DeleteScheduleResponse(_message.Message):
    __slots__ = ("sequence",)
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    def __init__(self, sequence: _Optional[int] = ...) -> None: ...

class ListSchedulesRequest(_message.Message):
    __slots__ = ("queue", "page_size", "page_token", "as_text")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    page_size: int
    page_token: str
    as_text: bool
    def __init__(self, queue: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., as_text: _Optional[bool] = ...) -> None: ...

class ListSchedulesResponse(_message.Message):
    __slots__ = ("schedules", "next_page_token", "sequence")
    SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    schedules: _containers.RepeatedCompositeFieldContainer[Schedule]
    next_page_token: str
    sequence: int
    def __init__(self, schedules: _Optional[_Iterable[_Union[Schedule, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class Subscription(_message.Message):
    __slots__ = ("queue", "pattern", "lossy")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    LOSSY_FIELD_NUMBER: _ClassVar[int]
    queue: str
    pattern: str
    lossy: bool
    def __init__(self, queue: _Optional[str] = ..., pattern: _Optional[str] = ..., lossy: _Optional[bool] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("subscription",)
    SUBSCRIPTION_FIELD_NUMBER: _ClassVar[int]
    subscription: Subscription
    def __init__(self, subscription: _Optional[_Union[Subscription, _Mapping]] = ...) -> None: ...

class SubscribeResponse(_message.Message):
    __slots__ = ("created", "sequence", "warning")
    CREATED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    created: bool
    sequence: int
    warning: str
    def __init__(self, created: _Optional[bool] = ..., sequence: _Optional[int] = ..., warning: _Optional[str] = ...) -> None: ...

class UnsubscribeRequest(_message.Message):
    __slots__ = ("queue", "pattern")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    queue: str
    pattern: str
    def __init__(self, queue: _Optional[str] = ..., pattern: _Optional[str] = ...) -> None: ...

class UnsubscribeResponse(_message.Message):
    __slots__ = ("removed", "sequence")
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    removed: bool
    sequence: int
    def __init__(self, removed: _Optional[bool] = ..., sequence: _Optional[int] = ...) -> None: ...

class ListSubscriptionsRequest(_message.Message):
    __slots__ = ("queue", "topic", "page_size", "page_token")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    queue: str
    topic: str
    page_size: int
    page_token: str
    def __init__(self, queue: _Optional[str] = ..., topic: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListSubscriptionsResponse(_message.Message):
    __slots__ = ("subscriptions", "next_page_token", "sequence")
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    subscriptions: _containers.RepeatedCompositeFieldContainer[Subscription]
    next_page_token: str
    sequence: int
    def __init__(self, subscriptions: _Optional[_Iterable[_Union[Subscription, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., sequence: _Optional[int] = ...) -> None: ...

class DeclareRequest(_message.Message):
    __slots__ = ("app", "language", "mode", "queues", "schedules", "subscriptions", "tasks", "serves", "worker", "renewal")
    class Mode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        MODE_UNSPECIFIED: _ClassVar[DeclareRequest.Mode]
        MODE_STORE: _ClassVar[DeclareRequest.Mode]
        MODE_PRUNE: _ClassVar[DeclareRequest.Mode]
        MODE_CHECK: _ClassVar[DeclareRequest.Mode]
        MODE_WORK: _ClassVar[DeclareRequest.Mode]
        MODE_WATCH: _ClassVar[DeclareRequest.Mode]
        MODE_LEAVE: _ClassVar[DeclareRequest.Mode]
    MODE_UNSPECIFIED: DeclareRequest.Mode
    MODE_STORE: DeclareRequest.Mode
    MODE_PRUNE: DeclareRequest.Mode
    MODE_CHECK: DeclareRequest.Mode
    MODE_WORK: DeclareRequest.Mode
    MODE_WATCH: DeclareRequest.Mode
    MODE_LEAVE: DeclareRequest.Mode
    APP_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    SERVES_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    RENEWAL_FIELD_NUMBER: _ClassVar[int]
    app: str
    language: str
    mode: DeclareRequest.Mode
    queues: _containers.RepeatedCompositeFieldContainer[SetQueueRequest]
    schedules: _containers.RepeatedCompositeFieldContainer[Schedule]
    subscriptions: _containers.RepeatedCompositeFieldContainer[Subscription]
    tasks: _containers.RepeatedCompositeFieldContainer[DeclaredTask]
    serves: _containers.RepeatedScalarFieldContainer[str]
    worker: str
    renewal: str
    def __init__(self, app: _Optional[str] = ..., language: _Optional[str] = ..., mode: _Optional[_Union[DeclareRequest.Mode, str]] = ..., queues: _Optional[_Iterable[_Union[SetQueueRequest, _Mapping]]] = ..., schedules: _Optional[_Iterable[_Union[Schedule, _Mapping]]] = ..., subscriptions: _Optional[_Iterable[_Union[Subscription, _Mapping]]] = ..., tasks: _Optional[_Iterable[_Union[DeclaredTask, _Mapping]]] = ..., serves: _Optional[_Iterable[str]] = ..., worker: _Optional[str] = ..., renewal: _Optional[str] = ...) -> None: ...

class DeclaredTask(_message.Message):
    __slots__ = ("name", "queue", "on_failure", "max_attempts", "handles_events", "only_sent", "undoes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    ON_FAILURE_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    HANDLES_EVENTS_FIELD_NUMBER: _ClassVar[int]
    ONLY_SENT_FIELD_NUMBER: _ClassVar[int]
    UNDOES_FIELD_NUMBER: _ClassVar[int]
    name: str
    queue: str
    on_failure: bool
    max_attempts: int
    handles_events: bool
    only_sent: bool
    undoes: bool
    def __init__(self, name: _Optional[str] = ..., queue: _Optional[str] = ..., on_failure: _Optional[bool] = ..., max_attempts: _Optional[int] = ..., handles_events: _Optional[bool] = ..., only_sent: _Optional[bool] = ..., undoes: _Optional[bool] = ...) -> None: ...

class DeclareResponse(_message.Message):
    __slots__ = ("notices", "differences", "held", "renewal", "renew_after", "sequence")
    NOTICES_FIELD_NUMBER: _ClassVar[int]
    DIFFERENCES_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    RENEWAL_FIELD_NUMBER: _ClassVar[int]
    RENEW_AFTER_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    notices: _containers.RepeatedCompositeFieldContainer[Notice]
    differences: _containers.RepeatedCompositeFieldContainer[Difference]
    held: _containers.RepeatedScalarFieldContainer[str]
    renewal: str
    renew_after: _duration_pb2.Duration
    sequence: int
    def __init__(self, notices: _Optional[_Iterable[_Union[Notice, _Mapping]]] = ..., differences: _Optional[_Iterable[_Union[Difference, _Mapping]]] = ..., held: _Optional[_Iterable[str]] = ..., renewal: _Optional[str] = ..., renew_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., sequence: _Optional[int] = ...) -> None: ...

class Notice(_message.Message):
    __slots__ = ("level", "text")
    class Level(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LEVEL_UNSPECIFIED: _ClassVar[Notice.Level]
        LEVEL_INFO: _ClassVar[Notice.Level]
        LEVEL_WARNING: _ClassVar[Notice.Level]
        LEVEL_ERROR: _ClassVar[Notice.Level]
    LEVEL_UNSPECIFIED: Notice.Level
    LEVEL_INFO: Notice.Level
    LEVEL_WARNING: Notice.Level
    LEVEL_ERROR: Notice.Level
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    level: Notice.Level
    text: str
    def __init__(self, level: _Optional[_Union[Notice.Level, str]] = ..., text: _Optional[str] = ...) -> None: ...

class Difference(_message.Message):
    __slots__ = ("queue", "kind", "drift", "text")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        KIND_UNSPECIFIED: _ClassVar[Difference.Kind]
        KIND_MISSING: _ClassVar[Difference.Kind]
        KIND_DIFFERS: _ClassVar[Difference.Kind]
        KIND_OVERRIDDEN: _ClassVar[Difference.Kind]
        KIND_UNDECLARED: _ClassVar[Difference.Kind]
    KIND_UNSPECIFIED: Difference.Kind
    KIND_MISSING: Difference.Kind
    KIND_DIFFERS: Difference.Kind
    KIND_OVERRIDDEN: Difference.Kind
    KIND_UNDECLARED: Difference.Kind
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    DRIFT_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    kind: Difference.Kind
    drift: bool
    text: str
    def __init__(self, queue: _Optional[str] = ..., kind: _Optional[_Union[Difference.Kind, str]] = ..., drift: _Optional[bool] = ..., text: _Optional[str] = ...) -> None: ...

class CheckReleaseRequest(_message.Message):
    __slots__ = ("release",)
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    release: str
    def __init__(self, release: _Optional[str] = ...) -> None: ...

class CheckReleaseResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union


class AdvanceRequest(_message.Message):
    __slots__ = ("by", "until_ready")
    BY_FIELD_NUMBER: _ClassVar[int]
    UNTIL_READY_FIELD_NUMBER: _ClassVar[int]
    by: _duration_pb2.Duration
    until_ready: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, by: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., until_ready: _Optional[_Iterable[str]] = ...) -> None: ...

class AdvanceResponse(_message.Message):
    __slots__ = ("passed", "ready", "running")
    PASSED_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    passed: _duration_pb2.Duration
    ready: bool
    running: bool
    def __init__(self, passed: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., ready: _Optional[bool] = ..., running: _Optional[bool] = ...) -> None: ...

class TakeRequest(_message.Message):
    __slots__ = ("queues", "job")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    JOB_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedScalarFieldContainer[str]
    job: JobId
    def __init__(self, queues: _Optional[_Iterable[str]] = ..., job: _Optional[_Union[JobId, _Mapping]] = ...) -> None: ...

class TakeResponse(_message.Message):
    __slots__ = ("item",)
    ITEM_FIELD_NUMBER: _ClassVar[int]
    item: Item
    def __init__(self, item: _Optional[_Union[Item, _Mapping]] = ...) -> None: ...

class ListJobsRequest(_message.Message):
    __slots__ = ("page_token",)
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    page_token: str
    def __init__(self, page_token: _Optional[str] = ...) -> None: ...

class ListJobsResponse(_message.Message):
    __slots__ = ("jobs", "next_page_token")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[ListedJob]
    next_page_token: str
    def __init__(self, jobs: _Optional[_Iterable[_Union[ListedJob, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListedJob(_message.Message):
    __slots__ = ("item", "end", "delay", "ttl")
    class End(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        END_UNSPECIFIED: _ClassVar[ListedJob.End]
        END_DONE: _ClassVar[ListedJob.End]
        END_MOVED: _ClassVar[ListedJob.End]
        END_REMOVED: _ClassVar[ListedJob.End]
        END_PUBLISHED: _ClassVar[ListedJob.End]
    END_UNSPECIFIED: ListedJob.End
    END_DONE: ListedJob.End
    END_MOVED: ListedJob.End
    END_REMOVED: ListedJob.End
    END_PUBLISHED: ListedJob.End
    ITEM_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    DELAY_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    item: Item
    end: ListedJob.End
    delay: _duration_pb2.Duration
    ttl: _duration_pb2.Duration
    def __init__(self, item: _Optional[_Union[Item, _Mapping]] = ..., end: _Optional[_Union[ListedJob.End, str]] = ..., delay: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

METHODS: dict[str, tuple[str, type[_message.Message]]]
