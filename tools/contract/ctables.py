"""Writes the tables of common/pure/codec/contract.h as C."""
import model

RPC_FLAGS = [("no_token", "ATL_R_NO_TOKEN"), ("upload", "ATL_R_UPLOAD"), ("task", "ATL_R_TASK"),
             ("all_nodes", "ATL_R_ALL_NODES")]
WORDS = ("done", "pending", "restart", "also")
FIELD_FLAGS = [("numbered", "ATL_F_NUMBERED"), ("inline", "ATL_F_INLINE"), ("default_key", "ATL_F_DEFAULT_KEY"),
               ("secret", "ATL_F_SECRET"), ("not_implemented", "ATL_F_NOT_IMPLEMENTED"), ("as_string", "ATL_F_AS_STRING"),
               ("raw_json", "ATL_F_RAW_JSON"), ("only_in", "ATL_F_ONLY_IN"), ("as_json_bool", "ATL_F_JSON_BOOL"),
               ("mebibytes", "ATL_F_MEBIBYTES"), ("null_if_empty", "ATL_F_NULL_IF_EMPTY")]
TRAITS = ("survives_rollback", "in_cloud_init", "names_host_object")
DEFAULT_DEADLINE_MS = 30000


def quoted(text):
    if text is None:
        return "NULL"
    out = ""
    for char in text:
        code = ord(char)
        if char in '"\\':
            out += "\\" + char
        elif char == "?":
            out += "\\?"
        elif 32 <= code < 127:
            out += char
        else:
            out += "".join(f"\\{byte:03o}" for byte in char.encode())
    return '"' + out + '"'


class Writer:
    """Collects the lines of one C file. Identical string lists are written once."""

    def __init__(self, stem):
        self.lines, self.lists, self.count = [], {}, 0
        self.prefix = stem.replace("/", "_")  # several files compile as one unit

    def text_list(self, texts):
        if not texts:
            return "NULL"
        key = tuple(texts)
        if key not in self.lists:
            name = f"{self.prefix}_list_{len(self.lists)}"
            self.lists[key] = name
            self.lines.append(f"static const char *const {name}[] = {{{', '.join(map(quoted, texts))}, NULL}};")
        return self.lists[key]

    def perm(self, perm):
        self.count += 1
        name = f"{self.prefix}_perm_{self.count}"
        members = []
        for field, c_field in (("any", "any"), ("all", "all"), ("when", "when")):
            values = list(getattr(perm, field))
            if values:
                members.append(f".{c_field} = {self.text_list(values)}")
        for field, c_field in (("or", "or_"), ("and", "and_")):
            parts = [self.perm(part) for part in getattr(perm, field)]
            if parts:
                array = f"{name}_{c_field}"
                self.lines.append(f"static const struct atl_perm *const {array}[] = "
                                  f"{{{', '.join('&' + p for p in parts)}, NULL}};")
                members.append(f".{c_field} = {array}")
        if perm.HasField("path"):
            members.append(f".path = {quoted(perm.path)}")
        if perm.HasField("self"):
            members.append(f".self = {quoted(getattr(perm, 'self'))}")
        for flag in ("world", "user", "code"):
            if getattr(perm, flag):
                members.append(f".{flag} = true")
        self.lines.append(f"static const struct atl_perm {name} = {{{', '.join(members)}}};")
        return name

    def words(self, rest):
        self.count += 1
        name = f"{self.prefix}_words_{self.count}"
        members = [f".{word} = {quoted(getattr(rest, word))}" for word in WORDS if rest.HasField(word)]
        if rest.names:
            members.append(f".names = {self.text_list(rest.names)}")
        self.lines.append(f"static const struct atl_words {name} = {{{', '.join(members)}}};")
        return name


def field_flags(field):
    flags = [c for name, c in FIELD_FLAGS if field.given(name)]
    if field.required:
        flags.append("ATL_F_REQUIRED")
    if field.repeated:
        flags.append("ATL_F_REPEATED")
    if field.in_path:
        flags.append("ATL_F_PATH")
    for name in ("min", "max"):
        if field.o is not None and field.o.HasField(name):
            flags.append("ATL_F_HAS_" + name.upper())
    return " | ".join(flags) or "0"


def field_traits(field: model.Field) -> list[str]:
    names = [model.APPLIES[field.text("applies")]] if field.given("applies") else []
    names += ["NOT_IN_" + model.COPIES[copy] for copy in field.list("not_in")]
    return ["ATL_S_" + name for name in names + [name.upper() for name in TRAITS if field.given(name)]]


