"""The contract as plain objects: messages, fields, services, methods, built from protoc's descriptors."""
import re
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool

import commands
import deletions
import indexes
import presets
import previews
from errors import ContractError

FD = descriptor_pb2.FieldDescriptorProto
KINDS = {
    FD.TYPE_BOOL: "BOOL", FD.TYPE_INT32: "INT", FD.TYPE_INT64: "INT", FD.TYPE_UINT32: "UINT",
    FD.TYPE_UINT64: "UINT", FD.TYPE_DOUBLE: "DOUBLE", FD.TYPE_STRING: "STRING", FD.TYPE_BYTES: "BYTES",
    FD.TYPE_MESSAGE: "MESSAGE",
}
STYLES = ["OBJECT", "PROPERTY", "VALUE", "LIST", "NOTHING", "MAP", "SLOT"]
UNITS = ["NUMBER", "BYTES", "SPAN", "TIME", "CLOCK", "SHARE", "PERCENT", "TASK"]
APPLIES = ["AT_START", "AT_ONCE", "AS_LIMIT", "BY_HOTPLUG"]
VOLUME_ROLES = ["NONE", "DRIVE", "FIRMWARE", "ROOT", "MOUNT", "UNUSED", "MEMORY"]
COPIES = ["CLONE", "SNAPSHOT", "BACKUP", "RESTORE", "TEST_RESTORE"]
VERBS = ["get", "post", "put", "delete"]
OPTIONS = "atoll/api/v1/options.proto"
PRESETS = "atoll/api/v1/presets.proto"
WORKERS = "atoll/api/v1/workers.proto"


def extension(name):
    return descriptor_pool.Default().FindExtensionByName("atoll.api.v1." + name)


def option(options, name):
    """The value of one of our options, or None if it is not set."""
    known = extension(name)
    found = [value for field, value in options.ListFields() if field.full_name == known.full_name]
    return found[0] if found else None


def camel_to_lower(name):
    """Converts a name as protobuf-c does: an underscore before each capital that follows a lower-case letter."""
    out, was_upper = "", True
    for char in name:
        if char.isupper() and not was_upper:
            out += "_"
        out += char.lower()
        was_upper = char.isupper()
    return out


def c_lower(full_name):
    return "__".join(camel_to_lower(part) for part in full_name.split("."))


def c_type(full_name):
    return "__".join(part[:1].upper() + part[1:] if i == len(full_name.split(".")) - 1 else
                     "".join(w[:1].upper() + w[1:] for w in part.split("_"))
                     for i, part in enumerate(full_name.split(".")))


def symbol(prefix, full_name):
    return prefix + re.sub(r"^atoll\.", "", full_name).replace(".", "_")


def expand_ranges(values: list[str]) -> list[str]:
    """Replaces a value such as "mp[0-2]" by mp0, mp1 and mp2."""
    result = []
    for value in values:
        found = re.fullmatch(r"(\w+)\[(\d+)-(\d+)\]", value)
        if found is None:
            result.append(value)
            continue
        result += [f"{found[1]}{number}" for number in range(int(found[2]), int(found[3]) + 1)]
    return result


class Field:
    def __init__(self, message, proto, index):
        self.message = message
        self.proto = proto
        self.index = index  # position by number, as in protobuf-c's descriptor
        self.o = option(proto.options, "field")
        self.name = self.o.name if self.o is not None and self.o.name else proto.name
        if proto.type not in KINDS:
            raise ContractError(f"{message.full_name}.{proto.name}: this type has no external format")
        self.kind = KINDS[proto.type]
        self.repeated = proto.label == FD.LABEL_REPEATED
        self.required = proto.label == FD.LABEL_REQUIRED or self.given("required")
        self.sub = None
        self.in_path = False

    def given(self, name):
        return self.o is not None and self.o.HasField(name) and bool(getattr(self.o, name))

    def text(self, name):
        return getattr(self.o, name) if self.o is not None and self.o.HasField(name) else None

    def list(self, name):
        items = list(getattr(self.o, name)) if self.o is not None else []
        return expand_ranges(items) if name == "value" else items

    def is_property(self):
        return self.sub is not None and self.sub.style == "PROPERTY"


