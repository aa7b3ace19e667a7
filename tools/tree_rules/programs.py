"""Each program of another project has one file that runs it, and one table of its messages."""
import collections
import re
from collections.abc import Iterator

from . import Offence, Tree

# The first word of a list of arguments, in the ways that the sources write one.
FIRST_WORD = re.compile(r"""(?:
      \b(?:argv|command|words)\[\w*\]\s*=\s*\{?       # an array, or its first item
    | \bargv\s*=\s*\(const\ char\ \*\s*(?:const)?\[\]\)\{
    | \b\w*run\w*\([^;{}]*?\(const\ char\ \*\s*(?:const)?\[\]\)\{
    | \bargv\s*=\s*ATL_ARGS\(
    | \batl_tool_of\([^,;]+,\s*ATL_ARGS\(
    | _RUN\(\w+,\s*&?\w+,\s*"[^"]+",                  # the package comes first
    )\s*"(?!/proc/)(?:/[\w/]+/)?([a-z][\w.-]*)\"""", re.X)

# The programs of common/tool. No other file may have their name as a word.
SHARED = {name: f"common/tool/{stem}" for stem, names in {
    "apt": "apt-get apt-cache dpkg-query",
    "disk": "smartctl wipefs blkid sgdisk partx zfs zpool",
    "ext4": "mkfs.ext4 e2fsck resize2fs dumpe2fs tune2fs",
    "lxc": "lxc-attach",
    "mail": "sendmail",
    "module": "modprobe",
    "qemu": "qemu-system-x86_64 qemu-nbd qemu-storage-daemon",
    "qemu_img": "qemu-img",
    "unit": "systemctl systemd-run sv",
}.items() for name in names.split()}
# These names also mean something else, so they count only as the first word of a command.
AMBIGUOUS = {"zfs", "sendmail", "sv"}
NAMED_AS_DATA = {
    ("qemu-system-x86_64", "services/compute-agent/core/vm/boot.c"),  # the description of a VM for libvirt
    ("smartctl", "common/pure/storage/smart.c"),  # a key of its report
    ("smartctl", "services/storage-worker/disks/survey.c"),  # the name of a process
}
# The first three only start another program. The others have no options or messages that are worth sharing.
EVERYWHERE = {"sh", "setpriv", "setsid", "rm", "install"}
# The first word of these files' lists is a command of lvm, which worker_lvm_run() starts.
LVM_COMMANDS = {"lvs", "vgs", "pvs"}

MESSAGE_TABLES = ("common/pure/base/foreign.c", "common/pure/base/reason.c")
# The variables that hold a message, besides the text of an error, which tools/check-tree itself covers.
COMPARED_OUTPUT = re.compile(r"\b(?:str(?:case)?str|strn?(?:case)?cmp|atl_text_(?:is|begins|after|ends))\(\s*"
                             r"[\w.>-]*(?:message|warnings|errors|errors(?:\.|->)data|error_text|why|reason|cause),\s*"
                             r'"[^"\n]* [^"\n]*"')
# These take a value out of a message, which a table cannot do.
PARSERS = {
    "services/compute-agent/drivers/libvirt.c": "domain 'atoll-",
    "services/compute-agent/ct/lxc-start/main.c": "id range [",
}


def without_comments(text: str) -> str:
    return re.sub(r'("(?:\\.|[^"\\\n])*")|/\*.*?\*/', lambda found: found[1] or "\n" * found[0].count("\n"), text, flags=re.S)


def find_in_code(tree: Tree, pattern: re.Pattern[str]) -> Iterator[tuple[str, int, re.Match[str]]]:
    for name, text in tree.product(".c", ".h"):
        code = without_comments(text)
        for found in pattern.finditer(code):
            yield name, code.count("\n", 0, found.end()) + 1, found


def is_home(name: str, program: str) -> bool:
    return name.rsplit(".", 1)[0] == SHARED[program]


def check_shared_programs_stay_in_their_file(tree: Tree) -> Iterator[Offence]:
    names = "|".join(map(re.escape, sorted(SHARED.keys() - AMBIGUOUS)))
    for name, line, found in find_in_code(tree, re.compile(rf'"(?:/[\w/]+/)?({names})"')):
        if not is_home(name, found[1]) and (found[1], name) not in NAMED_AS_DATA:
            yield name, line, f"names the program {found[1]}; use {SHARED[found[1]]}.h"


def check_each_program_has_one_file(tree: Tree) -> Iterator[Offence]:
    places: dict[str, dict[str, int]] = collections.defaultdict(dict)
    for name, line, found in find_in_code(tree, FIRST_WORD):
        program = found[1]
        if program in AMBIGUOUS and not is_home(name, program):
            yield name, line, f"runs {program}; use {SHARED[program]}.h"
        elif program not in SHARED.keys() | EVERYWHERE | LVM_COMMANDS and not program.startswith("atoll-"):
            places[program].setdefault(name, line)
    for program, files in places.items():
        first, *others = sorted(files)
        for name in others:
            yield name, files[name], f"runs {program}, as {first} does; give it one file, for example in common/tool"


def check_messages_are_compared_in_their_table(tree: Tree) -> Iterator[Offence]:
    for name, line, found in find_in_code(tree, COMPARED_OUTPUT):
        if name not in MESSAGE_TABLES and not (name in PARSERS and found[0].endswith(f'"{PARSERS[name]}"')):
            yield name, line, "compares a message; add a row to pure/base/foreign.c, or use a reason"


def check_locks_have_one_file(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in find_in_code(tree, re.compile(r"\bflock\(")):
        if name != "common/io/lock.c":
            yield name, line, "calls flock(); use io/lock.h"