def number(value):
    return str(int(value)) + ".0" if value == int(value) else repr(value)


def field_text(writer, field):
    members = [f".name = {quoted(field.name)}", f".index = {field.index}", f".kind = ATL_KIND_{field.kind}",
               f".flags = {field_flags(field)}"]
    for option, member in (("summary", "summary"), ("default", "fallback"), ("pattern", "pattern"),
                           ("format", "format"), ("requires", "needs"), ("key_alias", "key_alias")):
        if field.text(option) is not None:
            members.append(f".{member} = {quoted(field.text(option))}")
    for option, member in (("value", "values"), ("alias", "aliases")):
        if field.list(option):
            members.append(f".{member} = {writer.text_list(field.list(option))}")
    for option in ("min", "max"):
        if field.o is not None and field.o.HasField(option):
            members.append(f".{option} = {number(getattr(field.o, option))}")
    for option in ("min_length", "max_length", "max_index"):
        if field.text(option) is not None:
            members.append(f".{option} = {field.text(option)}")
    if traits := field_traits(field):
        members.append(f".traits = {' | '.join(traits)}")
    if field.sub is not None:
        members.append(f".sub = &{field.sub.symbol}")
    if field.text("unit"):
        members.append(f".unit = ATL_UNIT_{model.UNITS[field.text('unit')]}")
    if field.text("volume"):
        members.append(f".volume = ATL_VOLUME_{model.VOLUME_ROLES[field.text('volume')]}")
    if field.text("separator"):
        members.append(f".separator = '{field.text('separator')}'")
    return "    {" + ", ".join(members) + "},"


def message_text(writer, message):
    name = model.symbol("fields_", message.full_name)
    rows = [field_text(writer, field) for field in message.fields]
    if rows:
        writer.lines += [f"static const struct atl_field {name}[] = {{"] + rows + ["};"]
    columns = f", .columns = {writer.text_list(message.columns)}" if message.columns else ""
    columns += ", .plain = true" if message.plain else ""
    columns += f", .key_order = {message.key_order}" if message.key_order else ""
    columns += f", .settings = &{model.symbol('atl_msg_', message.settings)}" if message.settings else ""
    writer.lines += [
        f"const struct atl_message {message.symbol} = {{.name = {quoted(message.full_name)},",
        f"    .descriptor = &{model.c_lower(message.full_name)}__descriptor,"
        f" .fields = {name if rows else 'NULL'}, .count = {len(rows)}, .style = ATL_STYLE_{message.style}"
        f"{columns}}};"]


def rpc_text(writer, method):
    members = [f".name = {quoted(method.full_name)}", f".service = &{method.service.symbol}",
               f".input = &{method.input.symbol}", f".output = &{method.output.symbol}",
               f".index = {method.index}"]
    flags, deadline = [], DEFAULT_DEADLINE_MS
    rest = method.rest
    if rest is not None:
        if method.path is not None:
            members += [f".path = {quoted(method.path)}", f".verb = ATL_{method.verb.upper()}"]
        if rest.HasField("perm"):
            members.append(f".perm = &{writer.perm(rest.perm)}")
        if rest.summary:
            members.append(f".summary = {quoted(rest.summary)}")
        if any(rest.HasField(name) for name in WORDS) or rest.names:
            members.append(f".words = &{writer.words(rest)}")
        flags = [c for name, c in RPC_FLAGS if getattr(rest, name)]
        deadline = rest.deadline_ms or deadline
    if method.path is None:
        members.append(".verb = ATL_NO_VERB")
    if method.command is not None:
        members.append(f".cli = {quoted(method.command)}")
    if method.is_index():
        members.append(f".subpaths = {writer.text_list(method.subpaths)}")
    if not method.needs_handler():
        flags.append("ATL_R_INDEX")
    if method.is_idempotent():
        flags.append("ATL_R_IDEMPOTENT")
    if method.callers:
        members.append(f".callers = {writer.text_list(method.callers)}")
    members += [f".flags = {' | '.join(flags) or '0'}", f".deadline_ms = {deadline}"]
    return "    {" + ", ".join(members) + "},"