class Message:
    def __init__(self, package, proto, file):
        self.full_name = package + "." + proto.name
        self.file = file
        text = option(proto.options, "text")
        self.style = STYLES[text.style] if text is not None else "OBJECT"
        self.columns = text.columns.split() if text is not None else []
        self.plain = text is not None and text.plain
        ranks = {number: i for i, number in enumerate(sorted(f.number for f in proto.field))}
        fields = [Field(self, f, ranks[f.number]) for f in proto.field]
        self.fields = [f for f in fields if not f.given("key_order")]
        self.key_order = next((f.proto.number for f in fields if f.given("key_order")), 0)
        self.settings = package + "." + text.settings if text is not None and text.settings else None
        self.symbol = symbol("atl_msg_", self.full_name)

    def flat(self):
        """Yields the fields, replacing each inlined message with its fields."""
        for field in self.fields:
            if field.given("inline"):
                yield from field.sub.flat()
            else:
                yield field

    def field(self, name):
        return next((f for f in self.flat() if f.name == name), None)


class Method:
    def __init__(self, service, proto, index, messages):
        self.service = service
        self.name = proto.name
        self.index = index
        self.full_name = service.full_name + "." + proto.name
        self.symbol = symbol("atl_rpc_", service.full_name) + "_" + proto.name
        self.input = messages[proto.input_type.lstrip(".")]
        self.output = messages[proto.output_type.lstrip(".")]
        self.rest = option(proto.options, "rest")
        self.work = option(proto.options, "work")
        self.callers = list(option(proto.options, "caller") or [])
        self.verb = self.path = None
        self.bus_idempotent = bool(option(proto.options, "bus_idempotent"))
        if self.rest is not None:
            given = [v for v in VERBS if self.rest.HasField(v)]
            if len(given) > 1:
                raise ContractError(f"{self.full_name}: give at most one of get, post, put and delete")
            if given:
                self.verb, self.path = given[0], getattr(self.rest, given[0])
                self.check_path()
            self.check_words()
            if not self.rest.HasField("perm") and (self.path is not None or not self.callers):
                raise ContractError(f"{self.full_name}: the rest option needs a perm")
            presets.expand_privileges(self.rest.perm, self.input.flat(), self.full_name)
        elif not self.callers and not previews.is_preview(self):
            raise ContractError(f"{self.full_name}: a method needs the option rest or caller")
        self.command = commands.command_of(self)
        self.subpaths = []  # of an index; the contract fills them in
        self.preview = None  # the service sets it

    def is_index(self) -> bool:
        return self.rest is not None and self.rest.HasField("index")

    def needs_handler(self) -> bool:
        return not self.is_index() or self.rest.index.guarded

    def is_idempotent(self):
        if self.rest is not None and self.rest.HasField("idempotent"):
            return self.rest.idempotent
        return self.bus_idempotent or self.verb == "get"

    def path_parameters(self):
        return re.findall(r"\{([^}]*)\}", self.path or "")

    def check_path(self):
        for name in self.path_parameters():
            field = self.input.field(name)
            if field is None or field.message is not self.input:
                raise ContractError(f"{self.full_name}: the path's {{{name}}} is not a field of {self.input.full_name}")
            field.in_path = True

    def check_words(self):
        """Checks that the command line's sentences use only required parameters."""
        for text in (self.rest.done, self.rest.pending, self.rest.restart):
            for name in re.findall(r"{([^}]*)}", text):
                field = self.input.field(name)
                if field is None or not field.required:
                    raise ContractError(f"{self.full_name}: {{{name}}} in '{text}' is not a required parameter")


