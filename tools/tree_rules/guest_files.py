"""Rules for the readers of a guest's file and of libvirt's XML."""
from collections.abc import Iterator

from tree_rules import Offence, Tree

SEARCH = r"\b(?:strstr|strcasestr|memmem)\("
# These search other files, or text that the codec has just written.
OTHER_TEXTS = ("common/pure/codec/", "services/compute-agent/core/vm/backup.c", "services/config-fs/core/repeats.c")


def check_guest_files_are_not_searched(tree: Tree) -> Iterator[Offence]:
    """A user may write `Lock = x`, end the lines with CR, or have the text in the notes or in a snapshot."""
    pattern = SEARCH + r"""(?:[^;,]*guest(?:->|\.)(?:file\.)?bytes,|[^;]*"(?:\\n\[|\[PENDING|\\n[a-z-]+:[ "]))"""
    for name, line, _ in tree.search(pattern, ".c"):
        if not name.startswith(OTHER_TEXTS):
            yield name, line, "searches the bytes of a guest's file; use pure/codec/guest_file.h"


def check_disks_are_not_listed(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r'"sata(?:\[0-9]\*)?",\s*"|\bsata scsi\b', ".c"):
        if not name.startswith(("services/compute-agent/", "common/import/", "services/importer/core/machines/")):
            yield name, line, "has its own list of the kinds of disks; use atl_volume_role_of()"


def check_domains_are_not_searched(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(SEARCH + r"""[^;]*"(?:</?[a-z]|[ a-z]+=')""", ".c"):
        if name.startswith("services/compute-agent/") and not name.endswith("core/vm/domxml.c"):
            yield name, line, "searches XML as text; use core/vm/domain.h"
