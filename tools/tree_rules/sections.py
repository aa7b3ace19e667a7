"""Objects in section files, and addresses in sdn-agent, have one implementation each."""
from collections.abc import Iterator

from . import Offence, Tree

WRITE_SECTIONS = (
    "common/pure/",
    "services/config-store/core/import/document.c",  # merges whole files
    "services/sdn-agent/core/zones/frr.c",  # turns a message into a configuration, which it never stores
)
JUDGE_DELETE = (
    "common/pure/config/collection_change.c",
    "services/compute-agent/core/ct/update.c",  # the settings of guests have their own released messages
    "services/compute-agent/vm/rpc_update.c",
)


def check_sections_are_written_by_collections(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r"\batl_sections_encode\(", ".c"):
        if not name.startswith(WRITE_SECTIONS):
            yield name, line, "writes a section file by hand; use pure/config/collection.h"


def check_deletions_have_one_wording(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r'ATL_E_INVALID,\s+"delete"', ".c"):
        if name not in JUDGE_DELETE:
            yield name, line, "refuses a name in `delete` in its own words; use atl_deletion_check()"


def check_sdn_parses_no_addresses(tree: Tree) -> Iterator[Offence]:
    for name, line, _ in tree.search(r"\binet_(pton|ntop)\(\w", ".c"):
        if name.startswith("services/sdn-agent/"):
            yield name, line, "converts an address by hand; use pure/formats/ip.h"
