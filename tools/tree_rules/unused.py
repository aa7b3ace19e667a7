"""The product has no function that only tests call."""
import collections
import re
from collections.abc import Iterator

from . import Offence, Tree

COMMENT_OR_TEXT = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)
# clang-format starts only the declarations at file scope in the first column. The compiler finds unused static functions.
DEFINITION = re.compile(r"^(?!static (?!inline))(?:\w[^\n(=;]*?\b)?([a-z]\w*)\([^;{]*\)\n\{", re.M)
DECLARATION = re.compile(r"^(?!typedef\b)(?:ATL_PRINTF\([^)]*\)\s+)?(?:\w[^\n(=;]*?\b)?([a-z]\w*)\([^;{]*\);", re.M)
# Other folders whose programs are part of the product.
FURTHER_CALLERS = ("tools/simulate/", "tools/contract/")
MAY_BE_UNUSED = {
    "main",
    "atl_authorizer_set_time",  # tests replace the clock
    "atl_bus_serve",  # the servers of tests have only some methods of a service
    "atl_format_known", "atl_pattern_check",  # a test checks the formats and patterns of the whole contract
}


def blank_out(text: str) -> str:
    """Removes comments and texts, and keeps the numbers of the lines."""
    return COMMENT_OR_TEXT.sub(lambda found: "\n" * found[0].count("\n"), text)


def check_functions_are_used(tree: Tree) -> Iterator[Offence]:
    sources = {name: blank_out(text) for name, text in tree.product(".c", ".h")}
    uses: collections.Counter[str] = collections.Counter()
    for code in sources.values():
        uses.update(re.findall(r"\w+", code))
        uses.subtract(DEFINITION.findall(code) + DECLARATION.findall(code))
    for name, text in tree.texts.items():
        if name.startswith(FURTHER_CALLERS) and "tests" not in name.split("/"):
            uses.update(re.findall(r"\w+", text))

    for name, code in sources.items():
        for found in DEFINITION.finditer(code):
            if uses[found[1]] <= 0 and found[1] not in MAY_BE_UNUSED:
                yield name, code.count("\n", 0, found.start()) + 1, \
                    f"the product never calls {found[1]}(); remove it, or move it to the tests"
