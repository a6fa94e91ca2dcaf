"""The messages of proto/, as classes.

They live in a descriptor pool of their own. Protobuf's default pool takes each file once, so a program that has
generated its own modules from another release of the protos could not import both.
"""

from google.protobuf import descriptor_pb2, descriptor_pool, duration_pb2, message_factory, timestamp_pb2

from .descriptors import FILES

# By the name of a call: its path, and the class of its answer.
METHODS = {}


def _load() -> None:
    pool = descriptor_pool.DescriptorPool()
    for known in (duration_pb2, timestamp_pb2):
        pool.AddSerializedFile(known.DESCRIPTOR.serialized_pb)
    for proto in descriptor_pb2.FileDescriptorSet.FromString(FILES).file:
        file = pool.AddSerializedFile(proto.SerializeToString())
        for name, message in file.message_types_by_name.items():
            globals()[name] = message_factory.GetMessageClass(message)
        for service in file.services_by_name.values():
            for method in service.methods:
                answer = message_factory.GetMessageClass(method.output_type)
                METHODS[method.name] = (f"/{service.full_name}/{method.name}", answer)


_load()
