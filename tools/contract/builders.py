"""Writes NAME.msg.h: typed constructors and setters for the messages of NAME.proto (see proto/README.md).

They have a separate header so that only the files that build messages pay for parsing them.
"""
from typing import Any, Iterator

import model
from errors import ContractError

FD = model.FD
SCALARS = {FD.TYPE_BOOL: "bool", FD.TYPE_INT32: "int32_t", FD.TYPE_INT64: "int64_t",
           FD.TYPE_UINT32: "uint32_t", FD.TYPE_UINT64: "uint64_t", FD.TYPE_DOUBLE: "double"}
# protobuf-c appends an underscore to a member that is named like a keyword of C++.
KEYWORDS = set("""and and_eq asm auto bitand bitor bool break case catch char class compl const const_cast continue
    default delete do double dynamic_cast else enum explicit extern false float for friend goto if inline int long
    mutable namespace new not not_eq operator or or_eq private protected public register reinterpret_cast return short
    signed sizeof static static_cast struct switch template this throw true try typedef typeid typename union unsigned
    using virtual void volatile wchar_t while xor xor_eq""".split())


def prefix(full_name: str) -> str:
    """Turns atoll.storage.v1.PathRequest into pb_storage_path_request."""
    _, package, _, *names = full_name.split(".")
    return "_".join(["pb", package] + [model.camel_to_lower(name) for name in names])


def function(signature: str, *statements: str) -> str:
    return f"static inline {signature}\n{{\n" + "".join(f"    {line};\n" for line in statements) + "}"


def constructors(full_name: str) -> Iterator[str]:
    name, struct = prefix(full_name), model.c_type(full_name)
    init = model.c_lower(full_name) + "__init"
    yield function(f"{struct} {name}(void)", f"return ({struct}){init.upper()}")
    yield function(f"{struct} *{name}_new(struct atl_arena *arena)",
                   f"{struct} *message = atl_arena_new(arena, {struct})", f"{init}(message)", "return message")


def value_of(field: Any) -> tuple[str, str]:
    """Returns the C parameters that pass one value of the field, and the expression to store."""
    if field.type == FD.TYPE_STRING:
        return "const char *value", "atl_pb_borrow(value)"
    if field.type == FD.TYPE_BYTES:
        return "const void *bytes, size_t size", "(ProtobufCBinaryData){size, atl_pb_borrow(bytes)}"
    if field.type == FD.TYPE_MESSAGE:
        return f"const {model.c_type(field.type_name[1:])} *value", "atl_pb_borrow(value)"
    if field.type == FD.TYPE_ENUM:
        return f"{model.c_type(field.type_name[1:])} value", "value"
    if field.type not in SCALARS:
        raise ContractError(f"{field.name}: the generator has no setter for this type")
    return f"{SCALARS[field.type]} value", "value"


def setters(full_name: str, field: Any) -> Iterator[str]:
    if field.HasField("oneof_index"):
        raise ContractError(f"{full_name}.{field.name}: oneof is not supported")
    name = field.name.lower()
    member = name + "_" if name in KEYWORDS else name
    target = "message->" + member
    parameters, value = value_of(field)

    def signature(verb: str, rest: str) -> str:
        return f"void {prefix(full_name)}_{verb}_{name}({model.c_type(full_name)} *message, {rest})"

    if field.label == FD.LABEL_REPEATED:
        count = "message->n_" + member
        yield function(signature("add", f"struct atl_arena *arena, size_t *capacity, {parameters}"),
                       f"{target} = atl_pb_grow(arena, {target}, {count}, capacity, sizeof(*{target}))",
                       f"{target}[{count}++] = {value}")
        if field.type == FD.TYPE_STRING:
            yield function(signature("set", "const char *const *values, size_t count"),
                           f"{target} = atl_pb_borrow(values)", f"{count} = count")
    elif field.label == FD.LABEL_OPTIONAL and field.type not in (FD.TYPE_STRING, FD.TYPE_MESSAGE):
        yield function(signature("set", parameters), f"message->has_{member} = true", f"{target} = {value}")
    else:
        yield function(signature("set", parameters), f"{target} = {value}")
        if field.type == FD.TYPE_STRING:
            yield function(signature("copy", f"struct atl_arena *arena, {parameters}"),
                           f"{target} = value != NULL ? atl_arena_strdup(arena, value) : NULL")


def functions(scope: str, messages: Any) -> Iterator[str]:
    for message in messages:
        full_name = f"{scope}.{message.name}"
        yield f"\n/* {full_name} */"
        yield from constructors(full_name)
        for field in message.field:
            yield from setters(full_name, field)
        yield from functions(full_name, message.nested_type)


def files(request: Any) -> Iterator[tuple[str, str]]:
    for proto in request.proto_file:
        if proto.name not in request.file_to_generate or proto.name in (model.OPTIONS, model.PRESETS):
            continue
        stem = proto.name.removesuffix(".proto")
        guard = "ATL_GEN_" + stem.upper().replace("/", "_") + "_MSG"
        lines = ["/* Generated by tools/protoc-gen-atoll. */", f"#ifndef {guard}", f"#define {guard}", "",
                 f'#include "{stem}.atl.h"', '#include "pure/base/pb.h"', *functions(proto.package, proto.message_type)]
        yield stem + ".msg.h", "\n".join(lines + ["", "#endif", ""])
