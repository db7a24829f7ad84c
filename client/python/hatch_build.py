"""The build hook. It generates the messages, aitta/v1, and derives the blocking client, aitta/_sync, from aitta/_aio."""

import shutil
import tempfile
from importlib import resources
from pathlib import Path
from typing import Any

import libcst
from google.api import annotations_pb2
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from grpc_tools import protoc
from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PROTOS = [f"aitta/v1/{name}.proto" for name in ("admin", "kv", "lock", "options", "redis")]

# The modules of protoc's --python_out reject every protobuf library that is older than protoc. These load with all.
MESSAGES = """\
# Generated from {file}.
from google.protobuf import descriptor_pool as _pool
from google.protobuf.internal import builder as _builder
{imports}
DESCRIPTOR = _pool.Default().AddSerializedFile({descriptor!r})
_builder.BuildMessageAndEnumDescriptors(DESCRIPTOR, globals())
_builder.BuildTopDescriptorsAndMessages(DESCRIPTOR, __name__, globals())
"""

BLOCKING_NAMES = {
    "_aio_runtime": "_sync_runtime",
    "__aenter__": "__enter__",
    "__aexit__": "__exit__",
    "__aiter__": "__iter__",
    "__anext__": "__next__",
    "aclose": "close",
    "asynccontextmanager": "contextmanager",
    "AbstractAsyncContextManager": "AbstractContextManager",
    "AsyncIterator": "Iterator",
    "StopAsyncIteration": "StopIteration",
}


class ToBlocking(libcst.CSTTransformer):
    def leave_Await(self, original_node: libcst.Await, updated_node: libcst.Await) -> libcst.BaseExpression:
        inner = updated_node.expression
        return inner.with_changes(lpar=[*updated_node.lpar, *inner.lpar], rpar=[*inner.rpar, *updated_node.rpar])

    def leave_Asynchronous(self, original_node: libcst.Asynchronous, updated_node: libcst.Asynchronous) -> Any:
        return libcst.RemoveFromParent()

    def leave_Subscript(self, original_node: libcst.Subscript, updated_node: libcst.Subscript) -> libcst.BaseExpression:
        """Awaitable[T] becomes T."""
        if updated_node.value.deep_equals(libcst.Name("Awaitable")):
            return libcst.ensure_type(updated_node.slice[0].slice, libcst.Index).value
        return updated_node

    def leave_Name(self, original_node: libcst.Name, updated_node: libcst.Name) -> libcst.Name:
        return updated_node.with_changes(value=BLOCKING_NAMES.get(updated_node.value, updated_node.value))


def derive_blocking_client(package: Path) -> None:
    (package / "_sync").mkdir()
    for source in (package / "_aio").glob("*.py"):
        blocking = libcst.parse_module(source.read_bytes()).visit(ToBlocking())
        (package / "_sync" / source.name).write_bytes(blocking.bytes)


def module_of(proto: str) -> str:
    return proto.removesuffix(".proto") + "_pb2"


def generate_messages(protos: Path, project: Path) -> None:
    includes = [protos, resources.files("grpc_tools") / "_proto", Path(annotations_pb2.__file__).parents[2]]
    with tempfile.TemporaryDirectory() as directory:
        descriptors = Path(directory, "descriptors")
        options = [*(f"-I{path}" for path in includes), f"--pyi_out={project}", f"--descriptor_set_out={descriptors}"]
        if protoc.main(["protoc", *options, *PROTOS]) != 0:
            raise RuntimeError(f"protoc has failed on the files in {protos}")
        files = FileDescriptorSet.FromString(descriptors.read_bytes()).file
    for file in files:
        imports = "".join(f"import {module_of(name).replace('/', '.')}\n" for name in file.dependency)
        code = MESSAGES.format(file=file.name, imports=imports, descriptor=file.SerializeToString())
        (project / f"{module_of(file.name)}.py").write_bytes(code.encode())
    (project / "aitta/v1/__init__.py").touch()


class Generate(BuildHookInterface[Any]):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        project = Path(self.root)
        if (project / "PKG-INFO").exists():
            return  # A source distribution has the generated files.
        repository, package = project.parents[1], project / "aitta"
        for generated in package / "v1", package / "_sync":
            if generated.exists():
                shutil.rmtree(generated)
        generate_messages(repository / "src/main/proto", project)
        derive_blocking_client(package)
        shutil.copy(repository / "LICENSE", package)