class Service:
    def __init__(self, package, proto, file, messages):
        self.full_name = package + "." + proto.name
        self.file = file
        self.server = option(proto.options, "server")
        if not self.server:
            raise ContractError(f"{self.full_name}: a service needs the option server")
        self.served_by = option(proto.options, "served_by")
        self.off_bus = bool(option(proto.options, "off_bus"))
        self.has_deputies = bool(option(proto.options, "has_deputies"))
        self.symbol = symbol("atl_svc_", self.full_name)
        self.methods = [Method(self, m, i, messages) for i, m in enumerate(proto.method)]
        previews.link(self.methods)


class Contract:
    def __init__(self, request):
        self.files = [f for f in request.file_to_generate if f not in (OPTIONS, PRESETS, WORKERS)]
        self.workers = [w for p in request.proto_file if p.name == WORKERS for w in option(p.options, "worker")]
        self.messages, self.services, self.by_file = {}, [], {}
        wanted = [p for p in request.proto_file if p.name.startswith("atoll/") and p.name != OPTIONS]
        self.expand_presets(wanted)
        for proto in wanted:
            self.by_file[proto.name] = ([], [])
            for message in self.all_messages(proto):
                made = Message(message[0], message[1], proto.name)
                self.messages[made.full_name] = made
                self.by_file[proto.name][0].append(made)
        for message in self.messages.values():
            for field in message.fields:
                if field.kind == "MESSAGE":
                    field.sub = self.messages[field.proto.type_name.lstrip(".")]
        for proto in wanted:
            for service in proto.service:
                self.services.append(Service(proto.package, service, proto.name, self.messages))
                self.by_file[proto.name][1].append(self.services[-1])
        self.check()
        methods = [method for service in self.services for method in service.methods]
        commands.check(methods)
        deletions.check(methods)
        indexes.fill(methods)

    def expand_presets(self, protos: list[Any]) -> None:
        definitions = next((p.options for p in protos if p.name == PRESETS), descriptor_pb2.FileOptions())
        fields = presets.Presets("field", option(definitions, "field_preset") or [])
        perms = presets.Presets("perm", option(definitions, "perm_preset") or [])
        for proto in protos:
            for scope, message in self.all_messages(proto):
                for field in message.field:
                    if (options := option(field.options, "field")) is not None:
                        fields.expand(options, f"{scope}.{message.name}.{field.name}")
            for service in proto.service:
                for method in service.method:
                    if (rest := option(method.options, "rest")) is not None:
                        perms.expand(rest.perm, f"{proto.package}.{service.name}.{method.name}")

    @staticmethod
    def all_messages(proto):
        def walk(package, message):
            if any(f.type == FD.TYPE_ENUM for f in message.field):
                return  # bus-only messages with real enums need no tables
            yield package, message
            for nested in message.nested_type:
                yield from walk(package + "." + message.name, nested)
        for message in proto.message_type:
            yield from walk(proto.package, message)

    def check(self):
        routes = {}
        for service in self.services:
            for method in service.methods:
                if method.path is None:
                    continue
                key = method.verb + " " + re.sub(r"\{[^}]*\}", "{}", method.path)
                if key in routes:
                    raise ContractError(f"{method.full_name}: {key} is already used by {routes[key]}")
                routes[key] = method.full_name
        for message in self.messages.values():
            # A field with raw_json may be the form that another field has in answers.
            names = [(f.name, f.given("numbered"), f.given("raw_json")) for f in message.flat()]
            if message.settings is not None and message.settings not in self.messages:
                raise ContractError(f"{message.full_name}: unknown message {message.settings}")
            for column in message.columns:
                if message.field(column) is None and column != "node":  # the command line adds it for all_nodes
                    raise ContractError(f"{message.full_name}: the column {column} is not a field")
            for name in set(names):
                if names.count(name) > 1:
                    raise ContractError(f"{message.full_name}: two fields are called {name[0]}")