def service_text(writer, service):
    rows = [rpc_text(writer, method) for method in service.methods]
    array = model.symbol("rpcs_", service.full_name)
    writer.lines += [f"static const struct atl_rpc {array}[] = {{"] + rows + ["};"]
    writer.lines += [
        f"const struct atl_service {service.symbol} = {{.name = {quoted(service.full_name)},"
        f" .server = {quoted(service.server)},",
        f"    .descriptor = &{model.c_lower(service.full_name)}__descriptor, .rpcs = {array},"
        f" .count = {len(rows)}, .has_deputies = {str(service.has_deputies).lower()}}};"]
    for method in service.methods:
        writer.lines.append(f"const struct atl_rpc *const {method.symbol}_ptr = &{array}[{method.index}];")


def method_list(service):
    """Returns the macro from which common/bus/handlers.h builds the typed handlers of a service."""
    rows = [f"    EACH(argument, {method.index}, {method.name}, {model.c_type(method.input.full_name)})"
            for method in service.methods if method.needs_handler()]
    name = model.symbol("", service.full_name)
    return [f"#define ATL_METHOD_COUNT_{name} {len(rows)}",
            " \\\n".join([f"#define ATL_METHODS_{name}(EACH, argument)", *rows])]


def method_types(contract):
    """Returns the header from which common/client/client.h takes the types of a call."""
    lines = ["/* Generated by tools/protoc-gen-atoll. */", "#ifndef ATL_GEN_METHOD_TYPES", "#define ATL_GEN_METHOD_TYPES", ""]
    for service in contract.services:
        for method in service.methods:
            name = method.symbol.removeprefix("atl_rpc_")
            lines.append(f"#define ATL_INPUT_{name} {model.c_type(method.input.full_name)}")
            lines.append(f"#define ATL_OUTPUT_{name} {model.c_type(method.output.full_name)}")
    return "\n".join(lines + ["", "#endif", ""])


def header(stem, messages, services):
    guard = "ATL_GEN_" + stem.upper().replace("/", "_").replace(".", "_")
    lines = ["/* Generated by tools/protoc-gen-atoll. */", f"#ifndef {guard}", f"#define {guard}", "",
             f'#include "{stem}.pb-c.h"', '#include "pure/codec/contract.h"', ""]
    lines += [f"extern const struct atl_message {m.symbol};" for m in messages]
    for service in services:
        lines.append(f"extern const struct atl_service {service.symbol};")
        for method in service.methods:
            lines.append(f"extern const struct atl_rpc *const {method.symbol}_ptr;")
            lines.append(f"#define {method.symbol} (*{method.symbol}_ptr)")
        lines += method_list(service)
    return "\n".join(lines + ["", "#endif", ""])


def source(stem, contract, messages, services):
    writer = Writer(stem)
    for message in messages:
        message_text(writer, message)
    for service in services:
        service_text(writer, service)
    needed = {m.file for m in messages}
    for message in messages:
        needed |= {f.sub.file for f in message.fields if f.sub is not None}
    for service in services:
        for method in service.methods:
            needed |= {method.input.file, method.output.file}
    includes = sorted(f[:-len(".proto")] for f in needed | {stem + ".proto"})
    lines = ["/* Generated by tools/protoc-gen-atoll. */"] + [f'#include "{i}.atl.h"' for i in includes]
    return "\n".join(lines + writer.lines) + "\n"


def volume_keys(contract: model.Contract) -> list[str]:
    keys = {(field.name.rstrip("0123456789"), model.VOLUME_ROLES[field.text("volume")])
            for message in contract.messages.values() for field in message.fields if field.text("volume")}
    rows = [f"    {{{quoted(stem)}, ATL_VOLUME_{role}}}," for stem, role in sorted(keys)]
    return ["const struct atl_volume_key atl_volume_keys[] = {", *rows, "    {0},", "};", ""]


def files(contract):
    for name in contract.files:
        stem = name[:-len(".proto")]
        messages, services = contract.by_file[name]
        yield stem + ".atl.h", header(stem, messages, services)
        yield stem + ".atl.c", source(stem, contract, messages, services)
    services = [s for s in contract.services]
    lines = ["/* Generated by tools/protoc-gen-atoll. */", '#include "pure/codec/contract.h"', ""]
    lines += [f"extern const struct atl_service {s.symbol};" for s in services]
    lines += ["const struct atl_service *const atl_contract[] = {"]
    lines += [f"    &{s.symbol}," for s in services] + ["    NULL,", "};", ""]
    yield "contract.atl.c", "\n".join(lines + volume_keys(contract))
    yield "method_types.h", method_types(contract)
